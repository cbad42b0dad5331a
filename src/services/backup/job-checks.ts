/**
 * A node's part in the rights of restores and imports (values/job-rights.ts). Each write of a job takes three steps: read the
 * state that it replaces, check the right, and write on condition that the state is unchanged. A client that writes after the
 * right has ended changes that state. So no delay of the job, the network or the node can undo that client's write (W2).
 */
import type { JobsSeen } from "../../backup/cluster/calls.ts";
import type { Call, CallOutcome } from "../../executor/call.ts";
import type { ReachedParts } from "../../executor/reach.ts";
import { readKey } from "../../node/promises.ts";
import { decodeJobs, type Jobs, JOBS_KEY, type JobStage, RIGHT_ENDED, stageOf } from "../../values/job-rights.ts";
import type { Keys } from "../../values/keys.ts";
import type { Keyspace } from "../../values/keyspace.ts";

type Executing = Pick<ReachedParts, "executor">;

/** A string is an error that begins with its code. */
export async function runCall<Result extends object | boolean | null>(
  { executor }: Executing,
  call: Call<Result>,
): Promise<Result | string> {
  const outcome = await new Promise<CallOutcome<Result>>((resolve) => executor.submit(call, resolve));
  if (outcome.status === "ok") return outcome.result;
  if (outcome.status === "thrown") return `ERR ${String(outcome.error)}`;
  return `${"code" in outcome ? outcome.code : "UNKNOWN"} ${outcome.message}`;
}

async function readJobs(service: Keys): Promise<Jobs | string> {
  const read = await readKey(service, JOBS_KEY);
  return read.status === "ok" ? decodeJobs(read.found ? read.value : null) : `${read.code} ${read.message}`;
}

/**
 * By a strong read: null if the job is in this stage, or else an error. The command of 0.11.0 names no job, and is not
 * checked.
 */
export async function checkJob(
  service: Keys,
  job: string | undefined,
  stage: JobStage = "writing",
): Promise<string | null> {
  if (job === undefined) return null;
  const jobs = await readJobs(service);
  if (typeof jobs === "string") return jobs;
  return stageOf(jobs, job) === stage ? null : RIGHT_ENDED;
}

/** What a job learns at its start. A string is an error. */
export async function seeJobs(service: Keys, nowMs: () => number): Promise<JobsSeen | string> {
  const jobs = await readJobs(service);
  if (typeof jobs === "string") return jobs;
  const ended = jobs.all.filter(({ stage }) => stage !== "writing");
  return { count: jobs.count, ended: ended.map(({ number, begunMs }) => ({ number, ageMs: nowMs() - begunMs })) };
}

/** Resolves with null or an error. `change` returns false if the job has no right. */
export async function changeJobs(service: Executing, change: (keyspace: Keyspace) => boolean): Promise<string | null> {
  const result = await runCall(service, { keys: [JOBS_KEY], access: "write", run: change });
  return result === true ? null : result === false ? RIGHT_ENDED : result;
}
