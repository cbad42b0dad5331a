/**
 * Clients that read and write single keys, with every kind of operation. Often they send several writes at once, as a
 * pipeline does, and they prefer keys whose slots are moving. Two independent checkers judge the answers.
 */
import { slotOfName } from "../../../src/base/hash-slot.ts";
import { rangeOfSlot } from "../../../src/map/cluster-map.ts";
import { wallMsAt } from "../../../src/sim/virtual-time.ts";
import { oneOf } from "../draw.ts";
import { featuresOf } from "../model/operations.ts";
import type { HistoryOperation } from "../swarm/history.ts";
import { judgeHistory } from "../swarm/linearizability.ts";
import { type DrawnCall, generateOperation, ofCall } from "../swarm/operation-generator.ts";
import { callOutcomeOf, keysOf, renderOutcome, type WorkloadKey } from "../swarm/workload.ts";
import type { Client, Workload, World } from "./profile.ts";
import { type Answered, checkVersions } from "./versions.ts";

const MOST_PIPELINED = 4;
/** For the first of 16 calls: around the limits of reused buffers, of the flights of 0.6.0, and of P8. */
const MOST_VALUE_BYTES = [2000, 8000, 24_000];
/** Beside an older release, also around the sizes at which frames are queued and cut. Only stores in memory take those. */
const MOST_MIXED_BYTES = [...MOST_VALUE_BYTES, 100_000, 350_000];

export class KeyWorkload implements Workload {
  readonly #world: World;
  readonly #keys: readonly WorkloadKey[];
  readonly #history: HistoryOperation[] = [];
  readonly #answers: Answered[] = [];
  #calls = 0;
  #values = 0;

  constructor(world: World) {
    this.#world = world;
    this.#keys = [...keysOf("counter", 4, false), ...keysOf("register", 8, false), ...keysOf("rich", 8, false)];
  }

  next(client: Client): void {
    const { random, cluster } = this.#world;
    const moving = this.#keys.filter(({ key }) => rangeOfSlot(cluster.map, slotOfName(key)).stage !== "held");
    const key = oneOf(random, moving.length > 0 && random.chance(0.8) ? moving : this.#keys);
    const newTag = (): string => `v${++this.#values}`;
    const wantedBytes = (this.#world.older ? MOST_MIXED_BYTES : MOST_VALUE_BYTES)[this.#calls % 16] ?? 60;
    // A server and the library refuse larger values before they reach the node.
    const mostValueBytes = Math.min(wantedBytes, client.node.maxValueBytes);
    const context = { ...key, random, newTag, mostValueBytes, wallMs: wallMsAt(cluster.time.nowUs) };
    const length = random.chance(0.3) ? 1 + random.below(MOST_PIPELINED) : 1;
    this.#sendAll(
      client,
      Array.from({ length }, () => [key, generateOperation(key.sort, context)]),
    );
  }

  finish(client: Client): void {
    const read = ofCall({ kind: "read" });
    const add = ofCall({ kind: "add", delta: 1 });
    this.#sendAll(
      client,
      this.#keys.map((key) => [key, key.sort === "counter" ? add : read]),
    );
  }

  #sendAll(client: Client, calls: readonly (readonly [WorkloadKey, DrawnCall])[]): void {
    const decided: boolean[] = [];
    for (const [key, drawn] of calls) {
      this.#send(client, key, drawn, (isDecided) => {
        if (decided.push(isDecided) === calls.length) client.done(!decided.includes(false));
      });
    }
  }

  #send(client: Client, key: WorkloadKey, { operation, call }: DrawnCall, done: (isDecided: boolean) => void): void {
    const world = this.#world;
    const { node, nodeId } = client;
    const [number, start, isRouted] = [++this.#calls, world.nowUs(), !node.holds(key.key)];
    const what = `${operation?.kind ?? "read"} #${number} of ${key.name} through ${nodeId}`;
    let isOpen = true;
    const onOutcome = (_tag: number, outcome: Answered["outcome"]): void => {
      if (!isOpen) return world.report("answers", `${what} is answered twice`);
      isOpen = false;
      const times = { key: key.name, start, end: world.nowUs() };
      world.log(`${what} -> ${renderOutcome(outcome)}`);
      this.#answers.push({ ...times, what, number, nodeId, operation, outcome });
      if (call !== null && key.sort !== "rich")
        this.#history.push({ ...times, client: client.id, call, outcome: callOutcomeOf(call, outcome) });
      if (outcome?.status === "ok") {
        key.version = Math.max(key.version, outcome.version);
        for (const name of featuresOf(operation)) world.count(name);
        if (isRouted) world.count("routed");
      }
      done(outcome?.status === "ok" || outcome?.status === "failed");
    };
    client.onLost(() => {
      if (isOpen) onOutcome(0, null);
    });
    world.log(what);
    const sink = { onRead: onOutcome, onWrite: onOutcome };
    if (operation === null) node.read(key.key, sink, 0);
    else node.write(key.key, operation, sink, 0);
  }

  check(): void {
    for (const { name } of this.#keys) {
      const answers = this.#answers.filter(({ key }) => key === name);
      checkVersions(answers, this.#world);
    }
    judgeHistory(this.#history, this.#world.report, 0);
  }
}
