/** What a node without a group reports: its store and its clock. Everything about replicas is empty. */
import { Space } from "../../paxos/space/space.ts";
import type { Store } from "../../storage/store.ts";
import { DIGEST_BUCKETS } from "../../storage/store.ts";
import type { ClusterTime } from "../common/cluster-time.ts";
import { Counters } from "../common/counters.ts";
import { firstIdentity } from "../peers/identity.ts";
import { noFindings } from "../repair/findings.ts";
import { type NodeStats, readStatistics, type Sources } from "./statistics.ts";

export interface SpareParts {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly store: Store;
  readonly time: ClusterTime;
}

const SESSIONS: Sources["sessions"] = {
  majority: { own: { type: "standing", votes: "none", space: "enough", isBehind: false }, isCutOff: false },
  members: [],
  waitingFor: () => [],
  unfenced: () => [],
  peer: () => {
    throw new Error("a node without a group has no peers");
  },
};

export function statisticsOfSpare({ nodeId, clusterId, store, time }: SpareParts): NodeStats {
  const first = firstIdentity({ clusterId, nodeId, nodeIds: [nodeId], storageId: store.facts.storageId });
  const identity = { ...first, bootstrapped: false }; // it has no vote
  return readStatistics({
    state: "spare",
    context: {
      self: 0,
      replicas: 1,
      level: identity.level,
      tick: 0,
      suspected: [false],
      space: new Space(),
    },
    time,
    identity,
    sessions: SESSIONS,
    turns: { instances: 0, rememberedCommits: 0, undecided: () => ({ level1: 0, level2: 0 }) },
    counters: new Counters(),
    antiEntropy: {
      progress: null,
      restoring: false,
      hasCompared: true,
      lacksKeys: false,
      lacksSlots: false,
      passes: 0,
      bucketsDone: DIGEST_BUCKETS,
      backlog: 0,
      backlogAgeTicks: 0,
      keysFetched: 0,
      found: noFindings(),
      sinceTicks: -1,
    },
    collection: {
      waiting: 0,
      sinceTicks: 0,
      collected: 0,
      succeeded: 0,
      failed: 0,
      problem: "",
      frozen: 0,
      longestFrozenTicks: 0,
    },
    expiry: { waiting: 0 },
    store: store.stats(),
    memory: store.memory,
  });
}
