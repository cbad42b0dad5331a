/**
 * Kills one node, a majority or all nodes right behind a kind of record, or behind a step of a job. A random moment seldom
 * lies between two such steps. Each target that has occurred in a run is drawn equally often, however rare it is.
 */
import { isDataKey, isPageKey, type Key } from "../../../src/base/key.ts";
import type { Random } from "../../../src/base/random.ts";
import { CLASS_DELETED, isPinned } from "../../../src/codec/record.ts";
import { Shares } from "../../../src/executor/transactions/shares.ts";
import { Collector } from "../../../src/replica/collection/collector.ts";
import { Participant } from "../../../src/replica/collection/participant.ts";
import { Registers } from "../../../src/replica/collection/registers.ts";
import { OldRecords } from "../../../src/replica/flush/old-records.ts";
import { FlushParticipant } from "../../../src/replica/flush/participant.ts";
import { Dropper } from "../../../src/replica/moves/dropper.ts";
import { ImportWriter } from "../../../src/replica/moves/import-writer.ts";
import { Holds } from "../../../src/replica/joint/holds.ts";
import { Ledger } from "../../../src/replica/joint/ledger.ts";
import { JointRecovery } from "../../../src/replica/joint/recovery.ts";
import { Verdicts } from "../../../src/replica/joint/verdicts.ts";
import { CopiedKeys } from "../../../src/replica/loop/copied-keys.ts";
import { SlotNotes } from "../../../src/replica/gate/slot-notes.ts";
import type { Host, SimulatedNodes } from "../../../src/sim/nodes.ts";
import { keyInNamespace } from "../../../src/storage/namespace.ts";
import { oneOf, shuffled } from "../draw.ts";
import { around } from "../swarm/mutants/replaced.ts";
import type { Recorded } from "./replicas/records.ts";
import { watchRunningProcess } from "./running-process.ts";

/** A target that has just occurred for the first time may never occur again. */
const FIRST_TIME_CHANCE = 0.05;
/** Further victims get this time to reach the same point. Then they die where they are. */
const FOLLOW_US = 20_000;
/** Otherwise the process dies before it learns that the record is durable. */
const ACTS_CHANCE = 0.3;
const ACTS_US = 300;
const VICTIMS = ["one node", "a majority", "all nodes"] as const;

export const AIMED_COUNTS = [
  ...VICTIMS.map((victims) => `aimed crash of ${victims}`),
  ...["aimed crash behind a record", "aimed crash behind a step"],
];

/** Something behind which a node can die. `subject` is the same at all nodes that work on the same thing. */
export interface Target {
  readonly kind: string;
  readonly subject: string;
}

/** `record`: undefined for a deletion. Names without their numbers give a new note of the node its own kind. */
export function targetOf(stored: Key, record: Recorded | undefined): Target {
  const key = keyInNamespace(stored);
  const owner = isPageKey(key) ? "page" : isDataKey(key) ? "key" : key.replace(/-?\d+/g, "");
  return { kind: `record: ${owner}, ${stateOf(record)}`, subject: key };
}

function stateOf(record: Recorded | undefined): string {
  if (record === undefined) return "deleted";
  const { head, header } = record;
  if (head === null) return "written";
  if (head.learner) return "learner";
  if (!head.hasEntry) return "promise";
  const entry = isPinned(header) ? "intent" : header[0] === CLASS_DELETED ? "tombstone" : "value";
  return `${head.chosen ? "chosen" : "accepted"} ${entry}`;
}

type Patch = () => () => void;

function stepsOf<T extends object>(job: string, type: { prototype: T }, ...names: (keyof T & string)[]) {
  return (onStep: (kind: string) => void): Patch[] =>
    names.map((name) =>
      around(type, name, (step, given) => {
        onStep(`step: ${job}, ${name}`);
        return step(...given) as never;
      }),
    );
}

const STEPS = [
  stepsOf("commit", Holds, "begin", "commit", "release"),
  stepsOf("commit", JointRecovery, "ask", "onInquiry"),
  stepsOf("commit", Verdicts, "propose"),
  stepsOf("commit", Ledger, "advance"),
  stepsOf("shares", Shares, "place", "decide", "endShares"),
  stepsOf("collection", Participant, "onHold", "onFreeze", "onOutcome", "deleteDead", "adopt"),
  stepsOf("collection", Collector, "onSurvey"),
  stepsOf("collection", Registers, "decide"),
  stepsOf("flush", FlushParticipant, "hold", "freeze", "learn"),
  stepsOf("flush", OldRecords, "onHorizon", "onHidden"),
  stepsOf("move", ImportWriter, "write"),
  stepsOf("move", SlotNotes, "freeze", "import"),
  stepsOf("move", Dropper, "drop"),
  stepsOf("copy", CopiedKeys, "put"),
];

export interface AimParts {
  readonly cluster: SimulatedNodes;
  readonly random: Random;
  readonly count: (name: string) => void;
  /** False while no process may be killed. */
  readonly mayKill: () => boolean;
  /** Kills the process, and starts it again later. */
  readonly kill: (host: Host) => void;
}

/** The first victim has died, and these follow it. */
interface Followers {
  readonly target: Target;
  readonly hosts: Set<Host>;
  /** How many of them. */
  left: number;
}

export class AimedCrashes {
  readonly #parts: AimParts;
  /** In the order of their first occurrence. */
  readonly #kinds = new Set<string>();
  #aim: string | null = null;
  #followers: Followers | null = null;

  constructor(parts: AimParts) {
    this.#parts = parts;
  }

  /** Patches of the product that report the steps of jobs, with the process that takes them. */
  probes(): Patch[] {
    const running = watchRunningProcess(this.#parts.cluster);
    const onStep = (kind: string): void => {
      const host = running.host();
      if (host !== undefined) this.onTargets(host, [{ kind, subject: "" }]);
    };
    return [...running.patches, ...STEPS.flatMap((steps) => steps(onStep))];
  }

  /** The next occurrence of a drawn kind kills. An aim that has not occurred so far is given up. */
  aim(): void {
    if (this.#kinds.size > 0) this.#aim = oneOf(this.#parts.random, [...this.#kinds]);
  }

  /** Returns true if the process is as good as dead, and must not learn of these records. */
  onTargets(host: Host, targets: readonly Target[]): boolean {
    const { random, mayKill } = this.#parts;
    const followers = this.#followers;
    if (!mayKill()) return false;
    for (const target of targets) {
      const isNew = !this.#kinds.has(target.kind);
      this.#kinds.add(target.kind);
      if (followers === null) {
        if (target.kind === this.#aim || (isNew && random.chance(FIRST_TIME_CHANCE))) return this.#strike(host, target);
      } else if (target.kind === followers.target.kind && target.subject === followers.target.subject) {
        if (followers.hosts.has(host) && followers.left > 0) return this.#follow(host, followers);
      }
    }
    return false;
  }

  #strike(host: Host, target: Target): boolean {
    const { cluster, random, count } = this.#parts;
    const victims = oneOf(random, VICTIMS);
    const others = cluster.members.filter((other) => other !== host);
    const left = victims === "one node" ? 0 : victims === "all nodes" ? others.length : Math.ceil(others.length / 2);
    this.#aim = null;
    cluster.trace.log(`fault: a crash of ${victims}, first ${host.id}, behind the ${target.kind}`);
    count(`aimed crash of ${victims}`);
    count(`aimed crash behind a ${target.kind.slice(0, target.kind.indexOf(":"))}`);
    const followers = { target, hosts: new Set(others), left };
    this.#followers = followers;
    cluster.time.after(random.chance(0.3) ? 0 : FOLLOW_US, () => {
      this.#followers = null;
      for (const other of shuffled(random, [...followers.hosts]).slice(0, followers.left)) this.#killSoon(other, 0);
    });
    return this.#end(host);
  }

  #follow(host: Host, followers: Followers): boolean {
    followers.hosts.delete(host);
    followers.left--;
    return this.#end(host);
  }

  #end(host: Host): boolean {
    const { random } = this.#parts;
    const mayAct = random.chance(ACTS_CHANCE);
    this.#killSoon(host, mayAct ? random.below(ACTS_US) : 0);
    return !mayAct;
  }

  /** Never during an event of the process. */
  #killSoon(host: Host, delayUs: number): void {
    const { process } = host;
    this.#parts.cluster.time.after(delayUs, () => {
      if (host.process === process) this.#parts.kill(host);
    });
  }
}
