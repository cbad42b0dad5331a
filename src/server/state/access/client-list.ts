/** The open connections of all entrances, oldest first. Operators see and close them here, and the limits count them. */
import { randomInt } from "node:crypto";
import type { ServerConfig } from "../../../config/index.ts";
import type { ServerLimits } from "../../../redis/limits.ts";
import { type AnyClient, type Client, type EntranceName, speaksRedis } from "../client.ts";

interface Server {
  readonly limits: ServerLimits;
  readonly counters: { rejectedConnections: number };
}

export class ClientList implements Iterable<AnyClient> {
  /** Those that speak the protocol of Redis. */
  readonly redis: Iterable<Client> = { [Symbol.iterator]: () => this.#all.values().filter((one) => speaksRedis(one)) };
  readonly #server: Server;
  readonly #all = new Set<AnyClient>();
  #http = 0;
  #nextId = 1;

  constructor(server: Server, { nodes, join }: ServerConfig) {
    this.#server = server;
    // A random upper half makes the ids of all nodes and starts differ, because REDIRECT can name a client of any node.
    if (nodes.length > 1 || join !== undefined) this.#nextId += randomInt(1, 2 ** 20) * 2 ** 32;
  }

  get size(): number {
    return this.#all.size;
  }

  [Symbol.iterator](): Iterator<AnyClient> {
    return this.#all.values();
  }

  newId(): number {
    return this.#nextId++;
  }

  /** HTTP has places of its own, so that the console still shows a node that is full. */
  freePlaces(entrance: EntranceName): number {
    const { maxClients, maxHttpClients } = this.#server.limits;
    return entrance === "http" ? maxHttpClients - this.#http : maxClients - (this.#all.size - this.#http);
  }

  /** False: there is no place for a further connection. That is counted. */
  admits(entrance: EntranceName): boolean {
    if (this.freePlaces(entrance) > 0) return true;
    this.#server.counters.rejectedConnections++;
    return false;
  }

  has(client: AnyClient): boolean {
    return this.#all.has(client);
  }

  add(client: AnyClient): void {
    this.#all.add(client);
    if (client.entrance === "http") this.#http++;
  }

  delete(client: AnyClient): void {
    if (this.#all.delete(client) && client.entrance === "http") this.#http--;
  }
}
