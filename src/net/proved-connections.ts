/**
 * Which secrets each open connection of a node has proved. One that has proved none of the present secrets is ended.
 *
 * A connection between nodes outlasts a rotation, because its end would lose answers. Its dialler *vouches* for it: over a short
 * connection with the new secret, it names a value that only the two ends of the old one have (RFC 8446 section 7.5).
 */
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Clock, TimerHandle } from "../base/clock.ts";
import { dialTls, type Target } from "./dial.ts";
import type { PeerSecrets } from "./options.ts";
import type { SecretKey } from "./secret-tls.ts";

const VOUCH = "plogdb vouches for ";
const [KNOWN, UNKNOWN] = ["+", "-"];
const NAME_BYTES = 32;
const LOOK_MS = 1000;
/** So long a peer has to vouch, after its secret was removed. */
const GRACE_MS = 3000;

/** The identity of a key. Null: plain TCP. */
export type Proved = string | null;

export interface ProvedConnection {
  readonly socket: Socket;
  /** Only at the side that has dialled. */
  readonly target?: Target | undefined;
  /** Ends the connection in good order. False: only closing the socket can end it. */
  sendAway(): boolean;
}

interface Standing {
  readonly proved: Set<Proved>;
  /** The keys whose vouching is under way, or cannot succeed. */
  readonly vouched: Set<string>;
  endTick: number | null;
}

function nameOf(socket: Socket): string | null {
  if (!(socket instanceof TLSSocket) || socket.destroyed) return null;
  return socket.exportKeyingMaterial(NAME_BYTES, "EXPORTER-plogdb-connection", Buffer.alloc(0)).toString("hex");
}

export class ProvedConnections {
  readonly #clock: Clock;
  readonly #all = new Map<ProvedConnection, Standing>();
  readonly #vouching = new Set<Socket>();
  #keys: PeerSecrets["keys"];
  #timer: TimerHandle | null = null;

  constructor({ keys }: PeerSecrets, clock: Clock) {
    this.#keys = keys;
    this.#clock = clock;
  }

  takes(proved: Proved): boolean {
    return this.#keys.some((key) => (key?.identity ?? null) === proved);
  }

  keyNamed(identity: string): SecretKey | undefined {
    return this.#keys.find((key) => key?.identity === identity) ?? undefined;
  }

  add(connection: ProvedConnection, proved: Proved): void {
    this.#all.set(connection, { proved: new Set([proved]), vouched: new Set(), endTick: null });
    connection.socket.once("close", () => this.#all.delete(connection));
    // The secrets can change while a dial is under way.
    if (connection.target !== undefined && (this.#keys.length > 1 || !this.takes(proved))) this.#lookSoon();
  }

  renew({ keys }: PeerSecrets): void {
    this.#keys = keys;
    this.#look();
  }

  close(): void {
    this.#timer?.cancel();
    this.#all.clear();
    for (const socket of this.#vouching) socket.destroy();
  }

  /** If the first bytes of a connection vouch for another one, this returns their answer. */
  answer(first: Buffer, proved: Proved): string | null {
    if (proved === null || first.toString("latin1", 0, VOUCH.length) !== VOUCH) return null;
    const name = first.toString("latin1", VOUCH.length);
    const found = this.#all.entries().find(([{ socket, target }]) => target === undefined && nameOf(socket) === name);
    found?.[1].proved.add(proved);
    return found === undefined ? UNKNOWN : KNOWN;
  }

  #lookSoon(): void {
    this.#timer ??= this.#clock.after(LOOK_MS, () => {
      this.#timer = null;
      this.#look();
    });
  }

  #look(): void {
    for (const [connection, standing] of this.#all) {
      for (const key of this.#keys) if (key !== null) this.#vouch(connection, standing, key);
      if (standing.proved.values().some((proved) => this.takes(proved))) standing.endTick = null;
      else this.#end(connection, standing);
    }
  }

  #end(connection: ProvedConnection, standing: Standing): void {
    const tick = this.#clock.tick();
    standing.endTick ??= connection.socket instanceof TLSSocket ? tick + GRACE_MS : tick;
    if (connection.sendAway()) this.#all.delete(connection);
    else if (tick >= standing.endTick) connection.socket.destroy();
    else this.#lookSoon();
  }

  #vouch({ socket: old, target }: ProvedConnection, { proved, vouched }: Standing, key: SecretKey): void {
    const { identity } = key;
    if (target === undefined || proved.has(identity) || vouched.has(identity)) return;
    const name = nameOf(old);
    if (name === null) return;
    const socket = dialTls(target, key);
    const limit = this.#clock.after(GRACE_MS, () => socket.destroy());
    let isAnswered = false;
    vouched.add(identity);
    this.#vouching.add(socket);
    socket.on("error", () => socket.destroy()).once("secureConnect", () => socket.write(VOUCH + name));
    socket.once("data", (bytes: Buffer) => {
      isAnswered = true;
      if (bytes.toString("latin1") === KNOWN) proved.add(identity);
      socket.destroy();
    });
    socket.once("close", () => {
      limit.cancel();
      this.#vouching.delete(socket);
      if (isAnswered || this.#all.size === 0) return;
      vouched.delete(identity); // the other node may get this secret later
      this.#lookSoon();
    });
  }
}
