// Goal: what the comparison with Redis cannot show of streams: clocks, sizes, events and the stored format.
// Method: commands on keys in memory.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { Stream } from "../../../src/values/structures/stream.ts";
import { idAt, idBytes, idText, MAX_ID, parseId, streamId } from "../../../src/values/structures/stream-id.ts";
import { splitByLengths, withLength } from "../../../src/values/structures/stream-layout.ts";
import { LocalCommands } from "../../support/local-commands.ts";

function streamWith(count: number) {
  const local = new LocalCommands({ rootBytes: 256, pageBytes: 512 });
  const run = (line: string) => local.run(...line.split(" "));
  local.nowMs = 1000;
  run("XGROUP CREATE s g 0 MKSTREAM");
  for (let ms = 1; ms <= count; ms++) run(`XADD s ${ms} f v`);
  return { local, run };
}

describe("streams", () => {
  it("give rising ids and no negative idle times when the clock goes back", () => {
    const { local, run } = streamWith(0);
    expect(run("XADD s * f v")).toBe("1000-0");
    run("XREADGROUP GROUP g ann STREAMS s >");
    local.nowMs = 500;
    run("XTRIM s MAXLEN 0");
    expect(run("XADD s * f v")).toBe("1000-1");
    expect(run("XPENDING s g - + 9")).toEqual([["1000-0", "ann", 0, 1]]);
    run("XADD s 2000-18446744073709551615 f v");
    expect(run("XADD s * f v")).toBe("2001-0");
  });

  it("hand over only idle entries, and drop deleted ones", () => {
    const { local, run } = streamWith(4);
    run("XREADGROUP GROUP g ann COUNT 3 STREAMS s >");
    local.nowMs += 50;
    run("XREADGROUP GROUP g ann STREAMS s >");
    run("XDEL s 2");
    expect(run("XCLAIM s g bob 51 1")).toEqual([]);
    expect(run("XAUTOCLAIM s g bob 50 - COUNT 2 JUSTID")).toEqual(["3-0", ["1-0"], ["2-0"]]);
    expect(run("XPENDING s g IDLE 50 - + 1")).toEqual([["3-0", "ann", 50, 1]]);
    local.nowMs += 7;
    run("XREADGROUP GROUP g bob STREAMS s >");
    expect(run("XINFO CONSUMERS s g")).toEqual([
      ["name", "ann", "pending", 2, "idle", 7, "inactive", 7],
      ["name", "bob", "pending", 1, "idle", 0, "inactive", 7],
    ]);
  });

  it("trim blocks of 100 entries with ~, and leave groups alone", () => {
    const { run } = streamWith(450);
    run("XREADGROUP GROUP g ann STREAMS s >");
    const thresholds = ["MAXLEN ~ 351", "MAXLEN ~ 0 LIMIT 199", "MINID ~ 350", "MAXLEN 149", "MAXLEN ~ 0"];
    expect(thresholds.map((words) => run(`XTRIM s ${words}`))).toEqual([0, 100, 200, 1, 149]);
    expect(run("XPENDING s g")).toEqual([450, "1-0", "450-0", [["ann", "450"]]]);
  });

  it("load the pages of many entries together", () => {
    const { local, run } = streamWith(2000);
    const ids = Array.from({ length: 500 }, (_, at) => 4 * at + 1).join(" ");
    for (const line of [
      "XREADGROUP GROUP g ann STREAMS s >",
      "XREADGROUP GROUP g ann STREAMS s 0",
      `XCLAIM s g bob 0 ${ids}`,
      "XAUTOCLAIM s g cy 0 - COUNT 1000",
      `XACK s g ${ids}`,
      `XDEL s ${ids}`,
      "XGROUP DELCONSUMER s g ann",
    ]) {
      run(line);
      expect(local.pagesRead, line).toBeGreaterThan(40);
      expect(local.runs, line).toBeLessThan(30);
    }
    expect(run("XPENDING s g")).toEqual([750, "2-0", "1000-0", [["cy", "750"]]]);
  });

  it("refuse requests that multiply a stream or a name", () => {
    const { local, run } = streamWith(1200);
    const [name, ids] = ["n".repeat(60_000), Array.from({ length: 1200 }, (_, at) => at + 1).join(" ")];
    run(`XADD s 2000 f ${name}`);
    run("XCLAIM s g ann 0 2000 FORCE");
    const repeated = `STREAMS${" s".repeat(1200)}${" 1999".repeat(1200)}`;
    for (const line of [
      `XREAD ${repeated}`,
      `XREADGROUP GROUP g ann ${repeated}`,
      `XREADGROUP GROUP g ${name} STREAMS s >`,
      `XCLAIM s g ${name} 0 ${ids} FORCE`,
      `XACK s ${name} ${ids}`,
    ])
      expect(local.raw(line.split(" ")).slice(0, 200), line.slice(0, 30)).toContain("use a smaller COUNT");
    expect(run("XPENDING s g - + 9")).toEqual([["2000-0", "ann", 0, 2]]);
    const id = streamId(2000n, 0n);
    const [first, again] = local.call((keys) => new Stream(keys.tree(userKey("s"), "stream")).fieldsOf([id, id]));
    expect(first).toEqual(["f", name]);
    expect(again).toBe(first);
  });

  it.each([
    ["XADD s MAXLEN 1 * f v", "xadd xtrim"],
    ["XTRIM s MAXLEN 2", ""],
    ["XDEL s 1", "xdel"],
    ["XSETID s 9", "xsetid"],
    ["XGROUP CREATE s h $", "xgroup-create"],
    ["XGROUP SETID s g $", "xgroup-setid"],
    ["XGROUP DESTROY s g", "xgroup-destroy"],
    ["XGROUP DELCONSUMER s g ann", "xgroup-delconsumer"],
    ["XREADGROUP GROUP g ann STREAMS s >", ""],
    ["XREADGROUP GROUP g bob STREAMS s >", "xgroup-createconsumer"],
  ])("announce %s as '%s'", (line, events) => {
    const { local, run } = streamWith(2);
    run("XGROUP CREATECONSUMER s g ann");
    run(line);
    expect(local.events.map(([, , event]) => event).join(" ")).toBe(events);
  });

  it("read the ids and fields that they write, and sort ids by their bytes", async () => {
    const ids = fc.bigInt(0n, MAX_ID);
    const property = fc.property(ids, ids, fc.array(fc.integer({ min: 250, max: 260 })), (one, other, lengths) => {
      const fields = ["", ...lengths.map((length) => "\xff".repeat(length))];
      expect([parseId(idText(one)), idAt(idBytes(one), 0)]).toEqual([one, one]);
      expect(idBytes(one) < idBytes(other)).toBe(one < other);
      expect(splitByLengths(fields.map(withLength).join(""))).toEqual(fields);
    });
    await fc.assert(property);
  });

  it("keep their stored format", () => {
    const { local, run } = streamWith(1);
    const long = "v".repeat(256);
    for (const line of [
      `XADD s 5-6 f ${long}`,
      "XDEL s 1",
      "XREADGROUP GROUP g ann STREAMS s >",
      "XGROUP CREATE s h 0",
      "XGROUP CREATECONSUMER s h bob",
    ])
      run(line);
    const n = (...all: number[]) => all.map((one) => String.fromCharCode(one).padStart(8, "\0")).join("");
    const [id, time] = [n(5, 6), "\0\0\0\0\x03\xe8"];
    expect(local.call((keys) => keys.tree(userKey("s"), "stream").meta)).toBe(`\0\0\0\0\0\x01${id}${n(2, 1, 0)}`);
    expect(local.call((keys) => keys.tree(userKey("s"), "stream").range(0, 99))).toEqual([
      [`\x00${id}`, `\x01f\xff\0\0\x01\0${long}`],
      ["\x01g", id + n(2)],
      ["\x01h", n(0, 0)],
      ["\x02\x01g\x00ann", time + time],
      [`\x02\x01g\x01${id}`, `${time}${n(1)}ann`],
      [`\x02\x01g\x02\x03ann${id}`, ""],
      ["\x02\x01h\x00bob", time],
    ]);
  });
});
