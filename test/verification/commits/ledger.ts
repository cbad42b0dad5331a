/**
 * Checks the commits of transactions for strict serializability. Each one appends what it has read and written to one log, with
 * `tx.batch`. That log is then their order: a replay must give each its reads, and must agree with the order of real time.
 */
import { type NodeTransaction, type PlogDatabase, PlogError } from "../../../src/index.ts";
import { oneOf } from "../draw.ts";
import type { RangeWorld } from "../ranges/workload.ts";

const CELLS = ["cell/0", "cell/1", "cell/2", "cell/3", "cell/4"];
const SEATS = ["seat/0", "seat/1"];
const OPTIONS = { timeoutMs: 2000 };
const KINDS = ["rewrite", "rewrite", "delete", "blind", "blind and read", "hash", "seat", "seat"] as const;
/** The error of a function that has seen its own first commit. */
const SEEN_ITSELF = new Error("the transfer was made already");

interface Entry {
  readonly id: string;
  /** Null: the key is absent. */
  readonly reads: Record<string, string | null>;
  readonly writes: Record<string, string | null>;
}

interface Request {
  readonly id: string;
  readonly kind: (typeof KINDS)[number];
  readonly keys: readonly [string, string, string];
  /** Where it gives its id, and whether a repetition throws. */
  readonly hasIdInBatch: boolean;
  readonly throwsIfDone: boolean;
  readonly era: number | null;
  readonly began: number;
  /** Those that were not certainly refused. */
  tries: number;
  /** When it was first known to be applied, in its era. */
  applied: number | null;
  result: string | null;
}

interface Look {
  readonly era: number;
  readonly began: number;
  readonly ended: number;
  readonly cells: string;
}

const textOf = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();

export class Ledger {
  readonly #world: RangeWorld;
  readonly #requests: Request[] = [];
  readonly #looks: Look[] = [];
  /** Counts the events, as their real time. */
  #time = 0;

  constructor(world: RangeWorld) {
    this.#world = world;
  }

  next(client: PlogDatabase): Promise<void> {
    const { random, nodes } = this.#world;
    const db = random.chance(0.4) ? oneOf(random, nodes) : client;
    if (random.chance(0.06)) return this.finish(db);
    if (random.chance(0.15)) return this.#look(db);
    const recent = this.#requests.slice(-8).filter(({ era }) => era !== null && era === this.#world.era);
    return this.#send(db, recent.length > 0 && random.chance(0.25) ? oneOf(random, recent) : this.#compose());
  }

  #compose(): Request {
    const { random, era } = this.#world;
    const request: Request = {
      id: String(this.#requests.length),
      kind: oneOf(random, KINDS),
      keys: [oneOf(random, CELLS), oneOf(random, CELLS), oneOf(random, SEATS)],
      hasIdInBatch: random.chance(0.75),
      throwsIfDone: random.chance(0.5),
      era,
      began: ++this.#time,
      tries: 0,
      applied: null,
      result: null,
    };
    this.#requests.push(request);
    return request;
  }

  async #send(db: PlogDatabase, request: Request): Promise<void> {
    const world = this.#world;
    const isCalm = (): boolean => request.era !== null && request.era === world.era;
    request.tries++;
    try {
      const result = await db.transaction((tx) => run(tx, request), OPTIONS);
      world.count("committed");
      if (!isCalm()) return;
      if (request.result !== null) world.report("commits", `the repetition of ${request.id} has a result`);
      request.result = result;
    } catch (error) {
      if (error === SEEN_ITSELF) return world.report("commits", `the repetition of ${request.id} has its own error`);
      if (error instanceof PlogError && error.outcome === "not-applied") request.tries--;
      if (!(error instanceof PlogError && error.outcome === "applied")) throw error;
      world.count("repeated");
    }
    if (isCalm()) request.applied ??= ++this.#time;
  }

  async #look(db: PlogDatabase): Promise<void> {
    const { era } = this.#world;
    const began = ++this.#time;
    const cells = JSON.stringify((await db.transaction((tx) => tx.getMany(CELLS), OPTIONS)).map(textOf));
    if (era !== null && era === this.#world.era) this.#looks.push({ era, began, ended: ++this.#time, cells });
  }

  /** Replays the log up to one moment, and compares all that has ended before. */
  async finish(db: PlogDatabase): Promise<void> {
    const world = this.#world;
    const { era } = world;
    const began = ++this.#time;
    const keys = [...CELLS, ...SEATS];
    const [total, ...values] = (await db.getMany(["total", ...keys])).map(textOf);
    const log = await db.logs.read("commits", { limit: Number(total) }).catch((error: unknown) => {
      if (era !== null && era === world.era) throw error;
      return [];
    });
    if (era === null || era !== world.era) return;
    world.count("audited");
    const entries = log.map(({ value }) => JSON.parse(String(value)) as Entry); // `run` has written them
    const state = new Map<string, string | null>();
    const cellsAt = [JSON.stringify(CELLS.map(() => null))];
    for (const { id, reads, writes } of entries) {
      for (const [key, value] of Object.entries(reads))
        if (value !== (state.get(key) ?? null))
          world.report("commits", `${id} has read ${value} in ${key}, and not ${state.get(key)}`);
      for (const [key, value] of Object.entries(writes)) state.set(key, value);
      cellsAt.push(JSON.stringify(CELLS.map((key) => state.get(key) ?? null)));
    }
    if (entries.length !== Number(total) || keys.some((key, at) => values[at] !== (state.get(key) ?? null)))
      world.report(
        "commits",
        `the keys have ${values.join()} after ${total} commits, which their log does not explain`,
      );
    this.#checkOrder(entries, cellsAt, era, began);
  }

  #checkOrder(entries: readonly Entry[], cellsAt: readonly string[], era: number, untilTime: number): void {
    const report = (text: string): void => this.#world.report("commits", text);
    const indexes = new Map(entries.map(({ id }, at) => [id, at + 1]));
    if (indexes.size < entries.length) report("a request was applied twice");
    const own = this.#requests.filter((request) => request.era === era);
    const indexOf = ({ id }: Request): number => indexes.get(id) ?? Infinity;
    const lastBefore = (time: number): number =>
      Math.max(0, ...own.filter(({ applied }) => (applied ?? Infinity) < time).map(indexOf));
    if (lastBefore(untilTime) === Infinity) report("an applied request is missing");
    for (const request of own.filter((one) => indexOf(one) < Infinity)) {
      const { id, tries, result, began } = request;
      if (tries === 0) report(`${id} was refused, and is applied`);
      if (result !== null && result !== JSON.stringify(entries[indexOf(request) - 1]))
        report(`${id} has returned ${result}, which is not stored`);
      if (lastBefore(began) >= indexOf(request)) report(`${id} precedes a request that had ended before it began`);
    }
    for (const { began, ended, cells } of this.#looks.filter((look) => look.era === era && look.ended < untilTime)) {
      const end = Math.min(cellsAt.length, ...own.filter((one) => one.began > ended).map(indexOf));
      if (!cellsAt.slice(lastBefore(began), end).includes(cells))
        report(`a read has seen ${cells}, which no moment of it had`);
    }
  }
}

/** Returns its entry. */
async function run(tx: NodeTransaction, request: Request): Promise<string> {
  const { id, hasIdInBatch, throwsIfDone } = request;
  if (hasIdInBatch) await tx.batch([{ type: "logs.append", key: "requests", value: "", requestId: id }]);
  else await tx.logs.append(`requests/${Number(id) % 3}`, "", { requestId: id });
  if (throwsIfDone && !(await tx.set(`done/${id}`, "", { when: "absent" }))) throw SEEN_ITSELF;
  const entry: Entry = { id, reads: {}, writes: {} };
  await change(tx, request, entry);
  const value = JSON.stringify(entry);
  await tx.batch([
    { type: "logs.append", key: "commits", value },
    { type: "increment", key: "total" },
  ]);
  return value;
}

async function change(
  tx: NodeTransaction,
  { id, kind, keys: [one, other, seat] }: Request,
  { reads, writes }: Entry,
): Promise<void> {
  const set = (key: string): Promise<boolean> => tx.set(key, (writes[key] = id));
  const remove = (key: string): Promise<void> => {
    writes[key] = null;
    return tx.batch([{ type: "delete", key }]);
  };
  if (kind === "seat") {
    // Write skew: the range is the only read, and an unconditional write goes into it.
    const found = (await tx.range({ prefix: "seat/", values: false }).toArray()).map(({ key }) => String(key));
    for (const key of SEATS) if (!found.includes(key)) reads[key] = null;
    await (found[0] === undefined ? set(seat) : remove(found[0]));
  } else if (kind === "hash") {
    reads.field = textOf(await tx.hash("hash").get("field"));
    await Promise.all([tx.hash("hash").set("field", (writes.field = id)), set(one)]);
  } else if (kind === "blind" || kind === "blind and read") {
    await set(one);
    if (kind === "blind and read" && textOf(await tx.get(one)) !== id) throw new Error("a run does not see its write");
  } else {
    for (const key of [one, other]) reads[key] = textOf(await tx.get(key));
    await (kind === "delete" ? remove(one) : set(one));
  }
}
