// Goal: a series of commands keeps its bytes, and each key gets exactly one final reply although nodes refuse some commands.
import { expect, it, onTestFinished, vi } from "vitest";
import { RetryLimit } from "../../src/backup/cluster/retry-limit.ts";
import { Random } from "../../src/base/random.ts";
import { KeyClient } from "../../src/tools/transfer/backup/key-client.ts";
import { Nodes } from "../../src/tools/transfer/backup/nodes.ts";
import { CommandWriter } from "../../src/tools/common/command-writer.ts";
import { Connection } from "../../src/tools/common/connection.ts";
import { listOf, type Reply, ReplyError, ReplyParser } from "../../src/tools/common/reply-parser.ts";
import { SEED } from "../support/cluster.mjs";
import { TestCluster } from "./nodes.ts";

it(`reads from pieces of any size what was written (PLOGDB_SEED=${SEED})`, () => {
  const random = new Random(SEED);
  const [writer, parser] = [new CommandWriter(), new ReplyParser()];
  const word = (): string => "\r\n\xff$".repeat(50_000).slice(1, 1 + random.below(random.chance(0.02) ? 200_000 : 70));
  const written: Buffer[] = [];
  const expected = Array.from({ length: 300 }, (_, at) => {
    const words = Array.from({ length: random.below(4) }, word);
    const line = "x".repeat(at % 10);
    writer.add(words.map((one) => (random.chance(0.5) ? one : Buffer.from(one, "latin1"))));
    written.push(writer.take(), Buffer.from(`+${line}\r\n`));
    return [words, line];
  });
  const found: unknown[] = [];
  for (let rest = Buffer.concat(written); rest.length > 0;) {
    const piece = rest.subarray(0, 1 + random.below(20));
    rest = rest.subarray(piece.length);
    parser.add(piece);
    for (let reply = parser.next(); reply !== undefined; reply = parser.next()) {
      found.push(typeof reply === "string" ? reply : listOf(reply).map((one) => (one as Buffer).toString("latin1")));
    }
  }
  expect(found).toEqual(expected.flat());
});

it("repeats only the refused commands of a series, each in its database", async () => {
  const cluster = await TestCluster.start(1);
  await cluster.fill(0, [["k7", "text"]]);
  const nodes = await Nodes.of({ config: cluster.config });
  onTestFinished(() => nodes.close());
  const { callAll } = Connection.prototype;
  const spy = vi.spyOn(Connection.prototype, "callAll").mockImplementation(async function (this: Connection, all) {
    return all.length === 1
      ? callAll.call(this, all)
      : [new ReplyError("BUSY"), ...(await callAll.call(this, all.slice(1)))];
  });
  onTestFinished(() => spy.mockRestore());
  const items = Array.from({ length: 600 }, (_, at) => ({
    database: at % 2,
    key: `k${at >> 1}`,
    replies: [] as Reply[],
  }));
  await new KeyClient(nodes, () => undefined).callEach(
    items,
    ({ key }) => ["INCR", key],
    ({ replies }, reply) => replies.push(reply),
  );
  expect(items.map(({ replies }) => replies)).toEqual(items.map((_, at) => [at === 14 ? expect.any(ReplyError) : 1]));
});

it("sends shorter series to an overloaded node, and counts each reply as progress", async () => {
  const nodes = await Nodes.of({ config: (await TestCluster.start(1)).config });
  onTestFinished(() => nodes.close());
  const { callAll } = Connection.prototype;
  const sizes: number[] = [];
  const progress = vi.spyOn(RetryLimit.prototype, "onSuccess");
  const spy = vi.spyOn(Connection.prototype, "callAll").mockImplementation(async function (this: Connection, all) {
    expect(progress).toHaveBeenCalledTimes(sizes.length);
    sizes.push(all.length);
    return [...(await callAll.call(this, all.slice(0, 16))), ...all.slice(16).map(() => new ReplyError("BUSY"))];
  });
  for (const one of [spy, progress]) onTestFinished(() => one.mockRestore());
  const items = Array.from({ length: 64 }, (_, at) => ({ database: 0, key: `k${at}` }));
  const replies: Reply[] = [];
  await new KeyClient(nodes, () => undefined).callEach(
    items,
    ({ key }) => ["INCR", key],
    (_, reply) => replies.push(reply),
  );
  expect(replies).toEqual(items.map(() => 1));
  expect(sizes).toEqual([64, 32, 16, 16]);
});
