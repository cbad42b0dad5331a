/** The requests on logs: how a node answers them, and how a follower makes them. */
import { PlogError, PROBLEM_CODES } from "../../base/plog-error.ts";
import type { CallFailure } from "../../executor/call.ts";
import type { DeliveryParts } from "../../executor/logs/delivery.ts";
import { type Done, type LogCalls, ok } from "../../executor/logs/log-calls.ts";
import { WrongKind } from "../../values/errors.ts";
import type { Answers, Ask, Requests } from "../calls/backend.ts";
import { checkLength, checkMayTrim, MAX_SNAPSHOT_BYTES } from "../calls/logs/arguments.ts";
import { resultOf } from "./host.ts";

type LogRequests = Pick<Requests, "logs.append" | "logs.trim" | "logs.read" | "logs.checkpoint" | "logs.snapshot">;

export function logAnswers(
  calls: LogCalls,
  { maxValueBytes, level }: Record<"maxValueBytes" | "level", () => number>,
): Answers<LogRequests> {
  return {
    "logs.append": (key, append) => {
      checkLength("entry", append.entry.length, maxValueBytes());
      if (append.maxLength !== undefined) checkMayTrim(level());
      return resultOf("write", (done) => calls.append(key, append, done));
    },
    "logs.trim": (key, options) => {
      checkMayTrim(level());
      return resultOf("write", (done) => calls.trim(key, options, done));
    },
    "logs.read": (key, from, count) => resultOf("read", (done) => calls.read(key, from, count, done)),
    "logs.checkpoint": (key, snapshot, keep) => {
      checkLength("snapshot", snapshot.bytes.length, MAX_SNAPSHOT_BYTES);
      return resultOf("write", (done) => calls.checkpoint(key, snapshot, keep, done));
    },
    "logs.snapshot": (key) => resultOf("read", (done) => calls.loadSnapshot(key, done)),
  };
}

export function followerCalls(ask: Ask): DeliveryParts["calls"] {
  const pass = <Result>(answer: Promise<Result>, done: Done<Result>): void =>
    void answer.then(
      (result) => done(ok(result)),
      (error: unknown) => done(failureOf(error)),
    );
  return {
    read: (key, from, count, done) => pass(ask("logs.read", key, from, count), done),
    checkpoint: (key, snapshot, keep, done) => pass(ask("logs.checkpoint", key, snapshot, keep), done),
    loadSnapshot: (key, done) => pass(ask("logs.snapshot", key), done),
  };
}

/** A follower tells the refusals of the cluster from other errors. */
function failureOf(error: unknown): CallFailure {
  if (!(error instanceof PlogError)) return { status: "thrown", error };
  const { message } = error;
  if (error.code === "UNKNOWN") return { status: "unknown", message };
  const code = PROBLEM_CODES.find((one) => one === error.code);
  if (code !== undefined) return { status: "not-applied", code, message };
  return { status: "thrown", error: error.code === "WRONG_TYPE" ? new WrongKind() : error };
}
