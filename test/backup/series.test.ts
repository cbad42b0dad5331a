// Goal: a series of commands keeps its bytes.
import { expect, it } from "vitest";
import { Random } from "../../src/base/random.ts";
import { CommandWriter } from "../../src/tools/common/command-writer.ts";
import { listOf, ReplyParser } from "../../src/tools/common/reply-parser.ts";
import { SEED } from "../support/cluster.mjs";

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
