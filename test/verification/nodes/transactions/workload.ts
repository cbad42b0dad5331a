/**
 * Clients that read, write, delete and expire a few keys: several at once through the executor, and single ones beside
 * it. The history must be strictly serializable, and in the end no key may be pinned.
 */
import { userKey } from "../../../../src/base/key.ts";
import { isPinned } from "../../../../src/codec/record.ts";
import type { Call } from "../../../../src/executor/call.ts";
import { wallMsAt } from "../../../../src/sim/virtual-time.ts";
import { IGNORE_REPLIES, type ReplySink } from "../../../../src/values/keys.ts";
import type { Keyspace } from "../../../../src/values/keyspace.ts";
import { type Operation, resultBytes } from "../../../../src/values/operation.ts";
import { oneOf } from "../../draw.ts";
import type { SimulatedNodes } from "../../../../src/sim/nodes.ts";
import type { Client, Workload, World } from "../profile.ts";
import { Disturbance } from "./disturbance.ts";
import { described, type HistoryCall, judgeSerializability } from "./serializability.ts";
import { UNDECIDED } from "../../swarm/linearizability.ts";

type Effect = Omit<HistoryCall, "start" | "end">;
/** "overwrite" does not look at the key (T22). */
type Action = "read" | "write" | "overwrite" | "delete";
type Ending = "ok" | "not-applied" | "unknown";

const NOTHING: Effect = { reads: new Map(), writes: new Map() };
const OVERWRITE = {
  kind: "set",
  value: new Uint8Array(0),
  expiryMs: 0,
  condition: { kind: "none" },
  returnOld: false,
} as const;
/** Clocks without a fault differ from the true time by less than this. */
const SKEW_MS = 60;

function textOf(bytes: Uint8Array | null): string | null {
  return bytes === null ? null : Buffer.from(bytes).toString();
}

/** The keys with an intent or a transaction record in the store of any running member. */
export function pinnedKeys({ members }: SimulatedNodes): string[] {
  const pinned: string[] = [];
  for (const { id, process } of members) {
    process?.opened?.store.forEachKey((key, _position, header) => {
      if (isPinned(header)) pinned.push(`${JSON.stringify(key)} at ${id}`);
    });
  }
  return pinned;
}

export class TransactionWorkload implements Workload {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #disturbance: Disturbance;
  /** Evaluated at the end, because a host can still run a call whose origin has died or given up. */
  readonly #history: (() => HistoryCall)[] = [];
  /** A call travels as its index. */
  readonly #guests: Call[] = [];
  readonly #travelChance: number;
  readonly #actions: readonly Action[];
  #values = 0;
  #polls = 0;
  /** The pinned keys at the last look. */
  #left: readonly string[] = ["any key"];

  constructor(world: World, actions: readonly Action[] = ["read", "read", "write", "write", "write", "delete"]) {
    const { random } = world;
    this.#actions = actions;
    this.#world = world;
    this.#names = Array.from({ length: oneOf(random, [3, 5, 12]) }, (_, at) => `k${at}.${random.below(100)}`);
    this.#travelChance = oneOf(random, [0, 0.7, 1]);
    this.#disturbance = new Disturbance(world);
  }

  next(client: Client): void {
    const { random } = this.#world;
    this.#disturbance.attach(client);
    client.node.executor.unpack ??= (index) => this.#guests[index as number] ?? "incomplete";
    const name = (): string => oneOf(random, this.#names);
    const several = (actions: readonly Action[]): Map<string, Action> =>
      new Map(Array.from({ length: 1 + random.below(4) }, () => [name(), oneOf(random, actions)]));
    const roll = random.below(100);
    if (roll < 3) this.#cleanUp(client);
    else if (roll < 45) this.#transact(client, several(this.#actions));
    else if (roll < 60) this.#transact(client, several(["read"]));
    else if (roll < 85) this.#get(client, name());
    else this.#swap(client, name());
  }

  /** Like the script of a job queue: it computes most names, and most of these keys have never existed. */
  #cleanUp(client: Client): void {
    const { random } = this.#world;
    const actions = this.#names.flatMap((name): [string, Action][] => [
      [name, oneOf(random, ["read", "write", "delete"])],
      [`${name}:logs`, "delete"],
      [`${name}:lock`, "delete"],
    ]);
    this.#world.count("large calls");
    this.#transact(client, new Map(actions), 1);
  }

  finish(client: Client): void {
    this.#disturbance.chance = 0;
    this.#transact(client, new Map(this.#names.map((name) => [name, "read"])));
  }

  /** Returns the function that ends the call. `effect` tells what the call has done if it was applied. */
  #begin(client: Client, effect: () => Effect): (ending: Ending) => void {
    const world = this.#world;
    const start = world.nowUs();
    const end = (ending: Ending): void => {
      const endUs = ending === "ok" ? world.nowUs() : Infinity;
      const call = (): HistoryCall => ({ ...effect(), start, end: endUs });
      world.log(`${client.nodeId}: ${ending}: ${described(call())}`);
      world.count(ending === "ok" && effect().writes.size > 1 ? "several keys changed" : ending);
      if (ending !== "not-applied") this.#history.push(call);
      client.done(ending === "ok");
    };
    client.onLost(() => end("unknown"));
    return end;
  }

  /** Each run writes new values. So a run that has lost must leave no trace, and only the last one counts. */
  #transact(client: Client, actions: ReadonlyMap<string, Action>, declared = actions.size): void {
    const world = this.#world;
    const lifeMs = world.random.chance(0.25) ? oneOf(world.random, [1, 10, 30, 100]) : 0;
    const effects: Effect[] = [];
    // A host can still run a call that its origin has taken back. So only the last place of the call counts.
    let [place, confirmed] = [{ lastRun: -1 }, -1];
    const run = (keyspace: Keyspace): number => {
      const [reads, writes] = [new Map<string, string | null>(), new Map<string, string | null>()];
      for (const [name, action] of actions) {
        const key = userKey(name);
        if (action === "overwrite") keyspace.apply(key, OVERWRITE);
        else reads.set(name, textOf(keyspace.string(key)));
        if (action === "delete" && keyspace.delete(key)) writes.set(name, null);
        if (action !== "write" && action !== "overwrite") continue;
        writes.set(name, `v${++this.#values}`);
        keyspace.setString(key, Buffer.from(`v${this.#values}`));
        keyspace.setExpiry(key, lifeMs === 0 ? 0 : keyspace.nowMs + lifeMs);
      }
      const expiry = (keyspace.nowMs + lifeMs - wallMsAt(0)) * 1000;
      return effects.push({ reads, writes, ...(lifeMs === 0 ? {} : { expiry }) }) - 1;
    };
    const end = this.#begin(client, () => effects[confirmed] ?? effects[place.lastRun] ?? NOTHING);
    const access = [...actions.values()].every((action) => action === "read") ? "read" : "write";
    const keys = [...actions.keys()].slice(0, declared).map(userKey);
    const pack = (): number => {
      const host = (place = { lastRun: -1 });
      return this.#guests.push({ keys, access, run: (keyspace) => (host.lastRun = run(keyspace)) }) - 1;
    };
    const call: Call<number> = { keys, access, run: (keyspace) => (place = { lastRun: run(keyspace) }).lastRun };
    client.node.executor.submit(world.random.chance(this.#travelChance) ? { ...call, pack } : call, (outcome) => {
      if (outcome.status === "ok") confirmed = outcome.result;
      if (outcome.status === "thrown") world.report("answers", `${client.nodeId}: ${String(outcome.error)}`);
      end(outcome.status === "thrown" ? "not-applied" : outcome.status);
    });
  }

  #get(client: Client, name: string): void {
    const reads = new Map<string, string | null>();
    const end = this.#begin(client, () => ({ ...NOTHING, reads }));
    const onRead: ReplySink["onRead"] = (_tag, outcome) => {
      if (outcome.status === "ok") reads.set(name, textOf(outcome.found ? outcome.value : null));
      if (outcome.status === "ok" && !outcome.found && outcome.stamp === 128 * outcome.position && outcome.stamp > 0)
        this.#world.count("forgotten keys read");
      end(outcome.status === "ok" ? "ok" : "not-applied");
    };
    client.node.read(userKey(name), { ...IGNORE_REPLIES, onRead }, 0);
  }

  /** A plain write or deletion that returns the old value. */
  #swap(client: Client, name: string): void {
    const value = this.#world.random.chance(0.25) ? null : `v${++this.#values}`.padEnd((this.#values % 2) * 40, ".");
    const common = { condition: { kind: "none" }, returnOld: true } as const;
    const operation: Operation =
      value === null
        ? { kind: "remove", ...common }
        : { kind: "set", value: Buffer.from(value), expiryMs: 0, ...common };
    const reads = new Map<string, string | null>();
    const end = this.#begin(client, () => ({ reads, writes: new Map([[name, value]]) }));
    const onWrite: ReplySink["onWrite"] = (_tag, outcome) => {
      if ("result" in outcome) reads.set(name, textOf(resultBytes(outcome.result)));
      end(outcome.status === "failed" ? "ok" : outcome.status);
    };
    client.node.write(userKey(name), operation, { ...IGNORE_REPLIES, onWrite }, 0);
  }

  waitsFor(): string | null {
    if (this.#disturbance.replays > 0) return "late steps have not arrived";
    if (++this.#polls % 20 === 0) this.#left = pinnedKeys(this.#world.cluster);
    return this.#left.length === 0 ? null : `still pinned: ${this.#left.join(", ")}`;
  }

  check(): void {
    for (const { commits } of this.#disturbance.nodes) {
      for (const name of ["conflicts", "claims", "aborts", "resolved", "readsMet", "callsRecalled"] as const)
        this.#world.count(name, commits.figures[name]);
    }
    const aheadUs = 1000 * Math.max(SKEW_MS, this.#world.clocks.latestWallMs() - wallMsAt(this.#world.nowUs()));
    const history = this.#history.map((call) => call());
    const judgement = judgeSerializability(
      history.map((call) => (call.expiry === undefined ? call : { ...call, expiry: call.expiry - aheadUs })),
    );
    if (judgement.verdict !== "ok")
      this.#world.report(judgement.verdict === "wrong" ? "serializability" : UNDECIDED, judgement.text);
  }
}
