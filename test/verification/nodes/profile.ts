/**
 * A profile of `npm run sim` says what clients do on simulated nodes, and how their answers are checked. The run adds
 * the rest: machines, faults, and an operator who changes the cluster. profiles.ts lists all profiles.
 *
 * A run has no real timers, and no promises but those of backups/realm.ts, and `World.random` is its only source of chance.
 */
import type { WorkKind } from "../../../src/base/budget.ts";
import type { Random } from "../../../src/base/random.ts";
import type { Node } from "../../../src/node/node.ts";
import type { FaultKind } from "../../../src/sim/fault-kinds.ts";
import type { NodeTuning, SimulatedNodes } from "../../../src/sim/nodes.ts";
import type { WallClocks } from "../group/wall-clocks.ts";
import type { OlderRelease } from "./older.ts";

export interface Profile {
  readonly name: string;
  /** Replaces parameters that the seed has drawn. */
  readonly plan?: (random: Random) => Partial<NodesPlan>;
  readonly workload: (world: World) => Workload;
  /** Names for `World.count`. A search of `seedsForAll` seeds, by default 50, fails if one of them never occurred. */
  readonly mustOccur?: readonly string[];
  /** Patches of the product that only count. They hold during a run, and each returns the function that removes it. */
  readonly probes?: (world: World) => readonly (() => () => void)[];
  /** Has the cluster to itself, after the last reads of the workload. It may run the time, and stop and start nodes. */
  readonly epilogue?: ((world: World) => void) | undefined;
  /** The part of its seeds with several groups in which nodes change the way of their commits. */
  readonly changingWays?: number;
  readonly seedsForAll?: number;
  /** The seed of the short tests, by default 1. */
  readonly cheapSeed?: number;
  readonly mutants?: readonly NodesMutant[];
}

/** "grow" adds nodes until there are six, or three after a single one. "shrink" removes all but three. "separate" rebalances. */
export type Change = "grow" | "replace" | "shrink" | "three-copies" | "separate";

export interface NodesPlan {
  /** Nothing disturbs the run. Then no outcome may be unknown. */
  readonly isHealthy?: boolean;
  /** Redis servers take a few busy connections for a crowd, shed them at once, and may brake writers. */
  readonly isOverloaded?: boolean;
  /** See shares/changing-ways.ts. */
  readonly changesWays?: boolean;
  /** A queue fills the nodes, and its consumers must get them out (backlog.ts). */
  readonly hasBacklog?: boolean;
  /** This work gets hardly any time (everything/starvation.ts). */
  readonly starved?: WorkKind | null;
  /** Nodes at the start: 1, 3 or 5 in one group, or 6 or 9 in several groups. */
  readonly nodes: number;
  /** See NodesOptions. */
  readonly workers?: number;
  readonly zones?: number;
  readonly groups?: "separate";
  readonly capacityBytes?: number;
  readonly firstCapacities?: readonly number[];
  readonly firstMemories?: readonly number[];
  readonly mostFlushUs?: number;
  readonly cacheBytes?: number;
  /** Of the native engine. By default it is a quarter of the product's least one. */
  readonly extentBytes?: number;
  /** See `isEager` in EngineStoreOptions. */
  readonly hasEagerWriters?: boolean;
  /** Ordered one after the other, while clients work and faults occur. */
  readonly changes: readonly Change[];
  /** Changes end in two or three groups instead of eight, and slots move in large ranges. Such a run costs a third. */
  readonly isCoarse: boolean;
  readonly faults: readonly FaultKind[];
  /** Besides these faults, stores become full at once (joint/full-store.ts). */
  readonly fillsStores?: boolean;
  /** Average time between two faults. */
  readonly faultEveryMs: number;
  /** Once, a node starts on an old copy of its files, which it recognizes (joint/copied-files.ts). */
  readonly putsCopyBack?: boolean;
  /** Most faults strike the newest machine, again and again. */
  readonly hasVictim?: boolean;
  /** While faults occur, each step of one disk takes about this long. */
  readonly slowDiskMs?: number;
  /** While faults occur, the operator pauses and resumes the moves. */
  readonly pausesMoves?: boolean;
  /** Clients and faults continue for this long, and until all changes are complete. */
  readonly faultyMs: number;
  /** Faults can keep a change from completing, so they last at most this much longer for each one. Default: 10 s. */
  readonly faultyMsPerChange?: number;
  readonly clients: number;
  /** Average pause of a client. Pauses end early when slots close, so that operations meet the moves. */
  readonly thinkMs: number;
  /** An operation that takes longer on a running node, after the faults, is a violation. */
  readonly patienceMs: number;
  /** Options of all nodes, on top of those that the seed has drawn. */
  readonly tuning: NodeTuning;
}

export interface World {
  readonly random: Random;
  readonly plan: NodesPlan;
  /** For checkers that look at all nodes or their stores. */
  readonly cluster: SimulatedNodes;
  /** The errors of wall clocks that jump or run at a wrong speed. */
  readonly clocks: WallClocks;
  readonly older?: OlderRelease | undefined;
  nowUs(): number;
  /** Records a violation, which ends the run. So does an exception. */
  report(checker: string, text: string): void;
  /** Adds to a figure of the result. */
  count(name: string, times?: number): void;
  /** A line for `--log`. */
  log(text: string): void;
  /** Kills the process after the present event, unless the faults have ended. It starts again later. */
  crash(nodeId: string): void;
  /** Kills the process and empties its disk. The caller starts it again. */
  wipe(nodeId: string): void;
}

/** A client at one process, for one operation. No callback of a process runs after its death. */
export interface Client {
  /** From 0. */
  readonly id: number;
  readonly nodeId: string;
  readonly node: Node;
  /** Ends the operation. A run fails if too few operations succeed. */
  done(hasSucceeded: boolean): void;
  /** `run` is called if the process dies before `done`. The outcome is unknown then. */
  onLost(run: () => void): void;
}

export interface Workload {
  /** Begins one operation, which may consist of many calls of the node. */
  next(client: Client): void;
  /** Last reads, at each member in turn, when all faults and operations have ended. Repeated until they succeed. */
  finish?(client: Client): void;
  /** Background work that must still end, or null. Asked after `finish`, for up to `patienceMs`. */
  waitsFor?(): string | null;
  /** Judges the run, by `World.report`. A history that cannot be decided is a violation. */
  check(): void;
}

/** A rule that is broken on purpose. `npm run mutants` fails unless a seed of the profile finds a violation. */
export interface NodesMutant {
  readonly name: string;
  readonly rule: string;
  readonly plan?: Partial<NodesPlan>;
  /** Catches the mutant without a search. Returns a violation, or null. */
  readonly scenario?: () => string | null;
  /** Breaks the rule, usually by `replaced`. Returns the function that restores it. */
  readonly apply: () => () => void;
}

export const HEALTHY = { isHealthy: true, changes: [], faults: [], faultyMs: 600 } as const;
