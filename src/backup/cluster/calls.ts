/**
 * What backups and restores ask of a node, and what it answers. Each message is a line of JSON, followed by bytes. The
 * command line sends requests with REPLICA BACKUP, and a node sends them to its peers.
 */
import { z } from "zod";
import { DATABASES, isPageKey, isUserKey, type Key, rawKey } from "../../base/key.ts";
import { DIGEST_BUCKETS } from "../../storage/store.ts";
import { KINDS } from "../../values/content.ts";
import { RANKS } from "../../values/key-lists.ts";
import { FORMAT } from "../manifest.ts";
import { savedUsersShape } from "../saved-users.ts";

/** Most keys or pages of one request. */
export const MOST_NAMES = 256;
/** The longest time for which a backup holds writes (C28). */
export const PAUSE_MS = 1000;
/** The longest time for which one request keeps slots from moving (M15). */
export const HOLD_MS = 10_000;
/** What has become of a key of "set-all" or "write-all". After "again", the call "write" finds the reason for a structure. */
export const WRITTEN = ["again", "ok", "exists", "too-large"] as const;
export type Written = (typeof WRITTEN)[number];
/**
 * What the commit of "set-all" depends on, from the first attempt to the last: the stamps of the node's own copies, those of a
 * strong read, or the right of the job itself, which no write of a client changes (W2).
 */
export const GUARDS = ["past", "strong", "right"] as const;
export type Guard = (typeof GUARDS)[number];
/** Of the prefixes of a job, as JSON. The rights of all jobs share one value. */
export const MOST_SCOPE_BYTES = 256;
const NEWLINE = 0x0a;

const whole = z.int().min(0);
const bucket = whole.max(DIGEST_BUCKETS);
const cursor = z.string().refine((text) => /^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n);
const keyOf = (test: (key: Key) => boolean) =>
  z.custom<Key>((key) => typeof key === "string" && !/[\u0100-\uffff]/.test(key) && test(rawKey(key)));
const namesOf = (test: (key: Key) => boolean) =>
  z
    .array(keyOf(test))
    .max(MOST_NAMES)
    .refine((keys) => new Set(keys).size === keys.length);
const session = z.string().max(64);
/** Names one run of a restore or import. The command of 0.11.0 names none. */
export const jobId = z.string().regex(/^[\w-]{1,64}$/);
const scope = z.object({
  prefixes: z
    .array(z.string().regex(/^[^\u0100-\uffff]*$/))
    .readonly()
    .refine((all) => JSON.stringify(all).length <= MOST_SCOPE_BYTES),
  databases: z.array(whole.lt(DATABASES)).max(DATABASES).readonly(),
});
const jobsSeen = z.object({
  count: whole,
  /** The jobs that no longer write, with the time since they began. */
  ended: z.array(z.object({ number: whole, ageMs: z.number() })),
});
export type JobsSeen = z.infer<typeof jobsSeen>;

/**
 * Asks for the order of the disk. For the first page, `buckets` has a digit for each bucket:
 * 1 if it is wanted.
 */
const order = z.object({ session, buckets: z.string().max(DIGEST_BUCKETS) });

const buckets = z
  .object({
    call: z.literal("buckets"),
    /** The newest format that the caller knows. */
    format: whole,
    group: z.int(),
    first: bucket,
    end: bucket,
    /** Asks for the libraries of functions instead. */
    withLibraries: z.boolean().optional(),
    /** With the libraries. */
    withUsers: z.boolean().optional(),
    /** With the libraries: a cluster without a lineage gets none, and the answer has `jobs`. */
    isRestore: z.boolean().optional(),
    /** Asks for `flushes` instead. */
    withFlushes: z.boolean().optional(),
    /** Asks for `needsLogin` instead. */
    withLogin: z.boolean().optional(),
    /** Null asks for the digests. */
    page: z
      .object({ cursor, isCurrent: z.boolean(), isLarge: z.boolean().optional(), order: order.optional() })
      .nullable(),
  })
  .refine(({ first, end, page }) => first < end && [0, end - first].includes(page?.order?.buckets.length ?? 0));

export const requestShape = z.union([
  z.discriminatedUnion("call", [
    // Strong reads. The answer has an item for each of the first keys, with the stamp as its version.
    // The node may wait for its budget for `waitMs`.
    z.object({ call: z.literal("read"), keys: namesOf(isUserKey), waitMs: whole.optional() }),
    // The answer has the first of these pages, each with its length. A freed page is empty.
    z.object({ call: z.literal("pages"), keys: namesOf(isPageKey) }),
    // The answer has the next `keys` with this prefix, from a rank on, and the `next` rank (values/key-lists.ts).
    z.object({ call: z.literal("names"), prefix: keyOf(isUserKey), from: whole.lt(RANKS) }),
    // Deletes the keys that still have their stamps. A restore must hold them all.
    z.object({
      call: z.literal("delete"),
      job: jobId.optional(),
      keys: namesOf(isUserKey),
      stamps: z.array(whole).max(MOST_NAMES),
    }),
    // The rights of jobs (values/job-rights.ts).
    z.object({ call: z.literal("begin-job"), job: jobId, scope, seen: whole }),
    z.object({ call: z.literal("finish-job"), job: jobId }),
    // Like "write-all", for strings. An absent item deletes its key.
    z.object({ call: z.literal("set-all"), job: jobId, replaces: z.boolean(), guard: z.enum(GUARDS) }),
    // Round 0 begins a session. Each further round has the keys that may have changed since the round before, from `from` on.
    z.object({ call: z.literal("intents"), group: z.int(), session, round: whole, from: whole }),
    // The writes of all nodes wait for so long; 0 ends that.
    z.object({ call: z.literal("pause"), ms: whole.max(PAUSE_MS) }),
    z.object({ call: z.literal("end"), session }),
    // A whole backup has ended, which began so long ago.
    z.object({ call: z.literal("done"), ageMs: whole }),
    // No slots move for so long; 0 ends that.
    z.object({ call: z.literal("hold"), session, ms: whole.max(HOLD_MS), isPassedOn: z.boolean() }),
    // The bytes are items of different keys (codec/key-value.ts), each a structure of one part. The answer has an index of
    // WRITTEN for each.
    z.object({ call: z.literal("write-all"), job: jobId.optional(), replaces: z.boolean() }),
    // The bytes are a part of a structure (structure-parts.ts). Parts count from 0.
    z.object({
      call: z.literal("write"),
      job: jobId.optional(),
      session,
      part: whole,
      key: keyOf(isUserKey),
      kind: z.enum(KINDS).exclude(["string"]),
      expiryMs: whole,
      replaces: z.boolean(),
    }),
  ]),
  buckets,
]);
export type BackupRequest = z.infer<typeof requestShape>;
export type RequestOf<Call> = Extract<BackupRequest, { call: Call }>;

export type PageRequest = NonNullable<RequestOf<"buckets">["page"]>;

export const answerShape = z.object({
  /** Differs after each start of the member. */
  process: z.string().default(""),
  mapVersion: z.int().default(0),
  /** The newest format of backups that the member knows. */
  format: whole.default(1),
  /** The time of the cluster. */
  nowMs: z.number().default(0),
  /** Why that time is only an upper bound. */
  timeDoubt: z.string().optional(),
  /** Begins with an error code. */
  problem: z.string().optional(),
  isComplete: z.boolean().default(false),
  /** With digests: many values are only on a disk that rotates. */
  needsSeeks: z.boolean().default(false),
  /** With a page in the order of the disk: from 0 to 1. */
  progress: z.number().default(0),
  next: cursor.default("0"),
  count: z.int().default(0),
  damaged: z.int().default(0),
  keys: z.array(keyOf(isUserKey)).default([]),
  libraries: z.array(z.string()).optional(),
  users: savedUsersShape.optional(),
  /** With "hold": a range of slots has not come to rest yet. */
  isMoving: z.boolean().optional(),
  /** By database: all values up to this version are flushed (E7). */
  flushes: z.array(whole).default([]),
  /** Absent: the node has no port for clients. */
  needsLogin: z.boolean().optional(),
  lacksUsers: z.boolean().optional(),
  /** A restore keeps clients from all keys, or from some. */
  isRestoring: z.boolean().optional(),
  /** Changes when a restore begins or ends that. */
  holdVersion: whole.optional(),
  lineage: z.string().optional(),
  /** A node of 0.11.0 does not send them. */
  jobs: jobsSeen.optional(),
  /** lost: the session must begin again. exists: the key has a value, which stays. */
  status: z.enum(["ok", "lost", "exists"]).default("ok"),
});
export type BackupAnswer = z.infer<typeof answerShape> & { readonly bytes: Buffer };
/** An answer without the fields that have their defaults. */
export type ShortAnswer = z.input<typeof answerShape> & { readonly bytes?: Uint8Array };

const ABOUT = { call: "buckets", format: FORMAT, group: 0, first: 0, end: 1, page: null } as const;
/** Any node answers it at once, with `needsLogin` and the time. */
export const ABOUT_NODE: BackupRequest = { ...ABOUT, withLogin: true };
/** Any node answers it with the `lineage` and the `jobs`, and changes nothing. */
export const ABOUT_CLUSTER: BackupRequest = { ...ABOUT, withLibraries: true, isRestore: true };

/** Sends a request to a member of one group, and to others while that fails. */
export type AskGroup = (request: BackupRequest) => Promise<BackupAnswer>;

export function encodeCall(head: object, bytes: Uint8Array = new Uint8Array(0)): Buffer {
  return Buffer.concat([Buffer.from(`${JSON.stringify(head)}\n`), bytes]);
}

/** Null: the message does not have this shape. */
export function decodeCall<Head>(shape: z.ZodType<Head>, message: Uint8Array): (Head & { bytes: Buffer }) | null {
  const all = Buffer.from(message.buffer, message.byteOffset, message.length);
  const headBytes = all.indexOf(NEWLINE) + 1;
  try {
    return { ...shape.parse(JSON.parse(all.toString("utf8", 0, headBytes))), bytes: all.subarray(headBytes) };
  } catch {
    return null;
  }
}
