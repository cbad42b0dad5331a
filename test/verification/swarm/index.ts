/**
 * The swarm runs the replicas of one group on virtual time under random faults, and watches their disks.
 * scripts/sim.mjs is its command.
 */
export { SimulatedCluster, type ClusterOptions, QUIET } from "../group/cluster.ts";
export { ENGINE_KINDS, FAULT_KINDS, FaultHits, type FaultKind, isFaultKind } from "../../../src/sim/fault-kinds.ts";
export {
  drawPlan,
  type EngineName,
  type Plan,
  type PlanOptions,
  planWords,
  type ProfileName,
  PROFILES,
} from "./plan.ts";
export { type RunOptions, type RunResult, runPlan } from "./run.ts";
export { kindsOf, shrink } from "./shrink.ts";
export { CLUSTER_MUTANTS, type ClusterMutant, huntMutant, runMutant } from "./mutants/mutants.ts";
