// Clients keep the cursor of SCAN in a signed 64-bit number, or in a double. Method: the native engine, whose positions
// use all 64 bits.
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.js";
import { CLASS_LIVE } from "../../../src/codec/record.js";
import { type ScanSource, scanLiveKeys } from "../../../src/replica/key-scan.js";
import { longCursor, shortCursor } from "../../../src/server/commands/scan-cursor.js";
import { EXPIRY_AT, EXPIRY_FORMAT, HEADER_BYTES, HEADER_FORMAT_AT } from "../../../src/storage/store.js";
import { closed } from "../../storage/contract-tools.js";
import { openStore } from "../../storage/native-place.js";
import { Recorder } from "../../storage/recorder.js";
import { temporaryDirectory } from "../../support/temporary-directory.js";

it("stays below 2^63, has a short form below 2^53, and finds every key once", async () => {
  const folder = temporaryDirectory();
  const sink = new Recorder();
  const store = await openStore({ volumes: [folder], sizeBytes: 16 << 20, nodeId: "n1" }, sink);
  const at = (wallMs: number): ScanSource => ({ store, wallMs, keysInMemory: ({ until }) => ({ keys: [], until }) });
  try {
    const header = new Uint8Array(HEADER_BYTES);
    header[0] = CLASS_LIVE;
    const keys = Array.from({ length: 500 }, (_, i) => userKey(`key-${i}`));
    for (const key of keys) store.put(key, 1, 1, header, new Uint8Array(1));
    await sink.ended(store.submit());
    const found: string[] = [];
    let cursor = 0n;
    do {
      cursor = scanLiveKeys(at(0), cursor, 7, (key) => found.push(key));
      expect(cursor).toBeLessThan(2n ** 63n);
      expect(shortCursor(cursor)).toBeLessThan(2n ** 53n);
      expect([longCursor(shortCursor(cursor)), longCursor(cursor)]).toEqual([cursor, cursor]);
    } while (cursor !== 0n);
    expect(found.sort()).toEqual([...keys].sort());
    const view = new DataView(header.buffer);
    header[HEADER_FORMAT_AT] = EXPIRY_FORMAT;
    view.setUint32(EXPIRY_AT, 50, true);
    for (const key of keys.slice(0, 200)) store.put(key, 2, 2, header, new Uint8Array(1));
    await sink.ended(store.submit());
    const countAt = (wallMs: number): number => {
      let count = 0;
      scanLiveKeys(at(wallMs), 0n, 1000, () => count++);
      return count;
    };
    expect([countAt(49_999), countAt(50_000)]).toEqual([500, 300]);
    expect(scanLiveKeys(at(0), 2n ** 64n - 1n, 7, () => found.push("none"))).toBe(0n);
  } finally {
    await closed(store);
  }
});
