// Goal: texts that are written together have the same bytes as texts that are written one by one.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { ReplyWriter } from "../../src/redis/resp/reply-writer.ts";

it("writes short and long texts in their order, also beyond a slab", async () => {
  const lengths = fc.oneof({ arbitrary: fc.nat(520), weight: 50 }, fc.nat(20_000));
  const isAlike = fc.property(fc.array(lengths, { maxLength: 400, size: "max" }), (all) => {
    const texts = all.map((length, at) => String.fromCharCode(at & 255).repeat(length));
    const out = new ReplyWriter();
    out.latin1Each(texts);
    expect(out.takeText()).toBe(texts.map((text) => `$${text.length}\r\n${text}\r\n`).join(""));
  });
  await fc.assert(isAlike);
});
