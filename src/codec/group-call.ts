/** A joint commit that a node asks of a member of another group, and the answers (G1 to G5). */
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import type { Key } from "../base/key.ts";
import { copyOfBytes } from "../base/small-bytes.ts";
import type {
  JointAnswer,
  JointBranch,
  JointOutcome,
  JointRecord,
  SeenValue,
  ShareEnd,
} from "../values/joint-request.ts";
import { readNext, type Transaction, writeNext, type Writer } from "../values/transaction-fields.ts";
import { readDataKey, readOwnBytes } from "./fields.ts";
import {
  blob,
  choice,
  dataKey,
  flag,
  type Format,
  list,
  optional,
  readMessage,
  record,
  text,
  varint,
} from "./format.ts";
import { change, transaction, writer } from "./transactional.ts";

export interface FinishedIds {
  readonly key: Key;
  readonly ids: readonly string[];
}

/** `number` names a commit among all that its origin ever sends. The other fields are those of JointRequest and JointOutcome. */
export type GroupCall =
  | {
      readonly type: "joint";
      readonly number: number;
      readonly branches: readonly JointBranch[];
      readonly writer: Writer;
      readonly record: JointRecord | null;
      readonly shareOf: Transaction | null;
      readonly mayWait: boolean;
      readonly finished: readonly FinishedIds[];
      /** The time until its deadline. */
      readonly leftMs: number;
    }
  | {
      readonly type: "joint-outcome";
      readonly number: number;
      readonly status: JointOutcome["status"];
      readonly stamps: readonly number[];
      readonly positions: readonly number[];
      readonly seen: readonly SeenValue[];
      readonly keys: readonly Key[];
    }
  | { readonly type: "end-share"; readonly number: number; readonly isCommitted: boolean }
  | { readonly type: "share-ended"; readonly number: number; readonly end: ShareEnd }
  /** From level 19 on. A member that has kept the answer of this decision sends it as "joint-outcome" (G8). */
  | { readonly type: "recall-answer"; readonly number: number; readonly transaction: string };

/** A commit has many, so this format is written by hand. */
const branch: Format<JointBranch> = {
  write: (out, { key, base, next, needsOnlyAbsence = false, isBlind = false, seenBytes = 0 }) => {
    out.latin1(key);
    out.varint(base.stamp);
    writeNext(out, next);
    flag.write(out, needsOnlyAbsence);
    flag.write(out, isBlind);
    out.varint(seenBytes);
  },
  read: (reader) => ({
    key: readDataKey(reader),
    base: { stamp: reader.varint() },
    next: readNext(reader, readOwnBytes),
    needsOnlyAbsence: flag.read(reader),
    isBlind: flag.read(reader),
    seenBytes: reader.varint(),
  }),
};

const seenValue: Format<SeenValue> = {
  write: (out, { key, content }) => {
    out.latin1(key);
    change.write(out, content);
  },
  read: (reader) => ({ key: readDataKey(reader), content: change.read(reader) }),
};

/** The bodies of these messages in CALL_MESSAGE. */
export const GROUP_CALLS = {
  joint: record({
    number: varint,
    branches: list(branch),
    writer,
    record: optional(record<JointRecord>({ transaction, keys: blob })),
    shareOf: optional(transaction),
    mayWait: flag,
    finished: list(record<FinishedIds>({ key: dataKey, ids: list(text) })),
    leftMs: varint,
  }),
  "joint-outcome": record({
    number: varint,
    status: choice<JointOutcome["status"]>(["ok", "lost", "declined", "unknown"]),
    stamps: list(varint),
    positions: list(varint),
    seen: list(seenValue),
    keys: list(dataKey),
  }),
  "end-share": record({ number: varint, isCommitted: flag }),
  "share-ended": record({ number: varint, end: choice<ShareEnd>(["commit", "abort", "intents", "unknown"]) }),
  "recall-answer": record({ number: varint, transaction: text }),
} as const;

const ANSWER = record<JointAnswer>({ stamps: list(varint), positions: list(varint), seen: list(seenValue) });
const scratch = new ByteWriter(4096);

export function packAnswer(answer: JointAnswer): Uint8Array {
  scratch.reset();
  ANSWER.write(scratch, answer);
  return copyOfBytes(scratch.view());
}

export function unpackAnswer(bytes: Uint8Array): JointAnswer | null {
  return readMessage(ANSWER, new ByteReader(bytes));
}

export function isGroupCall(message: { readonly type: string }): message is GroupCall {
  return message.type in GROUP_CALLS;
}
