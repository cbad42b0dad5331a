/** Turns pipelines and their replies into a history, and judges it. It sees only what clients see. */
import { REPLACED } from "../../../../src/replica/change-members.ts";
import type { RespValue } from "../../../support/reply.ts";
import { RespFailure } from "../../../support/resp.mjs";
import { UNDECIDED } from "../../swarm/linearizability.ts";
import type { World } from "../profile.ts";
import { type HistoryCall, judgeSerializability } from "../transactions/serializability.ts";
import type { Request } from "./requests.ts";

/** By this much the time of two nodes can differ, unless clocks jump or drift. */
const SKEW_MS = 120;

export interface Answer {
  readonly reply: RespValue;
  /** The replies before the last one, such as those to the commands of a MULTI. */
  readonly queuing: readonly RespValue[];
  readonly atUs: number;
}

export interface SentPipeline {
  readonly requests: readonly Request[];
  readonly order: "connection" | "key" | "declared";
  readonly startUs: number;
  /** The pipeline of the previous caller, if the connection is shared. */
  readonly behind?: SentPipeline | undefined;
  /** One for each of the first requests. The client has not seen the others. */
  readonly answers: Answer[];
}

export function isError(reply: RespValue | undefined): reply is RespFailure {
  return reply instanceof RespFailure;
}

/** `deliveries`: when each message first reached a subscriber. */
export function judgePipelines(
  pipelines: readonly SentPipeline[],
  deliveries: ReadonlyMap<string, number>,
  world: World,
): void {
  // A caller follows what is known to have happened on its connection. It can come after the end of a failure (C29).
  const lastCertain = new Map<SentPipeline | undefined, HistoryCall | undefined>();
  const history = pipelines.flatMap((pipeline) => {
    const after = lastCertain.get(pipeline.behind);
    const calls = partsOf(pipeline).flatMap((part) =>
      callsOf(part, { start: pipeline.startUs, after }, deliveries, world),
    );
    lastCertain.set(pipeline, calls.findLast(({ end }) => end < Infinity) ?? after);
    return calls;
  });
  for (const pipeline of pipelines) {
    const { startUs, order } = pipeline;
    const failed = failuresOf(pipeline);
    if (endsInFailure(pipeline.behind)) continue;
    if (order === "connection" && isError(failed[0]) && failed[0].message.includes("an earlier command"))
      world.report("reply", `the pipeline from ${startUs} has a command that is refused behind no failure`);
  }
  const judgement = judgeSerializability(history);
  if (judgement.verdict !== "ok") world.report(judgement.verdict === "wrong" ? "order" : UNDECIDED, judgement.text);
}

function failuresOf({ answers }: SentPipeline): RespValue[] {
  return answers
    .flatMap(({ queuing, reply }) => [...queuing, reply])
    .filter((reply) => isFailure(reply) || isLateRead(reply) || (isError(reply) && reply.prefix === "UNKNOWN"));
}

/** A command with a mistake of its own keeps its error behind a failure, so it does not show that the failure is over. */
function endsInFailure(pipeline: SentPipeline | undefined): boolean {
  if (pipeline === undefined) return false;
  if (failuresOf(pipeline).length > 0) return true;
  return pipeline.answers.every(({ reply }) => isError(reply)) && endsInFailure(pipeline.behind);
}

type Step = readonly [Request, Answer | undefined];

/** The lists of requests that must keep their order. */
function partsOf({ requests, answers, order }: SentPipeline): readonly (readonly Step[])[] {
  const steps = requests.map((request, at): Step => [request, answers[at]]);
  const keyOf = ([{ reads, writes }]: Step): string | undefined => reads[0] ?? Object.keys(writes)[0];
  return order === "connection"
    ? [steps]
    : [...new Set(steps.map(keyOf))].map((key) => steps.filter((step) => keyOf(step) === key));
}

function callsOf(
  steps: readonly Step[],
  { start, after }: Pick<HistoryCall, "start" | "after">,
  deliveries: ReadonlyMap<string, number>,
  world: World,
): HistoryCall[] {
  const calls: HistoryCall[] = [];
  const skewMs = Math.max(SKEW_MS, world.clocks.latestWallMs() - world.clocks.earliestWallMs());
  let failure: "none" | "refused" | "unknown" = "none";
  let last = after;
  for (const [request, answer] of steps) {
    const reply = answer?.reply;
    const deliveredUs = deliveries.get(request.message ?? "") ?? Infinity;
    const isUnknown = reply === undefined || (isError(reply) && reply.prefix === "UNKNOWN");
    const hasSucceeded = answer !== undefined && !isError(reply);
    const fault = faultOf(request, hasSucceeded ? [answer.reply].flat() : null, failure);
    if (fault !== null)
      world.report("reply", `${JSON.stringify(request.commands).slice(0, 200)} from ${start}: ${fault}`);
    if (!hasSucceeded && (!isUnknown || request.mustFail === true || failure === "refused")) {
      if (deliveredUs < Infinity) world.report("reply", `the refused message ${request.message} was delivered`);
      if (failure === "none" && isFailure(reply)) failure = "refused";
      continue;
    }
    if (isError(reply)) failure = "unknown";
    const values = [reply].flat() as (string | null)[];
    calls.push({
      start,
      end: Math.min(deliveredUs, hasSucceeded ? answer.atUs : Infinity),
      reads: new Map(hasSucceeded ? request.reads.map((key, at) => [key, values[at] ?? null]) : []),
      writes: new Map(Object.entries(request.writes)),
      after: last,
      ...(request.lifeMs === undefined ? {} : { expiry: start + (request.lifeMs - skewMs) * 1000 }),
    });
    // A full store can have refused a write without an answer, and still have run the commands behind it.
    const mayBeRefused = world.plan.capacityBytes !== undefined && Object.keys(request.writes).length > 0;
    if (answer !== undefined || !mayBeRefused) last = calls.at(-1);
  }
  return calls;
}

/** The writes of its round have been applied, also those behind it. Later commands are refused, as behind a failure (C29). */
function isLateRead(reply: RespValue | undefined): boolean {
  return isError(reply) && reply.message.includes("its place");
}

/** No command behind such an error may succeed (C29). A node that was replaced refuses with `-ERR`. */
function isFailure(reply: RespValue | undefined): boolean {
  if (!isError(reply) || isLateRead(reply)) return false;
  return ["BUSY", "NOQUORUM", "LOADING"].includes(reply.prefix) || reply.message.includes(REPLACED);
}

function faultOf(request: Request, reply: readonly RespValue[] | null, failure: string): string | null {
  if (reply === null) return null;
  if (request.mustFail === true || reply.some(isError)) return "it was not refused as a whole";
  if (failure !== "none") return "it has succeeded behind a failure";
  return request.objection?.(reply) ?? null;
}
