/**
 * The JSON that the HTTP port answers about the cluster, for the console and for programs. Fields are added, never renamed.
 * This file imports nothing, because the console's browser code uses it too.
 */
import type { BudgetFigures } from "../../base/budget.ts";
import type { FlowReport } from "../common/flow.ts";

/** Something that has stopped service, or will. problems.ts has all kinds. */
export interface Problem {
  readonly kind: string;
  /** critical: requests fail now. warning: they will, or the data are less safe. note: an operator has caused it. */
  readonly severity: "critical" | "warning" | "note";
  readonly text: string;
  readonly remedy: string;
}

/** One of a node's groups, as that node sees it. */
export interface GroupReport {
  readonly group: number;
  readonly hasMajority: boolean;
  /** The members that answer and vote, that answer without a vote, and that do not answer. */
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly silent: readonly string[];
}

export interface CertificateReport {
  /** The configuration key that names the file, such as peerTls.cert. */
  readonly setting: string;
  readonly validFromMs: number;
  readonly validUntilMs: number;
}

/** The answer of REPLICA STATUS. */
export interface NodeCondition {
  readonly node: string;
  readonly replica: number;
  readonly state: string;
  /** voter, learner or learner-by-order. */
  readonly mode: string;
  readonly mapVersion: number;
  readonly drained: boolean;
  /** The connected nodes that hold no keys. */
  readonly spares?: readonly { readonly node: string; readonly zone: string; readonly peer: string }[];
  /** Why ordered moves of slots are waiting. Empty if nothing is in the way, or if another node runs the moves. */
  readonly movesWaitFor: string;
  /** At the node that runs the moves. `slotsMoved` counts since it began or resumed them. */
  readonly movesPace: { readonly slotsLeft: number; readonly slotsMoved: number; readonly secondsLeft: number } | null;
  /** How far the present step of a repair is. */
  readonly repair: { readonly step: string; readonly share: number; readonly secondsLeft: number | null } | null;
  readonly waitingFor: readonly string[];
  readonly loss: {
    readonly number: number;
    readonly open: boolean;
    readonly restoring: boolean;
    readonly reason: string;
    readonly unfenced: readonly string[];
    readonly keysRestored: number;
    readonly needsDecision: boolean;
  };
  readonly keys: number;
  readonly learners: number;
  readonly undecided: { readonly level1: number; readonly level2: number; readonly level3: number };
  readonly catchUp: {
    readonly backlog: number;
    readonly ageMs: number;
    readonly keysFetched: number;
    /** It has compared all keys since it last reached a majority again. */
    readonly isDone: boolean;
    /** It had no memory or disk space for some writes, and has not fetched them yet. */
    readonly lacksKeys: boolean;
    /** Slots have moved to one of its groups, and it has not imported them yet. */
    readonly lacksSlots: boolean;
  };
  readonly verification: {
    readonly passes: number;
    readonly bucketsDone: number;
    /** -1: there was no pass. */
    readonly sinceMs: number;
    readonly found: Findings;
  };
  readonly deadKeys: {
    readonly waiting: number;
    readonly sinceMs: number;
    readonly problem: string;
    readonly forgotten: number;
  };
  readonly scrub: { readonly passes: number; readonly bytes: number; readonly damagedRecords: number };
  readonly corruptKeys: number;
  readonly space: {
    readonly usedBytes: number;
    /** Without what merge can free. */
    readonly liveBytes: number;
    /** What the store can use now. */
    readonly capacityBytes: number;
    /** What its volumes occupy, and the size up to which they may grow. */
    readonly allocatedBytes: number;
    readonly limitBytes: number;
    readonly level: string;
    /** Null: the store lacks space already, is not filling up, or is too empty to tell. */
    readonly secondsToFull: number | null;
  };
  readonly clockAheadMs: number;
  readonly transactions: Readonly<Record<"intents" | "oldestIntentMs" | "commits" | "conflicts", number>>;
  readonly peers: readonly {
    readonly node: string;
    readonly state: string;
    readonly detail: string;
    /** The id of the store with which the peer was last accepted. */
    readonly storageId?: string | undefined;
  }[];
  readonly groups: readonly GroupReport[];
  /** The node refuses requests at once, because a group has had no majority for `timeouts.cutOffMs`. */
  readonly cutOff: boolean;
  /** The nodes that have been sick for some seconds, as far as this one knows. It can be among them. */
  readonly sick: readonly { readonly node: string; readonly sickness: string; readonly isAside: boolean }[];
  /** It has sent its clients to other nodes, because it is or was sick. */
  readonly isOnSickLeave: boolean;
  /** It has restarted, and compiles its code before clients return. */
  readonly isWarming: boolean;
  /** The certificates in use. */
  readonly certificates: readonly CertificateReport[];
  readonly secrets?: SecretsReport;
  /** Resident memory of the process, and what the machine or the control group allows. */
  readonly memory: {
    readonly usedBytes: number;
    readonly limitBytes: number;
    readonly indexBytes: number;
    /** Only at a node that limits its memory. Writes are refused when `neededBytes` reach `limitBytes`. */
    readonly keys?: {
      readonly level: string;
      readonly neededBytes: number;
      readonly limitBytes: number;
      readonly fit: number;
    };
  };
  readonly cache: {
    readonly bytes: number;
    readonly limitBytes: number;
    readonly uncachedKeys: number;
    /** Of the load after a start, from 0 to 1. */
    readonly loadProgress: number;
    readonly loadSecondsLeft: number;
    readonly diskRotates: boolean;
  };
  /** Why the log cannot be written, null = it can. */
  readonly logFailure: string | null;
  /** The keys from which a restore keeps clients. */
  readonly heldKeys?: "all" | "some" | undefined;
  /** What was wrong with the places of the volumes at the start. */
  readonly placeWarnings: readonly { readonly kind: string; readonly text: string }[];
  /** The first blocks of each volume that could not be read, since the start. */
  readonly badBlocks: readonly { readonly path: string; readonly offset: number }[];
  readonly problems: readonly Problem[];
  /** Of plogdb. */
  readonly version: string;
}

/** What the last pass of verification found. */
export interface Findings {
  readonly buckets: number;
  readonly differing: number;
  readonly behind: number;
  readonly diverged: number;
  readonly undecided: number;
  readonly learners: number;
  readonly lostTwice: number;
  readonly lostDisks: number;
}

/** Since the start of the process. `buckets`: upper bound in microseconds, and the number of durations up to it. */
export interface Durations {
  readonly count: number;
  readonly sumUs: number;
  readonly buckets: readonly (readonly [boundUs: number, count: number])[];
}

/** Requests that have failed for a reason of the cluster, since the start of the node. */
export interface Failures {
  /** They were not applied. */
  readonly refused: number;
  readonly unknown: number;
}

/** A node's counters at an earlier time. */
export interface LoadSample {
  readonly failures: Failures;
  readonly uptimeMs: number;
  readonly reads: Durations;
  readonly writes: Durations;
}

export interface DiskReport {
  /** plenty, soft, hard or full. */
  readonly spaceLevel: string;
  readonly totalBytes: number;
  readonly liveBytes: number;
  /** Reclaimed by merge. */
  readonly deadBytes: number;
  readonly freeExtents: number;
  readonly totalExtents: number;
  /** Null: never at the present growth. */
  readonly secondsToFull: number | null;
  readonly stalledBatches: number;
  readonly mergeBytesPerSecond: number;
  readonly flushUs: number;
}

/** One node's own answer. */
export interface NodeReport extends NodeCondition {
  readonly uptimeMs: number;
  /** Processor time per second in the last second: 1 = one whole processor. */
  readonly processorLoad: number;
  /** Only with ?history: the last five minutes, the oldest sample first. */
  readonly history?: readonly LoadSample[];
  /** Only for /v1/events. */
  readonly events?: readonly RecentEvent[];
  readonly clients: number;
  readonly refusedBusy: number;
  readonly failures: Failures;
  readonly background: BudgetFigures;
  readonly flow?: FlowReport;
  /** The number of digest buckets that a verification compares, summed over all groups of the node. */
  readonly bucketsTotal: number;
  readonly reads: Durations;
  readonly writes: Durations;
  readonly disk: DiskReport;
}

export interface NodeEntryReport {
  readonly id: string;
  readonly zone: string;
  /** Address of the Redis port. */
  readonly client: string;
  /** True if the node that answered the HTTP request can reach this node. */
  readonly reachable: boolean;
  readonly drained: boolean;
  /** Null: it did not answer in time. */
  readonly report: NodeReport | null;
}

/** GET /v1/cluster. */
export interface ClusterReport {
  readonly cluster: string;
  /** The node that answered the request. */
  readonly node: string;
  readonly atMs: number;
  /** `may`: those of its commands that routes for operators need. */
  readonly user: { readonly name: string; readonly role: string; readonly may: readonly string[] };
  /** `served`: the hash slots whose group has a majority, as the answering node sees it. `total`: all slots. */
  readonly slots: { readonly served: number; readonly total: number };
  /** Of the group that is worst off: its members that answer and have lost no votes, and all its members. */
  readonly copies: { readonly intact: number; readonly total: number };
  /** The longest name that a key may have. */
  readonly maxKeyBytes: number;
  readonly nodes: readonly NodeEntryReport[];
  /** Of all nodes, the worst first. */
  readonly problems: readonly Problem[];
}

/** Bytes, as text where they are valid UTF-8. */
export interface EncodedName {
  readonly value: string;
  readonly encoding: "utf-8" | "base64";
}

/** GET /v1/scan. */
export interface ScanReport {
  readonly keys: readonly EncodedName[];
  /** For the next request, "0" = this was the last page. */
  readonly cursor: string;
}

/** GET /v1/clients. */
export interface ClientsReport {
  readonly total: number;
  /** The oldest ones of each node. `user` is null before the login. */
  readonly clients: readonly Readonly<
    Record<"node" | "address" | "name" | "library" | "command", string> &
      Record<"id" | "database" | "ageMs" | "idleMs", number> & { user: string | null }
  >[];
}

export interface RecentEvent {
  readonly atMs: number;
  readonly severity: Problem["severity"];
  readonly text: string;
}

/** GET /v1/events. The newest first. */
export interface EventsReport {
  readonly events: readonly (RecentEvent & { readonly seenBy: readonly string[] })[];
}

/** GET /v1/users. `isConfigured`: it comes from the configuration of the node that answers. */
export interface UsersReport {
  readonly users: readonly Readonly<
    Record<"name" | "rules", string> & Record<"isConfigured" | "isOn" | "needsPassword", boolean>
  >[];
}

/** GET /v1/slowlog. */
export interface SlowReport {
  /** Those that have answered. */
  readonly nodes: readonly string[];
  /** `slowlog-log-slower-than` of the node that answers. */
  readonly slowerThanUs: number;
  /** The newest first. */
  readonly commands: readonly SlowCommand[];
  /** One for each name of a command, the slowest first. They cover the last 30 to 60 minutes. */
  readonly groups: readonly {
    readonly name: string;
    readonly count: number;
    readonly meanUs: number;
    readonly slowest: SlowCommand;
  }[];
}

/** `words`: the command and its keys. */
export type SlowCommand = Readonly<
  Record<"node" | "address" | "clientName", string> &
    Record<"id" | "atMs" | "durationUs", number> & { words: readonly string[] }
>;

type LoadCounts = Readonly<Record<"requests" | "receivedBytes" | "sentBytes", number>>;

/** GET /v1/load, and REPLICA LOAD. The busiest come first. In a name that is no plain text, `\xff` stands for a byte. */
export interface LoadReport {
  /** Totals count from the start of each node. Rates are those of the last minute. */
  readonly users: readonly { readonly name: string; readonly total: LoadCounts; readonly perSecond: LoadCounts }[];
  /** The empty prefix stands for the keys without "/" or ":". */
  readonly prefixes: readonly {
    readonly prefix: string;
    readonly database: number;
    readonly operationsPerSecond: number;
  }[];
  /** The members that have not answered. */
  readonly missing: readonly string[];
}

/** GET /v1/hotkeys. */
export interface HotKeysReport {
  readonly keys: readonly {
    readonly name: EncodedName;
    readonly database: number;
    /** Approximate number of recent operations at all nodes. */
    readonly count: number;
    /** The true number is at most this much lower. */
    readonly excess: number;
  }[];
}

/** GET /v1/plog/NAME: one key's state on every replica. */
export interface PlogReport {
  /** Only with ?read: the result of a read that followed the inspection. */
  readonly read?: { readonly exists: boolean; readonly version: number } | { readonly refusal: string };
  readonly replicas: readonly {
    readonly node: string;
    readonly answered: boolean;
    /** This field and the following ones are null if the replica did not answer. */
    readonly votes: boolean | null;
    /** The newest position that this replica knows as decided. It can differ from the value's version. 0: none. */
    readonly chosenIndex: number | null;
    /** The node that may write the next position in one round trip. */
    readonly leader: string | null;
    /** round.replica.incarnation of the accepted ballot at the next position; null = none. */
    readonly acceptedBallot: string | null;
  }[];
}

/** GET /v1/contents/NAME. */
export interface ContentsReport {
  readonly type: "string" | "hash" | "list" | "set" | "zset" | "stream" | "log";
  readonly version: number;
  readonly expiresAtMs: number | null;
  /** The number of all rows, and that of a full page. */
  readonly size: number;
  readonly pageRows: number;
  /** Of a stream, if the user may run XINFO GROUPS. */
  readonly groups: { readonly total: number; readonly first: readonly StreamGroupReport[] } | undefined;
  /** `length` and `bytes` give the whole size of a row or cell that is cut. */
  readonly rows: readonly {
    readonly cells: readonly (EncodedName & { readonly bytes: number })[];
    readonly length: number;
  }[];
}

interface StreamGroupReport {
  readonly name: EncodedName & { readonly bytes: number };
  readonly consumers: number;
  readonly pending: number;
  /** The entries that the group has not read; null = unknown. */
  readonly lag: number | null;
  readonly lastId: string;
}

/** GET /v1/usage: the keys and bytes of each prefix in one database, the largest first. */
export interface UsageReport {
  readonly prefixes: readonly {
    readonly name: HotKeysReport["keys"][number]["name"];
    readonly keys: number;
    readonly bytes: number;
  }[];
}

/** The entries of a node's `secret`. */
export interface SecretsReport {
  readonly count: number;
  /** One of them is `none`. */
  readonly takesNone: boolean;
}
