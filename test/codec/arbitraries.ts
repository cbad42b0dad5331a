/** Random valid messages and entries of a group of three. */
import * as fc from "fast-check";
import { rawKey } from "../../src/base/key.ts";
import { type ControlMessage, RELAY_CHANNELS, SPACES, VOTES } from "../../src/codec/control.ts";
import type { KeyState, AntiEntropyMessage } from "../../src/codec/anti-entropy.ts";
import { type CollectionMessage, HASH_RANGES, REFUSALS } from "../../src/codec/collection.ts";
import { type Ballot, isBallot, NO_BALLOT } from "../../src/paxos/ballot.ts";
import { type Entry, makeEntry } from "../../src/paxos/entry.ts";
import type { RequestId } from "../../src/paxos/request-list.ts";
import type { Message } from "../../src/paxos/message.ts";
import {
  type Condition,
  EXPIRY_RULES,
  FAIL_REASONS,
  type Operation,
  type Step,
  type WriteOutcome,
} from "../../src/values/operation.ts";

export const REPLICAS = 3;

const wide = fc.oneof(fc.nat(300), fc.maxSafeNat());
const position = wide.map((n) => Math.max(1, n));
const replica = fc.nat(REPLICAS - 1);
const hash = fc.maxSafeNat();
const bytes = fc.uint8Array({ maxLength: 60 });
const text = fc.string({ maxLength: 40 });
const latin1 = fc.array(fc.nat(255), { maxLength: 30 }).map((codes) => String.fromCharCode(...codes));
export const key = latin1.map((name) => rawKey(`u${name}`));
const requestId: fc.Arbitrary<RequestId> = fc.record({ replica, incarnation: wide, counter: wide });

function ballotFrom(least: number): fc.Arbitrary<Ballot> {
  const round = wide.map((n) => Math.min(Math.max(n, least), Number.MAX_SAFE_INTEGER - 1));
  return fc.record({ round, replica, incarnation: wide });
}
const ordinary = ballotFrom(1);
const anyBallot = fc.oneof(fc.constant(NO_BALLOT), ballotFrom(0));

/** A position from 1 to `at`. */
function upTo(at: number): fc.Arbitrary<number> {
  return fc.maxSafeNat().map((n) => 1 + (n % at));
}

export function entryAt(at: number): fc.Arbitrary<Entry> {
  return fc
    .record({
      tombstone: fc.boolean(),
      version: wide,
      expiryMs: wide,
      leader: replica,
      coveredFrom: upTo(at),
      value: bytes,
      requests: fc.array(
        fc.record({
          id: requestId,
          position: upTo(at),
          refusal: fc.constantFrom(null, "exists", "too-large", "not-finite"),
          result: fc.oneof(fc.constant(null), wide, fc.string({ maxLength: 8 }), fc.constant("large")),
          version: wide,
        }),
        { maxLength: 4 },
      ),
    })
    .map(({ requests, ...fields }) => {
      const value = fields.tombstone ? new Uint8Array(0) : fields.value;
      const newestFirst = requests.toSorted((a, b) => b.position - a.position);
      return makeEntry({ ...fields, position: at, value }, newestFirst);
    });
}

function optionalEntryAt(at: number): fc.Arbitrary<Entry | null> {
  return at < 1 ? fc.constant(null) : fc.option(entryAt(at));
}

const digest = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }).map((n) => n.toString(16).padStart(16, "0"));
const condition: fc.Arbitrary<Condition> = fc.oneof(
  fc.constantFrom({ kind: "none" }, { kind: "absent" }, { kind: "present" }),
  fc.record({ kind: fc.constant("version"), version: wide }),
  fc.record({ kind: fc.constantFrom("equal", "different"), value: bytes }),
  fc.record({ kind: fc.constantFrom("digest", "other-digest"), digest }),
);

const deadline = fc.maxSafeInteger().map((n) => n + 0);
const floatDelta = fc.oneof(
  fc.constantFrom("inf", "0x0p-16445"),
  fc
    .record({ minus: fc.boolean(), mantissa: fc.bigInt({ min: 1n, max: 2n ** 64n - 1n }), power: fc.nat(16_000) })
    .map(({ minus, mantissa, power }) => `${minus ? "-" : ""}0x${mantissa.toString(16)}p-${power + 1}`),
);
const integerDelta = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(String);
const expiry = fc.oneof(fc.constant(-1), wide);
const bound = fc.nat(64 * 2 ** 20);
const single = fc.oneof(
  fc.record({ kind: fc.constant("set"), value: bytes, expiryMs: expiry, condition, returnOld: fc.boolean() }),
  fc.record({ kind: fc.constant("add"), delta: integerDelta }),
  fc.record({ kind: fc.constant("append"), value: bytes, maxBytes: bound }),
  fc.record({ kind: fc.constantFrom("expire", "touch"), expiryMs: deadline }),
  fc.record({ kind: fc.constant("expire-if"), expiryMs: deadline, rule: fc.constantFrom(...EXPIRY_RULES) }),
  fc.record({ kind: fc.constant("remove"), condition, returnOld: fc.boolean() }),
  fc.record({ kind: fc.constant("set-range"), offset: bound, value: bytes, maxBytes: bound }),
  fc.record({ kind: fc.constant("add-float"), delta: floatDelta, maxBytes: bound }),
  fc.constantFrom({ kind: "delete" }, { kind: "persist" }),
);
const step: fc.Arbitrary<Step> = fc.oneof(single, fc.constant({ kind: "read" }));
const steps = fc.array(step, { maxLength: 5 });

export const operation: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 4, arbitrary: single },
  { weight: 1, arbitrary: fc.constant({ kind: "expire-due" }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("steps"), condition, steps, maxBytes: bound }) },
);

const result = fc.oneof(fc.constant(null), wide, text, bytes);
const notApplied = fc.constantFrom("NOQUORUM", "BUSY", "FAILED");
export const outcome: fc.Arbitrary<WriteOutcome> = fc.oneof(
  fc.record({ status: fc.constant("ok"), position, version: wide, result }),
  fc.record({ status: fc.constant("failed"), reason: fc.constantFrom(...FAIL_REASONS), version: wide, result }),
  fc.record({ status: fc.constant("not-applied"), code: notApplied, message: text }),
  fc.record({ status: fc.constant("unknown"), message: text }),
);

/** One generator for each type of message, so that a test can name the type that fails; from those of its contents. */
function byType<M extends { readonly type: string }>(
  contents: {
    readonly [T in M["type"]]: fc.Arbitrary<Omit<Extract<M, { readonly type: T }>, "type">>;
  },
): Readonly<Record<string, fc.Arbitrary<M>>> {
  const all = Object.entries<fc.Arbitrary<object>>(contents);
  return Object.fromEntries(all.map(([type, content]) => [type, content.map((fields) => ({ type, ...fields }) as M)]));
}

const granted = fc.record({ accepted: anyBallot, granted: fc.boolean() });

export const MESSAGES = byType<Message>({
  prepare: position.chain((at) =>
    fc.record({
      key,
      position: fc.constant(at),
      ballot: ordinary,
      baseBallot: anyBallot,
      base: optionalEntryAt(at - 1),
    }),
  ),
  promise: fc.tuple(position, granted).chain(([at, grant]) =>
    fc.record({
      key,
      position: fc.constant(at),
      ballot: ordinary,
      granted: fc.constant(grant.granted),
      promised: anyBallot,
      accepted: fc.constant(grant.accepted),
      entry: isBallot(grant.accepted) ? entryAt(at) : fc.constant(null),
      chosenPosition: wide,
    }),
  ),
  accept: position.chain((at) =>
    fc.record({
      key,
      position: fc.constant(at),
      ballot: ballotFrom(0),
      entry: entryAt(at),
      proposer: replica,
      baseBallot: anyBallot,
      base: optionalEntryAt(at - 1),
    }),
  ),
  accepted: fc.record({
    key,
    position,
    ballot: ballotFrom(0),
    entryHash: hash,
    granted: fc.boolean(),
    promised: anyBallot,
    accepted: anyBallot,
    chosenPosition: wide,
  }),
  behind: fc.record({
    key,
    position,
    ballot: anyBallot,
    phase: fc.constantFrom("prepare", "accept", "submit"),
    chosenPosition: wide,
    sequence: wide,
  }),
  learn: fc.record({ key, entry: position.chain(entryAt) }),
  chosen: fc.record({ key, position, ballot: ballotFrom(0) }),
  submit: position.chain((at) =>
    fc.record({
      key,
      position: fc.constant(at),
      entry: entryAt(at),
      baseBallot: anyBallot,
      base: optionalEntryAt(at - 1),
      incarnation: wide,
      targetIncarnation: wide,
      sequence: wide,
    }),
  ),
  "submit-refused": wide.chain((at) =>
    fc.record({
      key,
      position,
      sequence: wide,
      promised: anyBallot,
      chosenPosition: fc.constant(at),
      entry: optionalEntryAt(at),
    }),
  ),
  forward: fc.record({
    key,
    request: requestId,
    operation,
    since: wide,
    remainingTicks: wide,
    targetIncarnation: wide,
    sequence: wide,
  }),
  "forward-reply": fc.record({ key, request: requestId, outcome, position: wide, sequence: wide }),
  "state-query": fc.record({ key, query: wide, knownPosition: wide }),
  "state-reply": wide.chain((at) =>
    fc.record({
      key,
      query: wide,
      votes: fc.boolean(),
      chosenPosition: fc.constant(at),
      chosenBallot: anyBallot,
      leader: replica,
      accepted: anyBallot,
      proposer: replica,
      entry: optionalEntryAt(at),
    }),
  ),
  fetch: fc.record({ key, position, recover: fc.boolean() }),
});

export const anyMessage = fc.oneof(...Object.values(MESSAGES));

const heartbeatReply = { sentTick: wide, flushUs: wide, reaches: wide, mapVersion: wide };
const targets = fc.array(wide, { maxLength: 5 });

export const CONTROLS = byType<ControlMessage>({
  level: fc.record({ level: fc.nat() }),
  "positions-query": fc.record({ query: wide, keys: fc.array(key, { maxLength: 5 }), positions: targets }),
  "positions-reply": fc.record({ query: wide, doubted: targets }),
  window: fc.record({ bytes: wide }),
  reserve: fc.record({ disk: wide, memory: wide }),
  need: fc.record({ decidesWithoutReceiver: fc.boolean() }),
  heartbeat: fc.record({ sentTick: wide }),
  "load-heartbeat": fc.record({ sentTick: wide, hasClients: fc.boolean(), waitUs: wide }),
  "timed-reply": fc.record({ ...heartbeatReply, wallMs: wide }),
  standing: fc.record({ votes: fc.constantFrom(...VOTES), space: fc.constantFrom(...SPACES), isBehind: fc.boolean() }),
  "map-query": fc.record({}),
  map: fc.record({ bytes }),
  relay: fc.record({ channel: fc.constantFrom(...RELAY_CHANNELS), origin: wide, targets, bytes }),
  binding: fc.record({
    bound: fc.boolean(),
    first: fc.boolean(),
    remembersIncarnation: wide,
    remembersLoss: wide,
    remembersWatermark: wide,
    reason: text,
  }),
});

export const anyControl = fc.oneof(...Object.values(CONTROLS));

const keyState: fc.Arbitrary<KeyState> = fc
  .record({ key, top: position, chosenHash: hash, acceptedHash: hash, kind: fc.nat(2), votes: fc.boolean() })
  .map(({ kind, top, acceptedHash, ...rest }) => ({
    ...rest,
    top,
    chosenPosition: kind === 0 ? top : top - 1,
    acceptedHash: kind === 1 ? Math.max(1, acceptedHash) : 0,
  }));
const keys = fc.array(keyState, { maxLength: 8 });
const u64 = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
const bucketDigest = fc.oneof({ weight: 3, arbitrary: fc.constant(0n) }, { weight: 1, arbitrary: u64 });
const digests = fc
  .array(bucketDigest, { maxLength: 40 })
  .map((values) => new Uint8Array(BigUint64Array.from(values).buffer));
const bucket = fc.nat(65_535);

const names = keys.map((all) => all.map(({ key }) => key));

const rising = fc.uniqueArray(fc.nat(65_535), { minLength: 1, maxLength: 8 }).map((all) => all.sort((a, b) => a - b));

export const ANTI_ENTROPY_MESSAGES = byType<AntiEntropyMessage>({
  "digests-query": fc
    .record({ loss: wide, first: bucket, count: fc.nat() })
    .map((query) => ({ ...query, count: 1 + (query.count % (65_536 - query.first)) })),
  digests: fc.record({ loss: wide, first: fc.nat(65_000), digests, keys: wide, open: fc.boolean() }),
  "list-query": fc
    .record({ loss: wide, query: wide, first: bucket, end: fc.nat(), after: u64 })
    .map((query) => ({ ...query, end: query.first + 1 + (query.end % (65_536 - query.first)) })),
  list: fc.record({ loss: wide, query: wide, keys, open: fc.boolean(), busy: fc.boolean(), next: u64 }),
  "sums-query": fc.record({ loss: wide, query: wide, bits: fc.nat(13), buckets: rising }),
  sums: fc.record({ loss: wide, query: wide, open: fc.boolean(), busy: fc.boolean(), sums: digests }),
  "parts-query": fc.record({ loss: wide, query: wide, after: u64, bits: fc.nat(16), numbers: rising }),
  "page-query": fc.record({ loss: wide, stream: wide, isPoll: fc.boolean(), keys: wide, lacking: wide, sample: names }),
  page: fc.record({
    loss: wide,
    stream: wide,
    isPoll: fc.boolean(),
    rest: fc.constantFrom("some", "none", "declined"),
    progress: bucket,
    entries: keys.chain((all) => fc.tuple(...all.map(({ key, top }) => entryAt(top).map((entry) => ({ key, entry }))))),
    unsettled: names,
  }),
  "poll-query": keys.chain((all) =>
    fc.record({
      loss: wide,
      query: wide,
      keys: fc.constant(all.map(({ key }) => key)),
      positions: fc.constant(all.map(({ top }) => top)),
    }),
  ),
});

export const anyAntiEntropyMessage = fc.oneof(...Object.values(ANTI_ENTROPY_MESSAGES));

const range = fc.nat(HASH_RANGES - 1);
const u32 = fc.nat(0xffff_ffff);
const sums = fc.tuple(u32, u32, u32, u32);
const byDatabase = fc.array(wide, { minLength: 16, maxLength: 16 });
const flushState = fc.record({ attempts: wide, horizons: byDatabase });

export const COLLECTION_MESSAGES = byType<CollectionMessage>({
  hold: fc.record({ range, token: wide }),
  held: fc.record({ range, token: wide }),
  freeze: fc.record({ range, token: wide, attempt: wide, horizon: wide, cutoff: wide }),
  survey: fc.record({ range, token: wide, loss: wide, horizon: wide, highest: wide, sums, dead: wide }),
  "freeze-refused": fc.record({ range, token: wide, reason: fc.constantFrom(...REFUSALS) }),
  decided: fc.record({ range, attempt: wide, horizon: wide }),
  "horizons-query": fc.record({ loss: wide, registers: fc.array(range, { maxLength: 8 }) }),
  horizons: fc.record({
    loss: wide,
    open: fc.boolean(),
    horizons: fc.array(fc.tuple(range, wide), { maxLength: 8 }),
    frozen: fc.array(fc.tuple(range, wide), { maxLength: 4 }),
    registers: fc.array(fc.record({ range, state: fc.option(keyState) }), { maxLength: 4 }),
    flushes: fc.record({ state: flushState, frozen: byDatabase }),
  }),
  flushes: fc.record({ state: flushState, isAnswer: fc.boolean() }),
});
