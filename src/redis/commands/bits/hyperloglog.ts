/** PFADD, PFCOUNT and PFMERGE. PFCOUNT only reads: storing its result, as Redis does, would cost more than counting. */
import type { Key } from "../../../base/key.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { allKeys, entries, keysAt, oneKey } from "../../plans/command-entry.ts";
import * as is from "../../plans/traits.ts";
import { command, refuse, run } from "../../plans/words.ts";
import { addedToDense, estimateOfDense, isDense, Sketch } from "./sketch.ts";

function unionOf(keyspace: Keyspace, keys: readonly Key[]): Sketch {
  const sketch = new Sketch();
  for (const key of new Set(keys)) {
    const bytes = keyspace.string(key);
    const outcome = bytes === null ? "ok" : sketch.merge(bytes);
    if (outcome === "no-sketch") refuse("WRONGTYPE Key is not a valid HyperLogLog string value.");
    if (outcome === "damaged") refuse("INVALIDOBJ Corrupted HLL object detected");
  }
  return sketch;
}

function store(keyspace: Keyspace, key: Key, bytes: Uint8Array): void {
  keyspace.setString(key, bytes);
  keyspace.notify(key, "$", "pfadd");
}

/** The key's new value; null if it stays as it is. */
function withElements(keyspace: Keyspace, key: Key, elements: readonly string[]): Uint8Array | null {
  const stored = keyspace.string(key);
  if (stored !== null && isDense(stored)) return addedToDense(stored, elements);
  const sketch = unionOf(keyspace, [key]);
  let hasChanged = stored === null;
  for (const element of elements) if (sketch.add(element)) hasChanged = true;
  return hasChanged ? sketch.encode() : null;
}

const pfadd = command((words) => {
  const key = words.key(1);
  return run([key], (keyspace, out) => {
    const bytes = withElements(keyspace, key, words.texts(2));
    if (bytes !== null) store(keyspace, key, bytes);
    out.integer(Number(bytes !== null));
  });
});

const pfcount = command((words) =>
  run(words.keys(1), (keyspace, out) => {
    const only = words.length === 2 ? keyspace.string(words.key(1)) : null;
    out.integer(only !== null && isDense(only) ? estimateOfDense(only) : unionOf(keyspace, words.keys(1)).estimate());
  }),
);

const pfmerge = command((words) =>
  run(words.keys(1), (keyspace, out) => {
    store(keyspace, words.key(1), unionOf(keyspace, words.keys(1)).encode());
    out.simple("OK");
  }),
);

const MERGED = allKeys(oneKey("RW access insert"), keysAt(2, -1, 1, "RO access"));

export const HYPERLOGLOG_COMMANDS = [
  ...entries("hyperloglog", is.READS, [
    [
      "pfcount",
      -2,
      "2.8.9",
      "Estimates how many different elements were added.",
      pfcount,
      keysAt(1, -1, 1, "RO access"),
    ],
  ]),
  ...entries("hyperloglog", is.GROWS_FAST, [
    ["pfadd", -2, "2.8.9", "Adds elements to the sketch.", pfadd, is.INSERTED],
  ]),
  ...entries("hyperloglog", is.GROWS, [["pfmerge", -2, "2.8.9", "Adds other sketches to the first.", pfmerge, MERGED]]),
];
