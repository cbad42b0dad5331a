// Goal: the store of a node takes no vote back (D40), and the engine and the store in memory judge alike. Method: random
// pairs of records of one key, in both formats of the header, against the simulator's own rule.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { encodeHeader, headOf, RECORD_HEADER_BYTES } from "../../src/codec/record.ts";
import { type Ballot, compareBallots, isBallot, NO_BALLOT } from "../../src/paxos/ballot.ts";
import { GENESIS } from "../../src/paxos/entry.ts";
import type { Medium } from "../../src/sim/medium.ts";
import { VirtualTime } from "../../src/sim/virtual-time.ts";
import { loadKey, newestRecord } from "../../src/storage/loaded-key.ts";
import { MEDIA } from "../verification/swarm/engine-medium.ts";
import { isAtLeast, type Standing, standingOf } from "../verification/swarm/standing.ts";

interface Stored {
  readonly position: number;
  readonly floor: number;
  readonly header: Uint8Array;
}

const KEY = userKey("k");
const ballots: fc.Arbitrary<Ballot> = fc.oneof(
  fc.constant(NO_BALLOT),
  fc.record({
    round: fc.constantFrom(0, 1, 2 ** 33, 2 ** 45),
    replica: fc.nat(1),
    incarnation: fc.constantFrom(1, 2 ** 40),
  }),
);
const records: fc.Arbitrary<Stored> = fc
  .record({
    position: fc.constantFrom(4, 5, 5, 5),
    chosen: fc.boolean(),
    both: fc.tuple(ballots, ballots),
    hash: fc.constantFrom(7, 7, 2 ** 50),
    baseHash: fc.constantFrom(7, 7, 7, 9),
    learner: fc.constantFrom(false, false, false, true),
    loss: fc.constantFrom(1, 1, 1, 2),
    withExpiry: fc.boolean(),
  })
  .map(({ both, hash, withExpiry, ...drawn }) => {
    const { position, chosen } = drawn;
    const [accepted = NO_BALLOT, promised = NO_BALLOT] = both.toSorted(compareBallots);
    const entry = chosen || isBallot(accepted) ? { ...GENESIS, position, hash } : null;
    const floor = chosen ? position : position - 1;
    const header = new Uint8Array(RECORD_HEADER_BYTES);
    const others = { proposer: 0, votesFrom: 0, live: true, expiryMs: 0 };
    encodeHeader({ ...drawn, ...others, floor, accepted, promised, entry }, header, withExpiry);
    return { position, floor, header };
  });

/** Writes each record in a batch of its own. Returns the status of the last, and the highest record afterwards. */
function write(medium: Medium, all: readonly Stored[]): { status: string; top: Stored } {
  const time = new VirtualTime();
  const after = (us: number, run: () => void): void => void time.after(us, run);
  const ignore = (): void => undefined;
  const calls = { nowUs: () => time.nowUs, after, schedule: (run: () => void) => after(1, run), onPowerLost: ignore };
  const disk = medium.newDisk({ seed: 1, replica: 0, starts: 0, capacityBytes: undefined });
  let status = "none";
  const store = medium.openStore(
    disk,
    { replica: 0, nodeId: "n1", cacheBytes: 0, ...calls },
    { onDurable: (_token, ended) => (status = ended), onRead: ignore, onFailed: ignore, onDamaged: ignore },
  );
  if (store === null) throw new Error("the store does not open");
  for (const { position, floor, header } of all) {
    store.put(KEY, position, floor, header, new Uint8Array(0));
    store.submit();
    time.runUntil(time.nowUs + 1000);
  }
  const top = newestRecord(loadKey(store, KEY));
  store.crash(0);
  disk.discard();
  return { status, top };
}

function standing({ position, header }: Stored): Standing & { readonly learner: boolean } {
  const head = headOf(header, 3);
  if (head === null) throw new Error("the header is out of range");
  return { ...standingOf(position, head), learner: head.learner };
}

it("keeps what a voter has recorded, whatever is put next, in both stores alike", async () => {
  const statuses = new Set<string>();
  const judge = (first: Stored, second: Stored): void => {
    const { status, top } = write(MEDIA.native, [first, second]);
    const held = standing(first);
    statuses.add(status);
    expect(write(MEDIA.memory, [first, second]).status).toBe(status);
    if (status !== "ok") expect(top.header).toEqual(first.header);
    if (held.learner || held.loss < standing(second).loss) expect(status).toBe("ok");
    else expect(isAtLeast(standing(top), held)).toBe(true);
  };
  await fc.assert(fc.property(records, records, judge), { numRuns: 300 });
  expect([...statuses].sort()).toEqual(["failed", "ok"]);
});
