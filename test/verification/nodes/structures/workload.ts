/**
 * Clients of lists and sorted sets. Their calls must be linearizable, no element may be delivered twice, and no current
 * root may lack a page. In the end the stores must hold exactly the pages that roots reach.
 */
import { type Key, userKey } from "../../../../src/base/key.ts";
import type { CallOutcome } from "../../../../src/executor/call.ts";
import type { Keyspace } from "../../../../src/values/keyspace.ts";
import type { Operation, WriteOutcome } from "../../../../src/values/operation.ts";
import { oneOf } from "../../draw.ts";
import { UNDECIDED } from "../../swarm/linearizability.ts";
import type { Client, Workload, World } from "../profile.ts";
import { type Reached, reachedPages, storedPages } from "./audit.ts";
import {
  type Answer,
  answerOf,
  CLEAR,
  type Command,
  drawCommand,
  drawLongCommand,
  POP,
  READ_BOTH,
  realSequence,
  type SequenceKind,
  type Side,
} from "./commands.ts";
import { handOff } from "./hand-off.ts";
import { historyProblem, type PairCall } from "./history.ts";
import { Mishaps } from "./mishaps.ts";
import { Workspace } from "../../../../src/executor/workspace.ts";

interface Pair {
  readonly kind: SequenceKind;
  readonly keys: readonly [Key, Key];
  readonly history: PairCall[];
}

/** Writes that bypass the executor. Each removes a structure. */
const PLAIN_WRITES: readonly Operation[] = [
  { kind: "delete" },
  { kind: "expire", expiryMs: 1 },
  { kind: "set", value: Uint8Array.of(1), expiryMs: 0, condition: { kind: "none" }, returnOld: false },
];
const AUDIT_PAUSE_US = 250_000;

export class StructureWorkload implements Workload {
  readonly #world: World;
  readonly #isLong: boolean;
  readonly #mishaps: Mishaps;
  readonly #pairs: readonly Pair[];
  readonly #keys: Key[];
  readonly #delivered = new Set<string>();
  /** The highest stamp of each key that a client has got, and when it first did. */
  readonly #stamps = new Map<Key, { readonly stamp: number; readonly sinceUs: number }>();
  #numbers = 0;
  #pagesProblem: string | null = "the pages are not audited yet";
  #nextAuditUs = 0;

  /** `others`: the keys of other workloads that have pages. */
  constructor(world: World, others: readonly Key[] = [], jobs: "short" | "long" = "short") {
    this.#isLong = jobs === "long";
    const newKey = (): Key => userKey(`s${++this.#numbers}-${world.random.below(1000)}`);
    this.#world = world;
    this.#mishaps = new Mishaps(world);
    this.#pairs = (["list", this.#isLong ? "text" : "list", "zset"] as const).map((kind) => ({
      kind,
      keys: [newKey(), newKey()],
      history: [],
    }));
    this.#keys = this.#pairs.flatMap(({ keys }) => keys).concat(others);
  }

  next(client: Client): void {
    const { random } = this.#world;
    this.#mishaps.coverNewNodes();
    const [pair, side] = [oneOf(random, this.#pairs), oneOf<Side>(random, [0, 1])];
    const choice = random.below(100);
    if (choice < 5) this.#writePlain(client, pair, side);
    else if (choice < 15) this.#watch(client, pair, side);
    else if (choice < 20) this.#audit(client, [pair.keys[side]], (reached) => client.done(reached !== "unsure"));
    else if (choice < 23) {
      const key = userKey(`queue${++this.#numbers}`);
      this.#keys.push(key);
      handOff(this.#world, client, key);
    } else if (choice < 35) this.#submit(client, pair, side, POP, client.done, 1 + random.below(60));
    else {
      const count = random.chance(0.2) ? 3 : 1;
      const draw = this.#isLong && random.chance(0.3) ? drawLongCommand : drawCommand;
      const done = afterAll(count, client.done);
      for (let at = 0; at < count; at++)
        this.#submit(
          client,
          pair,
          side,
          draw(random, () => `element ${++this.#numbers}`),
          done,
        );
    }
  }

  finish(client: Client): void {
    this.#mishaps.isOn = false;
    const done = afterAll(this.#pairs.length, client.done);
    for (const pair of this.#pairs) this.#submit(client, pair, 0, READ_BOTH, done);
  }

  #submit(client: Client, pair: Pair, side: Side, command: Command, done: Client["done"], timeoutMs = 0): void {
    const world = this.#world;
    const [own, other] = [pair.keys[side], pair.keys[side === 0 ? 1 : 0]];
    const call = {
      what: `${command.name} #${++this.#numbers} of ${own} through ${client.nodeId}`,
      command,
      side,
      start: world.nowUs(),
    };
    let last: Answer | null = null;
    let features: string[] = [];
    const run = (keyspace: Keyspace): Answer => {
      last = answerOf(
        command,
        realSequence(pair.kind, keyspace, own, other),
        realSequence(pair.kind, keyspace, other, own),
      );
      features = keyspace instanceof Workspace ? featuresOf(keyspace) : [];
      return last;
    };
    const onUnknown = (): void => {
      if (last !== null && command.access === "write") pair.history.push({ ...call, end: Infinity, answer: last });
    };
    const onOutcome = (outcome: CallOutcome<Answer>): void => {
      world.log(`${call.what} -> ${JSON.stringify(outcome)}`);
      if (outcome.status === "thrown") throw outcome.error;
      if (outcome.status === "unknown") onUnknown();
      else if (outcome.status === "ok") {
        for (const name of [command.name, ...features]) world.count(name);
        pair.history.push({ ...call, end: world.nowUs(), answer: outcome.result });
        if (command === POP) for (const element of outcome.result.elements) this.#deliver(element);
      } else if (outcome.status === "not-applied" && outcome.code === "CORRUPT")
        world.report("pages", `${call.what}: ${outcome.message}`);
      last = null;
      done(outcome.status === "ok");
    };
    world.log(call.what);
    client.onLost(onUnknown);
    const keys = command.usesBoth === true && world.random.chance(0.7) ? [own, other] : [own];
    const wait = timeoutMs === 0 ? undefined : { timeoutMs, until: ({ elements }: Answer) => elements.length > 0 };
    client.node.executor.submit({ keys, access: command.access, run, wait }, onOutcome);
  }

  #deliver(element: string): void {
    if (this.#delivered.has(element)) this.#world.report("delivery", `${element} is delivered twice`);
    this.#delivered.add(element);
  }

  #writePlain(client: Client, { keys, history }: Pair, side: Side): void {
    const world = this.#world;
    const operation = oneOf(world.random, PLAIN_WRITES);
    const call = {
      what: `plain ${operation.kind} of ${keys[side]}`,
      command: CLEAR,
      side,
      start: world.nowUs(),
      answer: null,
    };
    const onWrite = (_tag: number, { status }: WriteOutcome): void => {
      world.log(`${call.what} -> ${status}`);
      if (status !== "not-applied") history.push({ ...call, end: status === "unknown" ? Infinity : world.nowUs() });
      client.done(status === "ok");
    };
    client.onLost(() => history.push({ ...call, end: Infinity }));
    client.node.write(keys[side], operation, { onWrite, onRead: () => undefined }, 0);
  }

  /** As WATCH. Stamps never fall, and two reads return the same one only if nothing changed between them (C1). */
  #watch(client: Client, { keys, history }: Pair, side: Side): void {
    const world = this.#world;
    const { executor } = client.node;
    const key = keys[side];
    const begunUs = world.nowUs();
    const before = this.#stamps.get(key);
    const check = (stamp: number): void => {
      if (stamp > (this.#stamps.get(key)?.stamp ?? -1)) this.#stamps.set(key, { stamp, sinceUs: world.nowUs() });
      if (before === undefined || stamp > before.stamp) return;
      const change = history.find(
        (call) =>
          call.side === side && call.command.name === "add" && call.start > before.sinceUs && call.end < begunUs,
      );
      if (stamp < before.stamp) world.report("stamps", `${key} has stamp ${stamp} after ${before.stamp}`);
      else if (change !== undefined)
        world.report("stamps", `${key} has stamp ${stamp} before and after ${change.what}`);
    };
    executor.submit({ keys: [key], access: "read", run: (keyspace) => keyspace.stampOf(key) }, (outcome) => {
      if (outcome.status === "ok") check(outcome.result);
      client.done(outcome.status === "ok");
    });
  }

  #audit({ node }: Pick<Client, "node">, keys: readonly Key[], done: (reached: Reached) => void): void {
    reachedPages(node, keys, (reached) => {
      if (reached === "missing") this.#world.report("pages", `a page of ${keys.join(" or ")} is missing`);
      done(reached);
    });
  }

  waitsFor(): string | null {
    const world = this.#world;
    const { members } = world.cluster;
    const opened = members[0]?.process?.opened ?? null;
    if (this.#pagesProblem === null || opened === null || world.nowUs() < this.#nextAuditUs) return this.#pagesProblem;
    this.#nextAuditUs = Infinity;
    this.#audit(opened, this.#keys, (reached) => {
      this.#nextAuditUs = world.nowUs() + AUDIT_PAUSE_US;
      if (typeof reached === "string") return;
      const littered = members.find((host) => storedPages(host).some((name) => !reached.has(name)));
      this.#pagesProblem = littered === undefined ? null : `${littered.id} keeps pages that no root reaches`;
    });
    return this.#pagesProblem;
  }

  check(): void {
    const world = this.#world;
    for (const { kind, history } of this.#pairs) {
      const problem = historyProblem(kind, history);
      if (problem !== null) world.report(problem === UNDECIDED ? UNDECIDED : "linearizability", problem);
    }
    for (const { process } of world.cluster.members) {
      world.count("forgotten", process?.opened?.node.stats().forgottenKeys ?? 0);
      const counters = process?.opened?.node.pages.counters;
      for (const name of ["written", "freed", "swept", "fences"] as const)
        world.count(`pages: ${name}`, counters?.[name] ?? 0);
    }
  }
}

function featuresOf({ tasks, drafts }: Workspace): string[] {
  const paged = [...drafts.values()].some(({ kind }) => kind === "paged") ? ["paged string"] : [];
  return ["one task", "several tasks"].slice(0, tasks.report?.used ?? 0).concat(paged);
}

function afterAll(count: number, done: Client["done"]): Client["done"] {
  const results: boolean[] = [];
  return (hasSucceeded) => {
    if (results.push(hasSucceeded) === count) done(!results.includes(false));
  };
}
