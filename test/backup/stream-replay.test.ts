// Goal: XADD and XTRIM are replayed in the forms that servers log, also those that clients may not send.
import { expect, it } from "vitest";
import { LoggedCommand } from "../../src/tools/transfer/redis/aof/command-reader.ts";
import { ReplayedKeys } from "../../src/tools/transfer/redis/aof/keyspace.ts";
import { replay } from "../../src/tools/transfer/redis/aof/replay.ts";
import { Stream } from "../../src/values/structures/stream.ts";

it.each([
  ["xadd s maxlen = 1 limit 1 3-0 c 3", "c 3", 0],
  ["xadd s LIMIT 10 KEEPREF MINID = 2-0 3-0 c 3", "b 2 c 3", 0],
  ["xtrim s maxlen = 1 limit 10", "b 2", 0],
  ["xadd s nomkstream maxlen 1 * keepref keepref", "keepref keepref", 0],
  ["xadd s idmp acked 7 maxlen 1 3-0 limit 3", "limit 3", 1],
])("replays %s", (last, words, losses) => {
  const space = new ReplayedKeys(1 << 20, Date.now());
  for (const line of ["xadd s 1-0 a 1", "xadd s 2-0 b 2", last]) {
    expect(replay(space, new LoggedCommand(line.split(" ").map((word) => Buffer.from(word))))).toBeNull();
  }
  const entry = space.existing("s");
  if (entry?.kind !== "structure") throw new Error("the stream is left out");
  const stream = new Stream(entry.structure.tree);
  expect(stream.slice(0, stream.length).flatMap(({ fields }) => fields)).toEqual(words.split(" "));
  expect(entry.structure.losses.size).toBe(losses);
});
