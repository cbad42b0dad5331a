// Goal: a value that cannot be read counts as damage only if the store still has the key.
import { expect, it, vi } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { encodeHeader, RECORD_HEADER_BYTES } from "../../../src/codec/record.ts";
import { NO_BALLOT } from "../../../src/paxos/ballot.ts";
import type { Context } from "../../../src/paxos/context.ts";
import { GENESIS, makeEntry } from "../../../src/paxos/entry.ts";
import { Space } from "../../../src/paxos/space/space.ts";
import { Loader } from "../../../src/replica/loop/loader.ts";
import { resultAt } from "../../../src/storage/loaded-key.ts";
import type { Store } from "../../../src/storage/store.ts";

const RIGHTS = { learner: true, votesFrom: 0, loss: 0, promised: NO_BALLOT, accepted: NO_BALLOT, proposer: 0 };

it.each([
  ["is deleted during the read", 0],
  ["stays", 1],
] as const)("a key that %s has %d damaged records", (_, left) => {
  const fields = { position: 1, tombstone: false, version: 1, expiryMs: 0, leader: 0, coveredFrom: 1 };
  const entry = makeEntry({ ...fields, value: Buffer.from("v") }, []);
  const header = new Uint8Array(RECORD_HEADER_BYTES);
  encodeHeader(
    { ...RIGHTS, position: 1, floor: 1, entry, chosen: true, baseHash: 0, live: true, expiryMs: 0 },
    header,
    false,
  );
  let slots: 0 | 1 = 1;
  const store: Pick<Store, "load" | "read"> = {
    load: (_keys, results) => {
      resultAt(results, 0).slots = slots;
      Object.assign(resultAt(results, 0).slot[0], { position: 1, header, value: null });
    },
    read: () => (slots = left),
  };
  const context = { replicas: 3, loss: 0, lossAll: 0, lossOpen: true, restedLsn: 0, space: new Space() } as Context;
  const [onInstance, onDamaged] = [vi.fn(), vi.fn()];
  const loader = new Loader({ context, store, absentAs: () => GENESIS, onInstance, onDamaged });
  loader.load([userKey("k")], (key, records) => loader.open(key, records, [{ type: "tick" }]));
  loader.onRead(1, "ok", null);
  expect([onInstance.mock.calls.length, onDamaged.mock.calls.length]).toEqual([1, left]);
});
