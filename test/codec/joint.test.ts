/** Joint commits, their messages and their verdicts come back as they were written, and no other bytes make a decoder throw. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { joinPieces } from "../../src/base/cursor.ts";
import { nodeKey } from "../../src/base/key.ts";
import { FrameWriter, readFrame } from "../../src/codec/frame.ts";
import {
  type Commit,
  type CommitFields,
  decodeCommit,
  type JointMessage,
  makeCommit,
  type Part,
  withAnswer,
} from "../../src/codec/joint.ts";
import { decodeVerdicts, encodeVerdicts } from "../../src/codec/verdicts.ts";
import { isAbsent } from "../../src/paxos/entry.ts";
import { compacted } from "../../src/replica/joint/verdict-runs.ts";
import { IGNORED } from "../verification/ignored-frames.ts";
import { entryAt, key, REPLICAS } from "./arbitraries.ts";

const wide = fc.oneof(fc.nat(300), fc.maxSafeNat());
const members = fc.nat(2 ** REPLICAS - 1);
const plain = { noNullPrototype: true };
const byReplica = <T>(one: fc.Arbitrary<T>) => fc.array(one, { minLength: REPLICAS, maxLength: REPLICAS });
const id = fc.record(
  { coordinator: fc.nat(REPLICAS - 1), incarnation: wide, sequence: wide.map((n) => n || 1) },
  plain,
);
const part: fc.Arbitrary<Part> = wide
  .map((next) => next || 1)
  .chain((next) => {
    const entry = fc.option(entryAt(next).filter((one) => !isAbsent(one)));
    return fc.record({ key, position: fc.constant(next - 1), entry }, plain);
  });
const parts = fc.array(part, { maxLength: 4 });
const intents = fc.option(fc.uint8Array());
const verdict = fc.constantFrom("abort", "commit", "intents", "sure");
const commit = fc
  .record({
    id,
    members,
    losses: byReplica(wide),
    sinceMs: wide,
    expiryMs: wide,
    isBlind: fc.boolean(),
    parts,
    intents,
  })
  .map(makeCommit);
const commitWithAnswer = fc
  .tuple(commit, fc.record({ transaction: fc.string(), bytes: fc.uint8Array() }, plain))
  .map((both) => withAnswer(...both));

const typed = <Type extends string>(type: Type) => fc.constant(type);
const MESSAGES: Record<JointMessage["type"], fc.Arbitrary<JointMessage>> = {
  hold: fc.record({ type: typed("hold"), commit: fc.oneof(commit, commitWithAnswer) }),
  vote: fc.record({ type: typed("vote"), id, vote: fc.constantFrom("held", "older", "changed", "unfit") }),
  verdict: fc.record({ type: typed("verdict"), id, verdict }),
  inquiry: fc.record({ type: typed("inquiry"), id, loss: wide }),
  testimony: fc.record({
    type: typed("testimony"),
    id,
    testimony: fc.constantFrom("held", "not-held", "lost", "at-work"),
  }),
  settled: fc.record({
    type: typed("settled"),
    reports: byReplica(byReplica(fc.record({ incarnation: wide, sequence: wide }))),
    asks: fc.boolean(),
  }),
  waiting: fc.record({ type: typed("waiting"), sinceMs: wide, keys: fc.array(key) }),
};
const messages = fc.array(fc.oneof(...Object.values(MESSAGES)), { minLength: 1, maxLength: 4 });
const place = fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 2 ** 48 }));
const runs = fc
  .array(fc.record({ incarnation: fc.oneof(fc.nat(2), wide), first: place, length: place, verdict }))
  .map((all) => all.map(({ length, ...run }) => ({ ...run, last: run.first + length - 1 })))
  .map((all) => compacted(all, () => false));

/** Valid bytes with a few changed, or random ones behind the first `kept`. */
function damaged(valid: fc.Arbitrary<Uint8Array>, kept: number): fc.Arbitrary<Uint8Array> {
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 4 });
  return fc.oneof(
    fc.tuple(valid, changes).map(([bytes, list]) => {
      const copy = bytes.slice();
      for (const [at, byte] of list) copy[at % copy.length] = byte;
      return copy;
    }),
    fc
      .tuple(valid, fc.uint8Array({ maxLength: 80 }))
      .map(([bytes, rest]) => Uint8Array.of(...bytes.subarray(0, kept), ...rest)),
  );
}

const writer = new FrameWriter();

function frameOf(all: readonly JointMessage[], watermark = 7): Uint8Array {
  writer.beginJoint(watermark);
  for (const message of all) writer.addJoint(message);
  return joinPieces(writer.finishJoint()).slice();
}

function receive(payload: Uint8Array): { watermark: number; joint: JointMessage[]; bad: string[] } {
  const received = { watermark: -1, joint: [] as JointMessage[], bad: [] as string[] };
  readFrame(payload, REPLICAS, {
    ...IGNORED,
    onWatermark: (watermark) => (received.watermark = watermark),
    onJoint: (message) => received.joint.push(message),
    onBad: (reason) => received.bad.push(reason),
  });
  return received;
}

/** What a replica relies on without a check of its own. */
function expectUsable({ id, members, losses, sinceMs, expiryMs, parts }: Commit): void {
  const numbers = [...Object.values(id), ...losses, sinceMs, expiryMs, ...parts.map(({ position }) => position)];
  expect(numbers.filter((number) => !Number.isSafeInteger(number) || number < 0)).toEqual([]);
  expect(id.coordinator).toBeLessThan(losses.length);
  expect(id.sequence).toBeGreaterThan(0);
  expect(members).toBeLessThan(2 ** losses.length);
  expect(parts.filter(({ position, entry }) => entry !== null && entry.position !== position + 1)).toEqual([]);
}

describe("a commit", () => {
  it("is read as it was made", async () => {
    await fc.assert(
      fc.property(commit, (one) => {
        expect(decodeCommit(one.bytes)).toEqual(one);
      }),
    );
  });

  it("is usable or refused, whatever its bytes are", async () => {
    const bytes = commit.map((one) => one.bytes);
    await fc.assert(
      fc.property(damaged(bytes, 1), (given) => {
        const found = decodeCommit(given);
        if (found !== null) expectUsable(found);
      }),
      { numRuns: 500 },
    );
  });
});

const [sample] = (await fc.sample(
  commit.filter((one) => (one.parts[0]?.entry ?? null) !== null),
  { numRuns: 1, seed: 1 },
)) as [Commit];

describe("a frame of joint commits", () => {
  it.each(Object.entries(MESSAGES))("carries %s unchanged", async (_, arbitrary) => {
    await fc.assert(
      fc.property(arbitrary, fc.maxSafeNat(), (message, watermark) => {
        expect(receive(frameOf([message], watermark))).toEqual({ watermark, joint: [message], bad: [] });
      }),
    );
  });

  it("carries several messages in order, whose bytes outlive it", async () => {
    await fc.assert(
      fc.property(messages, (all) => {
        const payload = frameOf(all);
        const received = receive(payload);
        payload.fill(0xff);
        expect(received).toEqual({ watermark: 7, joint: all, bad: [] });
      }),
    );
  });

  it("yields only whole messages when it is cut", async () => {
    await fc.assert(
      fc.property(messages, fc.nat(), (all, cut) => {
        const payload = frameOf(all);
        const length = cut % payload.length;
        const { joint, bad } = receive(payload.subarray(0, length));
        expect(joint).toEqual(all.slice(0, joint.length));
        expect(bad).toHaveLength(frameOf(joint).length === length ? 0 : 1);
      }),
    );
  });

  it("yields only messages that fit the group, whatever its bytes are", async () => {
    const frames = messages.map((all) => frameOf(all));
    await fc.assert(
      fc.property(damaged(frames, frameOf([]).length), (payload) => {
        const { joint, bad } = receive(payload);
        expect(bad.length).toBeLessThanOrEqual(1);
        for (const message of joint) {
          if (message.type === "hold") expectUsable(message.commit);
          if (message.type === "hold") expect(message.commit.losses).toHaveLength(REPLICAS);
          else if (message.type === "settled") expect(message.reports.map(({ length }) => length)).toEqual([3, 3, 3]);
          else if (message.type !== "waiting") expect(message.id.coordinator).toBeLessThan(REPLICAS);
        }
      }),
      { numRuns: 500 },
    );
  });

  const [first] = sample.parts as [Part];

  it.each<[string, Partial<CommitFields>]>([
    ["a coordinator outside the group", { id: { ...sample.id, coordinator: REPLICAS } }],
    ["the number 0", { id: { ...sample.id, sequence: 0 } }],
    ["a member outside the group", { members: 2 ** REPLICAS }],
    ["the losses of a larger group", { losses: [0, 0, 0, 0, 0] }],
    ["an entry that is not above its base", { parts: [{ ...first, position: first.position + 1 }] }],
    ["a record of the node itself", { parts: [{ ...first, key: nodeKey("identity") }] }],
  ])("is malformed if a commit has %s", (_, fields) => {
    const payload = frameOf([{ type: "hold", commit: makeCommit({ ...sample, ...fields }) }]);
    expect(receive(payload)).toMatchObject({ joint: [], bad: ["malformed message of a joint commit"] });
  });
});

describe("verdicts", () => {
  it("are read as they were written, but not if they were cut or extended", async () => {
    await fc.assert(
      fc.property(runs, fc.nat(), (all, cut) => {
        const bytes = encodeVerdicts(all);
        expect(decodeVerdicts(bytes)).toEqual(all);
        expect(decodeVerdicts(bytes.subarray(0, cut % bytes.length))).toBe(null);
        expect(decodeVerdicts(Uint8Array.of(...bytes, 0))).toBe(null);
      }),
    );
  });

  it("can be written again or are refused, whatever their bytes are", async () => {
    const valid = runs.map((all) => encodeVerdicts(all));
    await fc.assert(
      fc.property(damaged(valid, 1), (bytes) => {
        const found = decodeVerdicts(bytes);
        const again = compacted(found ?? [], () => false);
        expect(decodeVerdicts(encodeVerdicts(again))).toEqual(again);
      }),
      { numRuns: 500 },
    );
  });
});

it("reads a register as 0.10.0 has stored it", () => {
  expect(decodeVerdicts(Uint8Array.of(1, 2, 3, 7, 9, 3, 3, 8, 8, 1))).toEqual([
    { incarnation: 3, first: 7, last: 9, verdict: "sure" },
    { incarnation: 3, first: 8, last: 8, verdict: "commit" },
  ]);
});
