/** Tasks that take a whole value: to another key, or into memory. */
import { type ByteRanges, CHUNK_BYTES, PagedString } from "../structures/paged-string.ts";
import { defineTask } from "./task.ts";
import { PAUSE, type Steps, type Work } from "./work.ts";

export const COPY_TREE = defineTask<null, unknown>("copy a tree", function* (work) {
  yield* work.create((writer) => {
    writer.tree.meta = work.source().meta;
    return writer.add(work.read(work.source()));
  });
});

/** Shows a range of a string piece by piece, until `visit` returns true. */
export function* visitBytes(
  work: Work,
  text: ByteRanges,
  [from, to]: readonly [number, number],
  visit: (bytes: Uint8Array, offset: number) => unknown,
): Steps {
  const size = work.batchSize * CHUNK_BYTES;
  for (let at = from; at < to; at += size) {
    if (visit(yield* work.retry(() => text.read(at, Math.min(to, at + size))), at) === true) return;
    yield PAUSE;
  }
}

export const READ_BYTES = defineTask("read a string", function* (work, [from, to]: readonly [number, number]) {
  const all = new Uint8Array(to - from);
  yield* visitBytes(work, new PagedString(work.source()), [from, to], (bytes, at) => all.set(bytes, at - from));
  return all;
});
