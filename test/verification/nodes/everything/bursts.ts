/**
 * Clients write, delete, let expire and read many keys at once, in the databases of a FlushWorkload. Each value is the number of
 * its write. A read must return what a change has left that no other change has certainly replaced.
 */
import type { RespValue } from "../../../support/reply.ts";
import { RespFailure } from "../../../support/resp.mjs";
import { oneOf } from "../../draw.ts";
import type { Words } from "../connections/server.ts";
import { type Change, lastChanceOf } from "../flushes/history.ts";
import { DATABASES, type Database, type FlushWorkload } from "../flushes/workload.ts";
import type { Span } from "../lists/history.ts";
import type { Client, World } from "../profile.ts";

export type BurstKind = "writes" | "deletions" | "expiring";

interface Write extends Change {
  /** Null: a deletion. */
  readonly value: string | null;
  readonly expires: boolean;
}

interface Life {
  readonly writes: Write[];
  readonly reads: (Span & { readonly value: RespValue | undefined })[];
}

const NEVER_WRITTEN: Span = { startUs: -2, endUs: -1 };
/** In this order, the commands of a pipeline become single operations. Otherwise they form transactions. */
const BY_KEY: Words = ["CLIENT", "ORDER", "KEY"];

export class Bursts {
  readonly #world: World;
  readonly #flushes: FlushWorkload;
  /** By database, then by the number of the key. */
  readonly #lives: readonly (readonly Life[])[];
  #writes = 0;

  constructor(world: World, flushes: FlushWorkload, keys: number) {
    this.#world = world;
    this.#flushes = flushes;
    this.#lives = DATABASES.map(() => Array.from({ length: keys }, () => ({ writes: [], reads: [] })));
  }

  /** Some keys from the front, so that those at the end are seldom touched. */
  #some(database: Database): readonly Life[] {
    const all = this.#lives[database] ?? [];
    return all.slice(0, Math.ceil(all.length * oneOf(this.#world.random, [0.1, 0.3, 1])));
  }

  write(client: Client, database: Database, kind: BurstKind, lives = this.#some(database)): void {
    const world = this.#world;
    const value = kind === "deletions" ? null : String(++this.#writes);
    const expiry = kind === "expiring" ? ["PX", String(oneOf(world.random, [20, 500, 2000]))] : [];
    const begun = { startUs: world.nowUs(), endUs: Infinity, isRefused: false, value, expires: kind === "expiring" };
    const writes = lives.map((life) => {
      const write: Write = { ...begun };
      life.writes.push(write);
      return write;
    });
    const commands = lives.map((_, at) =>
      value === null ? ["DEL", nameOf(at)] : ["SET", nameOf(at), value, ...expiry],
    );
    this.#send(client, database, commands, (replies) => {
      for (const [at, write] of writes.entries()) {
        const reply = replies[at];
        if (reply instanceof RespFailure) write.isRefused = !reply.message.startsWith("UNKNOWN");
        else write.endUs = world.nowUs();
      }
      if (writes.some(({ endUs }) => endUs < Infinity)) world.count(`burst of ${kind}`);
      if (replies.some((reply) => reply instanceof RespFailure && reply.message.startsWith("DISKFULL")))
        world.count("DISKFULL");
    });
  }

  writeAll(client: Client, database: Database): void {
    this.write(client, database, "writes", this.#lives[database]);
  }

  read(client: Client, database: Database, lives = this.#some(database)): void {
    const startUs = this.#world.nowUs();
    const commands = lives.map((_, at) => ["GET", nameOf(at)]);
    this.#send(client, database, commands, (replies) => {
      const endUs = this.#world.nowUs();
      for (const [at, { reads }] of lives.entries())
        if (!(replies[at] instanceof RespFailure)) reads.push({ startUs, endUs, value: replies[at] });
    });
  }

  readAll(client: Client, database: Database): void {
    this.read(client, database, this.#lives[database]);
  }

  #send(client: Client, database: Database, commands: Words[], done: (replies: RespValue[]) => void): void {
    const order = this.#world.random.chance(0.8) ? [BY_KEY] : [];
    this.#flushes.send(client, database, [...order, ...commands], (last, all) =>
      // If SELECT is refused, no command was sent.
      done(all.length === 0 ? commands.map(() => last) : all.slice(order.length)),
    );
  }

  check(): void {
    for (const database of DATABASES) {
      const flushes = this.#flushes.flushesOf(database).filter(({ isRefused }) => !isRefused);
      const spans = flushes.map((flush) => ({ startUs: flush.startUs, endUs: lastChanceOf(flush) }));
      const certain = flushes.filter(({ endUs }) => endUs < Infinity);
      for (const [at, life] of (this.#lives[database] ?? []).entries()) {
        const violation = judgeLife(life, spans, certain);
        if (violation !== null) this.#world.report("bursts", `${nameOf(at)} of database ${database} ${violation}`);
      }
    }
  }
}

function nameOf(number: number): string {
  return `burst:${number}`;
}

/** `flushes` may have taken effect within their spans, and the `certain` ones have. */
function judgeLife(life: Life, flushes: readonly Span[], certain: readonly Span[]): string | null {
  const writes = life.writes.filter(({ isRefused }) => !isRefused);
  for (const read of life.reads) {
    const ended = [...writes, ...certain].filter(({ endUs }) => endUs < read.startUs);
    const replacedUs = Math.max(-Infinity, ...ended.map(({ startUs }) => startUs));
    const causes: readonly Span[] =
      read.value === null
        ? [NEVER_WRITTEN, ...flushes, ...writes.filter(({ value, expires }) => value === null || expires)]
        : writes.filter(({ value }) => value === read.value);
    if (!causes.some(({ startUs, endUs }) => startUs <= read.endUs && endUs >= replacedUs))
      return `is ${JSON.stringify(read.value)} in the read from ${read.startUs} to ${read.endUs} us`;
  }
  return null;
}
