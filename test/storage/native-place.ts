/** Native stores for tests, opened with a promise, each on a volume in its own directory. */
import { closeSync, fsyncSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { NativeStore } from "../../src/storage/native/native-store.ts";
import { type NativeStoreOptions, openNativeStore } from "../../src/storage/native/open-native.ts";
import type { StoreSink } from "../../src/storage/store.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import type { Place } from "./contract-tools.ts";

export function openStore(options: NativeStoreOptions, sink: StoreSink): Promise<NativeStore> {
  return new Promise((resolve, reject) => {
    openNativeStore(options, sink, (error, store) => {
      if (store !== null) resolve(store);
      else reject(error ?? new Error("neither a store nor an error"));
    });
  });
}

/** Flips one byte in the middle of each copy of `wanted` in the file. Returns their number. */
export function breakBytes(file: string, wanted: Uint8Array): number {
  const content = readFileSync(file);
  // A large value has block headers between its parts, so search only for its start.
  const piece = Buffer.from(wanted.subarray(0, 64));
  const fd = openSync(file, "r+");
  let found = 0;
  for (let at = content.indexOf(piece); at >= 0; at = content.indexOf(piece, at + 1)) {
    const byte = content[at + 32] ?? 0;
    writeSync(fd, new Uint8Array([byte ^ 1]), 0, 1, at + 32);
    found++;
  }
  fsyncSync(fd);
  closeSync(fd);
  return found;
}

export function nativePlace(bytes: number): Place {
  const directory = temporaryDirectory();
  const base: NativeStoreOptions = { volumes: [directory], sizeBytes: bytes, nodeId: "n1" };
  return {
    open: (options, sink) => openStore({ ...base, ...options }, sink),
    corrupt: (_key, _position, value) => {
      if (breakBytes(join(directory, "volume.plog"), value) === 0) throw new Error("the value is not on the disk");
    },
  };
}
