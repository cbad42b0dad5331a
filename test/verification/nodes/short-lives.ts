/**
 * Like a job queue: one commit creates two keys, and plain writes delete them at once. So a collection can remove a key while
 * its commit is still remembered. No such key may come back. They lie in a database that no other workload reads.
 */
import { databaseKey, type Key } from "../../../src/base/key.ts";
import type { Keyspace } from "../../../src/values/keyspace.ts";
import { IGNORE_REPLIES, type ReplySink } from "../../../src/values/keys.ts";
import { oneOf } from "../draw.ts";
import { before } from "./clients.ts";
import type { Client, Workload, World } from "./profile.ts";

const DATABASE = 9;
/** These bound the cost of a seed. */
const MOST_JOBS = 120;
const MOST_IN_A_ROW = 4;

/** Some operations of `inner` come behind a few short lives. */
export class ShortLives implements Workload {
  readonly #world: World;
  readonly #inner: Workload;
  readonly #chance: number;
  /** Their deletion was acknowledged. */
  readonly #deleted: Key[] = [];
  /** The deleted keys that the last reads have not seen yet. Null before those begin. */
  #unread: Key[] | null = null;
  #jobs = 0;

  constructor(world: World, inner: Workload) {
    this.#world = world;
    this.#inner = inner;
    // The jobs are spread over the time of the faults, however fast the clients are.
    const { faultyMs, thinkMs, clients } = world.plan;
    this.#chance = Math.min(1, (oneOf(world.random, [0, 10, 50, 50]) * thinkMs) / (faultyMs * clients));
  }

  next(client: Client): void {
    const { random } = this.#world;
    if (random.chance(this.#chance)) this.#live(client, 1 + random.below(MOST_IN_A_ROW));
    else this.#inner.next(client);
  }

  #live(client: Client, jobs: number): void {
    if (jobs === 0 || this.#jobs >= MOST_JOBS) return this.#inner.next(client);
    const number = this.#jobs++;
    const keys = ["job", "lease"].map((kind) => databaseKey(DATABASE, `${kind}:${number}`));
    const run = (keyspace: Keyspace): void => {
      for (const key of keys) keyspace.setString(key, Buffer.from("to do"));
    };
    const next = before(client, () => this.#live(client, jobs - 1));
    client.node.executor.submit({ keys, access: "write", run }, ({ status }) => {
      if (status === "ok") this.#delete(next, keys);
      else client.done(false);
    });
  }

  #delete(client: Client, [key, ...rest]: readonly Key[]): void {
    if (key === undefined) return client.done(true);
    const onWrite: ReplySink["onWrite"] = (_tag, { status }) => {
      if (status !== "ok" && status !== "failed") return client.done(false);
      this.#world.count("short life");
      this.#deleted.push(key);
      this.#delete(client, rest);
    };
    client.node.write(key, { kind: "delete" }, { ...IGNORE_REPLIES, onWrite }, 0);
  }

  finish(client: Client): void {
    this.#unread ??= [...this.#deleted];
    const key = this.#unread.at(-1);
    if (key === undefined) return this.#inner.finish === undefined ? client.done(true) : this.#inner.finish(client);
    const onRead: ReplySink["onRead"] = (_tag, outcome) => {
      if (outcome.status !== "ok") return client.done(false);
      if (outcome.found) this.#world.report("deletions", `${key.slice(1)} is back after its deletion`);
      this.#unread?.pop();
      this.finish(client);
    };
    client.node.read(key, { ...IGNORE_REPLIES, onRead }, 0);
  }

  waitsFor(): string | null {
    return this.#inner.waitsFor?.() ?? null;
  }

  check(): void {
    this.#inner.check();
  }
}
