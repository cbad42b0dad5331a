/** `plogdb bench disk --verify`: writes until the power fails, then checks that all acknowledged data are there. */
import { randomInt } from "node:crypto";
import { existsSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { makeDirectory } from "../../../storage/make-directory.ts";
import { EXIT, type ExitCode } from "../../common/exit.ts";
import type { Output } from "../../common/output.ts";
import { exitNow, watchStopSignals } from "../../common/stop-signal.ts";
import { checkTarget, usage } from "../target.ts";
import { inspectBlocks, openBlockWriter } from "./block-file.ts";
import {
  isOnTestedDisk,
  isRemote,
  openFileLog,
  openStdoutLog,
  type ProgressLog,
  readLocalLog,
  stateOf,
} from "./progress-log.ts";
import { type FullSurvey, inspectRecords, openRecordWriter } from "./records.ts";
import { openRemoteLog, readRemoteLog } from "./remote-log.ts";
import { type DataKind, FAULT_KINDS, type Place, type Plan, type Writer, type WriterOptions } from "./rounds.ts";
import { judgeLog, Verdict } from "./verdict.ts";
import { bootId, otherPlace, placeOf, scopeOf } from "./circumstances.ts";

export interface VerifyOptions extends WriterOptions {
  readonly data?: DataKind;
  readonly seed: number;
  readonly state?: string;
  /** 0 or absent: until the process is stopped or killed. */
  readonly seconds?: number;
}

/** Null: the data are here, or this is the place where they were written. */
function wrongPlace({ place, found }: Plan, dir: string, present: FullSurvey | string): string | null {
  const areHere = typeof present !== "string" && present.store === (found?.store ?? present.store);
  return areHere ? null : otherPlace(place, dir);
}

export async function inspect(
  data: DataKind,
  place: Place,
  isStopped = (): boolean => false,
): Promise<FullSurvey | string> {
  return data === "blocks" ? inspectBlocks(place, isStopped) : inspectRecords(place);
}

export async function verifyWrite(options: VerifyOptions, output: Output): Promise<ExitCode> {
  const { dir, durability, seed, seconds = 0 } = options;
  checkTarget(dir, options.size, options);
  if (!existsSync(dir)) makeDirectory(dir);
  const state = stateOf(options);
  const data = options.data ?? (isRemote(state) ? "blocks" : "records");
  const isBeside = isOnTestedDisk(state, dir);
  if (durability === "device" && isBeside && state !== "-") {
    usage(
      `--state: ${state} is on the disk that is tested: flushing the log there would also flush the data; keep it on another machine`,
    );
  }
  // A file on another disk goes through the power cut too. One on the tested disk only has to survive a kill.
  const log = isRemote(state)
    ? await openRemoteLog(state)
    : state === "-"
      ? openStdoutLog()
      : openFileLog(state, { flushesEachLine: !isBeside });
  const writer = data === "blocks" ? openBlockWriter(options) : await openRecordWriter(options);
  const stop = watchStopSignals(exitNow);
  try {
    const { found, keys } = writer;
    const round = randomInt(1, 2 ** 32);
    const plan: Plan = {
      event: "plan",
      seed,
      keys,
      first: found.highest + 1,
      data,
      durability,
      round,
      found,
      place: placeOf(dir),
      ...(state === "-" ? {} : { ahead: writer.batch * writer.depth }),
      ...(isBeside ? { boot: bootId() } : {}),
    };
    await log.append(plan);
    if (state !== "-") {
      output.line(
        `writing ${data}; the log is ${state}. ${isBeside ? "Kill this process" : "Cut the power"}, then run --verify check`,
      );
      if (isBeside) output.line("To test a power cut, keep the log on another machine: see --state.");
    }
    await writeOn(writer, plan, log, (ms) => stop.isWanted() || (seconds > 0 && ms >= seconds * 1000));
  } finally {
    await writer.close();
    log.close();
  }
  return EXIT.ok;
}

/** Keeps batches in progress until `isOver`, or until one fails. */
async function writeOn(writer: Writer, plan: Plan, log: ProgressLog, isOver: (ms: number) => boolean): Promise<void> {
  const begun = performance.now();
  const ms = (): number => Math.round((performance.now() - begun) * 10) / 10;
  const errors: unknown[] = [];
  let next = plan.first;
  const caller = async (): Promise<void> => {
    try {
      while (errors.length === 0 && !isOver(ms())) {
        const first = next;
        next += writer.batch;
        await writer.write(plan, first, ms());
        // Batches complete in order, so this acknowledges all earlier ones too.
        if (errors.length === 0)
          await log.append({ event: "acknowledged", through: first + writer.batch - 1, ms: ms() });
        await setImmediate(); // lets signals arrive
      }
    } catch (error) {
      errors.push(error);
    }
  };
  await Promise.all(Array.from({ length: writer.depth }, caller));
  if (errors.length > 0) throw errors[0];
}

export async function verifyCheck(options: VerifyOptions, output: Output): Promise<ExitCode> {
  const state = stateOf(options);
  const all = await (isRemote(state) ? readRemoteLog(state) : readLocalLog(state));
  if (all.length === 0) usage(`${state} contains no plan: run --verify write first`);
  let code: ExitCode = EXIT.ok;
  for (const data of ["records", "blocks"] as const) {
    const rounds = all.filter(({ plan }) => (plan.data ?? "records") === data);
    const plan = rounds[0]?.plan;
    if (plan === undefined) continue;
    const present = await inspect(data, options);
    const doubt = wrongPlace(rounds.at(-1)?.plan ?? plan, options.dir, present);
    const verdict = doubt === null ? judgeLog(rounds, present) : new Verdict(data);
    verdict.doubt ??= doubt;
    verdict.scope = scopeOf(rounds.map((round) => round.plan.place));
    if (rounds.some(({ plan: { boot } }) => boot !== undefined && boot !== bootId())) {
      verdict.doubt ??=
        "the machine has restarted, and the log was on the tested disk, so both can have lost the same writes; keep the log on another machine";
    }
    output.event("verified", { ...verdict.fields(), data, first: plan.first });
    for (const { kind, what } of FAULT_KINDS.flatMap((one) => verdict.examples(one)))
      output.event("wrong", { what, kind });
    for (const line of verdict.lines()) output.line(line);
    if (verdict.exitCode > code) code = verdict.exitCode;
  }
  return code;
}
