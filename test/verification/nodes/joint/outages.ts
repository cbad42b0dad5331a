/**
 * Outages that last, on a cluster without other faults. Under random faults any call may fail. Here it is known which ones
 * must not. Each outage returns what went wrong, or null, and leaves all members running.
 */
import { databaseKey, type Key } from "../../../../src/base/key.ts";
import type { Random } from "../../../../src/base/random.ts";
import type { Call } from "../../../../src/executor/call.ts";
import type { Host, SimulatedNodes } from "../../../../src/sim/nodes.ts";
import { IGNORE_REPLIES, type ReplySink } from "../../../../src/values/keys.ts";
import type { Keyspace } from "../../../../src/values/keyspace.ts";
import { oneOf } from "../../draw.ts";
import { DISK_FAULTS } from "../disk-faults.ts";
import { fillAbruptly, HEADROOMS } from "./full-store.ts";
import type { World } from "../profile.ts";

export interface Stage {
  readonly cluster: SimulatedNodes;
  readonly random: Random;
  readonly requestMs: number;
  count(name: string): void;
}

/** No workload reads it. */
const DATABASE = 10;
const SET = {
  kind: "set",
  value: Uint8Array.of(1),
  expiryMs: 0,
  condition: { kind: "none" },
  returnOld: false,
} as const;
const KINDS = ["overwrite", "brief run", "run"] as const;
type Kind = (typeof KINDS)[number];
const HEALTHY_CALLERS = 4;
/** The probes disturb messages until so long after the time for faults. */
const DISTURBED_MS = 4000;
/** Holders leave the verdict to a coordinator for at most 3 s (J4). */
const RECOVERY_MS = 4000;

export const OUTAGE_COUNTS = ["full store beside a dead member"];
export const GROUP_OUTAGE_COUNTS = ["key that waits for a dead group", "healthy call beside a dead group"];

function callOf(keys: readonly Key[], kind: Kind): Call<null> {
  const run = (keyspace: Keyspace): null => {
    for (const key of keys) keyspace.apply(key, SET);
    return null;
  };
  const overwrites = () => ({ keys, steps: keys.map(() => SET), resultOf: () => null });
  return { keys, access: "write", run, isBrief: kind === "brief run", ...(kind === "overwrite" && { overwrites }) };
}

/** A node, and keys of its group and of a higher one, which decides their common commits (G4). */
function layoutOf(cluster: SimulatedNodes, name: string) {
  const groups = cluster.map.groups.filter(({ number }) => cluster.map.ranges.some(({ group }) => group === number));
  const [own, other] = [groups.at(0), groups.at(-1)].map((group) => ({
    number: group?.number,
    hosts: group?.members.map((id) => cluster.host(id)) ?? [],
  }));
  const origin = own?.hosts[0];
  const layout = origin?.process?.opened?.layout;
  if (own === undefined || other === undefined || origin === undefined || layout === undefined)
    throw new Error("an outage begins on a running cluster");
  const names = Array.from({ length: 400 }, (_, at) => databaseKey(DATABASE, `${name}:${at}`));
  const [ownKeys, otherKeys] = [own, other].map(({ number }) => names.filter((key) => layout.groupOf(key) === number));
  return {
    origin,
    own: own.hosts,
    other: other.hosts,
    ownKeys: ownKeys ?? [],
    otherKeys: (otherKeys ?? []).toReversed(),
  };
}

/** Makes the calls in turn, each when the one before it has ended. Returns the function that stops that. */
function stream(cluster: SimulatedNodes, origin: Host, calls: readonly Call<null>[]): () => void {
  let [isOn, count] = [true, 0];
  const next = (): void => {
    const call = calls[count++ % calls.length];
    if (isOn && call !== undefined)
      cluster.enter(origin, (node) => void node.executor.submit(call, () => cluster.time.after(1, next)));
  };
  next();
  return () => (isOn = false);
}

function pass({ time }: SimulatedNodes, ms: number): void {
  time.runUntil(time.nowUs + Math.round(ms * 1000));
}

function isReadable(cluster: SimulatedNodes, host: Host, key: Key): boolean {
  const statuses: string[] = [];
  const onRead: ReplySink["onRead"] = (_tag, { status }) => void statuses.push(status);
  cluster.enter(host, (node) => node.read(key, { ...IGNORE_REPLIES, onRead }, 0));
  cluster.runUntil(() => statuses.length > 0, 30_000);
  return statuses[0] === "ok";
}

/** A group loses its majority during a commit on two. Calls on other keys arrive together with one on that commit's key (C57). */
export function besideDeadGroup({ cluster, random, requestMs, count }: Stage): string | null {
  const { origin, own, other, ownKeys, otherKeys } = layoutOf(cluster, "dead group");
  const [stuck] = ownKeys;
  if (stuck === undefined || other.some((host) => own.includes(host))) return null;
  const stop = stream(cluster, origin, [callOf([stuck, ...otherKeys.slice(0, 1)], "overwrite")]);
  pass(cluster, 5 + random.below(5000) / 1000);
  for (const host of other.slice(random.below(2))) cluster.kill(host, oneOf(random, ["closed", "silent"] as const));
  stop();
  if (!isReadable(cluster, origin, stuck)) count("key that waits for a dead group");
  const failures: string[] = [];
  for (const kind of KINDS) {
    let open = HEALTHY_CALLERS + 1;
    const fromUs = cluster.time.nowUs;
    cluster.enter(origin, ({ executor }) => {
      executor.submit(callOf(ownKeys.slice(0, 2), kind), () => open--);
      for (let caller = 1; caller <= HEALTHY_CALLERS; caller++) {
        executor.submit(callOf(ownKeys.slice(2 * caller, 2 * caller + 2), kind), ({ status }) => {
          const ms = (cluster.time.nowUs - fromUs) / 1000;
          if (status !== "ok" || ms >= requestMs)
            failures.push(`a call (${kind}) on healthy keys is "${status}" after ${ms} ms`);
          count("healthy call beside a dead group");
          open--;
        });
      }
    });
    if (!cluster.runUntil(() => open === 0, 30_000)) failures.push("a call beside a dead group never ends");
    pass(cluster, requestMs); // the executor forgets that the key was contended
  }
  for (const host of other) cluster.start(host);
  return failures[0] ?? null;
}

/** The stores of a group fill during its commits and shares, and then a member dies. No key may stay held (J5, J6). */
export function besideFullStores({ cluster, random, count }: Stage, busyMs = oneOf(random, [20, 190])): string | null {
  const { origin, own, ownKeys, otherKeys } = layoutOf(cluster, "full stores");
  if (own.length < 3) return null;
  const keys = [...ownKeys.slice(0, 3), ...otherKeys.slice(0, 1)];
  const stop = stream(
    cluster,
    origin,
    [keys.slice(0, 2), keys.slice(2)].map((some) => callOf(some, "overwrite")),
  );
  pass(cluster, busyMs + random.below(2000) / 1000);
  const headroomBytes = oneOf(random, HEADROOMS);
  const undo = own.map((host) => fillAbruptly(host, headroomBytes));
  stop();
  pass(cluster, oneOf(random, [0, 0.2, 10]));
  const dead = oneOf(random, own);
  cluster.kill(dead);
  count("full store beside a dead member");
  pass(cluster, RECOVERY_MS);
  const reader = oneOf(
    random,
    own.filter((host) => host !== dead),
  );
  const held = keys.find((key) => !isReadable(cluster, reader, key));
  for (const run of undo) run();
  cluster.start(dead);
  return held === undefined
    ? null
    : `${held} cannot be read, with ${headroomBytes} bytes of headroom and without ${dead.id}`;
}

/** For `Profile.epilogue`. Nodes of an earlier release, damaged disks and ballast would all explain a failure. */
export function drawOutage(world: World): void {
  const { cluster, random, plan, older } = world;
  const isSound =
    older === undefined && plan.capacityBytes === undefined && !DISK_FAULTS.some((kind) => plan.faults.includes(kind));
  if (!isSound || plan.isHealthy === true) return;
  const outage = oneOf(random, [besideDeadGroup, besideDeadGroup, besideFullStores, null]);
  if (outage === null) return;
  pass(cluster, Math.max(0, plan.faultyMs + DISTURBED_MS - world.nowUs() / 1000));
  world.log(`outage: ${outage.name}`);
  const wrong = outage({
    cluster,
    random,
    requestMs: plan.tuning.requestMs ?? Infinity,
    count: (name) => world.count(name),
  });
  if (wrong !== null) world.report("outage", wrong);
}
