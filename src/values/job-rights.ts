/**
 * The rights of restores and imports to write, as one hidden key (W1). A job gets its right before its first write. It loses
 * that right when it ends, when another job begins on some of its keys, or when an operator ends all jobs.
 * This file knows only the stored state. Texts have one character per byte.
 */
import { settingKey } from "../base/key.ts";
import type { Keyspace } from "./keyspace.ts";
import { PURPOSE } from "./purpose.ts";
import { toBytes, toByteString } from "./structures/byte-string.ts";

export const JOBS_KEY = settingKey("jobs");
export const RIGHT_ENDED =
  "ENDED this run writes nothing more, because another restore or import has begun, or an operator has ended it";
/** Beyond this, the oldest job is forgotten, if possible one that no longer writes. */
const MOST_JOBS = 64;

/** The keys that a job may write: those with one of the prefixes, in one of the databases. */
export interface JobScope {
  readonly prefixes: readonly string[];
  readonly databases: readonly number[];
}

/** "finished": it has given up its right, and may still let clients in. "revoked": it may do nothing. */
export type JobStage = "writing" | "finished" | "revoked";

interface Job {
  readonly id: string;
  /** Its place among all jobs of the cluster, from 1. */
  readonly number: number;
  readonly scope: JobScope;
  readonly begunMs: number;
  readonly stage: JobStage;
}

export interface Jobs {
  /** The last number that was used. */
  readonly count: number;
  /** The jobs up to this number may be forgotten, or an operator has ended them. */
  readonly horizon: number;
  readonly all: readonly Job[];
}

export function decodeJobs(bytes: Uint8Array | null): Jobs {
  if (bytes === null || bytes.length === 0) return { count: 0, horizon: 0, all: [] };
  return JSON.parse(toByteString(bytes)) as Jobs; // `store` wrote it
}

export function stageOf({ all }: Jobs, id: string): JobStage {
  return all.find((job) => job.id === id)?.stage ?? "revoked";
}

export function jobsIn(keyspace: Keyspace): Jobs {
  return decodeJobs(keyspace.string(JOBS_KEY));
}

function store(keyspace: Keyspace, jobs: Jobs): void {
  keyspace.statePurpose?.(PURPOSE.removes); // a restore can be what frees a full store
  keyspace.setString(JOBS_KEY, toBytes(JSON.stringify(jobs)));
}

function overlap(one: JobScope, other: JobScope): boolean {
  const meets = (prefix: string): boolean =>
    other.prefixes.some((it) => it.startsWith(prefix) || prefix.startsWith(it));
  return one.databases.some((database) => other.databases.includes(database)) && one.prefixes.some(meets);
}

/**
 * Gives the job its right, and revokes those of the other jobs on its keys. `seen` is the count at the start of the job. False:
 * a job on its keys has begun since then, so this one is the older, and must not write. The call can be repeated.
 */
export function beginJob(keyspace: Keyspace, id: string, scope: JobScope, seen: number): boolean {
  const jobs = jobsIn(keyspace);
  if (jobs.all.some((job) => job.id === id)) return stageOf(jobs, id) === "writing";
  const rivals = jobs.all.filter((job) => overlap(job.scope, scope));
  if (seen < jobs.horizon || rivals.some(({ number }) => number > seen)) return false;
  const others = jobs.all.map((job): Job => (rivals.includes(job) ? { ...job, stage: "revoked" } : job));
  const forgotten =
    others.length < MOST_JOBS ? undefined : (others.find(({ stage }) => stage !== "writing") ?? others[0]);
  const number = jobs.count + 1;
  store(keyspace, {
    count: number,
    horizon: Math.max(jobs.horizon, forgotten?.number ?? 0),
    all: [
      ...others.filter((job) => job !== forgotten),
      { id, number, scope, begunMs: keyspace.nowMs, stage: "writing" },
    ],
  });
  return true;
}

/** False: the job had lost its right. The call can be repeated. */
export function finishJob(keyspace: Keyspace, id: string): boolean {
  const jobs = jobsIn(keyspace);
  if (stageOf(jobs, id) === "revoked") return false;
  store(keyspace, { ...jobs, all: jobs.all.map((job) => (job.id === id ? { ...job, stage: "finished" } : job)) });
  return true;
}

/** Also stops the jobs that have started, and have not asked for their right yet. */
export function revokeAllJobs(keyspace: Keyspace): true {
  const { count, all } = jobsIn(keyspace);
  store(keyspace, { count: count + 1, horizon: count + 1, all: all.map((job) => ({ ...job, stage: "revoked" })) });
  return true;
}
