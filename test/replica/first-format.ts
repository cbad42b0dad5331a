// Records as version 0.1.0 stored them: their headers have format 1, which names no expiry time.
import { onTestFinished } from "vitest";
import { isUserKey, type Key } from "../../src/base/key.ts";
import { CLASS_LIVE, encodeHeader, headOf, RECORD_HEADER_BYTES } from "../../src/codec/record.ts";
import type { Entry } from "../../src/paxos/entry.ts";
import { ExpiryUpgrade } from "../../src/replica/expiry/upgrade.ts";
import { MemoryStore } from "../../src/sim/store/memory-store.ts";
import { NativeStore } from "../../src/storage/native/native-store.ts";
import type { Store } from "../../src/storage/store.ts";
import { NO_FIELDS } from "../../src/values/transaction-fields.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { replaced } from "../verification/swarm/mutants/replaced.ts";

function inFirstFormat(key: Key, position: number, header: Uint8Array): Uint8Array {
  const head = isUserKey(key) ? headOf(header, 3) : null;
  if (head === null) return header;
  // A header takes no more than this from its entry.
  const known = { position, leader: head.leader, hash: head.entryHash, kind: "string", transactions: NO_FIELDS };
  const entry = head.hasEntry ? (known as Entry) : null;
  const first = new Uint8Array(RECORD_HEADER_BYTES);
  const write = { ...head, position, floor: position, entry, live: header[0] === CLASS_LIVE, expiryMs: 0 };
  encodeHeader(write, first, false);
  return first;
}

/** From now on, stores get such records, and no node replaces them. The result kills all nodes, and ends that. */
export function writeFirstFormat(): (cluster: SimulatedCluster) => void {
  const stores: Store[] = [MemoryStore.prototype, NativeStore.prototype];
  const putBacks = stores.flatMap((store) => [
    replaced(
      store,
      "put",
      (original) =>
        function (this: Store, key, position, floor, header, ...rest) {
          original.call(this, key, position, floor, inFirstFormat(key, position, header), ...rest);
        },
    ),
    replaced(
      store,
      "updateHeader",
      (original) =>
        function (this: Store, key, position, floor, header) {
          original.call(this, key, position, floor, inFirstFormat(key, position, header));
        },
    ),
  ]);
  putBacks.push(replaced(ExpiryUpgrade.prototype, "beat", () => () => undefined));
  const end = (): void => {
    for (const putBack of putBacks.splice(0)) putBack();
  };
  onTestFinished(end);
  return (cluster) => {
    for (const replica of [0, 1, 2]) cluster.kill(replica);
    end();
  };
}
