// Goal: a log appends each request once, never trims what its snapshot does not cover, and keeps its stored format.
// Method: the calls of the library on keys in memory, with tiny pages. The test decides when each call runs.
import { describe, expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { CallOutcome } from "../../../src/executor/call.ts";
import { type Done, LogCalls, ok } from "../../../src/executor/logs/log-calls.ts";
import { type Append, Log, REQUEST_MEMORY_MS, UPLOAD_SILENCE_MS } from "../../../src/values/structures/log.ts";
import { Tree } from "../../../src/values/structures/tree.ts";
import { LocalCommands } from "../../support/local-commands.ts";
import { TINY } from "./stored-tree.ts";

const KEY = userKey("log");
const PART_BYTES = 8;

function logWith(count: number) {
  const local = new LocalCommands(TINY);
  const use = <R>(work: (log: Log) => R) => local.call((keys) => work(new Log(keys.tree(KEY, "log"))));
  const append = (one: Append) =>
    use((log) => log.append(one, { nowMs: local.nowMs, random: () => 0.5, isFirstOfKey: () => true }));
  /** Runs the first call of an operation. The result runs the others, and returns its outcome. */
  const begin = <R>(operation: (calls: LogCalls, done: Done<R>) => void) => {
    const waiting: (() => void)[] = [];
    let outcome: CallOutcome<R> | undefined;
    const calls = new LogCalls((call, done) => waiting.push(() => done(ok(local.call(call.run)))), PART_BYTES);
    operation(calls, (one) => (outcome = one));
    waiting.shift()?.();
    return () => {
      while (waiting.length > 0) waiting.shift()?.();
      return outcome;
    };
  };
  for (let index = 1; index <= count; index++) append({ entry: `e${index}`, requestId: `r${index}` });
  return {
    local,
    use,
    append,
    upload: (index: number, bytes: string, keep = 0) =>
      begin((calls, done) => calls.checkpoint(KEY, { logId: 0, index, bytes }, keep, done)),
    download: () => begin((calls, done) => calls.loadSnapshot(KEY, done)),
  };
}

describe("a log", () => {
  it("recognizes a request after its entry is trimmed, and admits when it has forgotten one", () => {
    const { local, append, upload } = logWith(100);
    upload(50, "s")();
    expect(append({ entry: "e1", requestId: "r1", expectedIndex: 1 })).toBe(1);
    for (const requestId of ["r1", "r99"]) expect(append({ entry: "other", requestId })).toBe("reused");
    local.nowMs += REQUEST_MEMORY_MS;
    upload(60, "s")();
    expect(append({ entry: "e61", requestId: "r61" })).toBe(61);
    expect(append({ entry: "", requestId: "r60", after: 59 })).toBe("forgotten");
    expect(append({ entry: "", requestId: "r60", expectedIndex: 60 })).toBe("forgotten");
    expect(append({ entry: "", requestId: "new", expectedIndex: 61 })).toBe("conflict");
    expect(append({ entry: "", requestId: "new", after: 60 })).toBe(101);
  });

  it("refuses a request whose `after` lies beyond its end", () => {
    const { append } = logWith(2);
    expect([3, 2].map((after) => append({ entry: "", requestId: "new", after }))).toEqual(["forgotten", 3]);
  });

  it("limits the bytes of a read, but returns at least one entry", () => {
    const { use } = logWith(9);
    expect(use((log) => log.read(2, 100, 8))).toEqual(["e2", "e3", "e4", "e5"]);
    expect(use((log) => log.read(9, 100, 1))).toEqual(["e9"]);
    expect(use((log) => log.read(10, 100, 1))).toEqual([]);
  });

  it("trims only when the whole snapshot is stored", () => {
    const { use, upload, download } = logWith(9);
    const finish = upload(8, "a snapshot of several parts", 2);
    expect([use((log) => log.head.first), download()()]).toEqual([1, ok(null)]);
    expect(finish()).toEqual(ok("stored"));
    expect(use((log) => [log.read(6, 1, 99), log.read(7, 1, 99)])).toEqual([null, ["e7"]]);
    expect(download()()).toMatchObject(ok({ index: 8, bytes: "a snapshot of several parts" }));
    expect([upload(8, "")(), upload(10, "")()]).toEqual([ok("covered"), ok("foreign")]);
  });

  it("mixes no two snapshots, and keeps the chunks of only one", () => {
    const { local, upload, download } = logWith(9);
    upload(1, "a".repeat(20))();
    const [reader, stalled] = [download(), upload(5, "b".repeat(20))];
    expect(upload(3, "")()).toMatchObject({ code: "BUSY" });
    local.nowMs += UPLOAD_SILENCE_MS;
    const successor = upload(3, "c".repeat(20));
    expect([stalled(), successor(), reader()]).toMatchObject([{ code: "BUSY" }, ok("stored"), { code: "BUSY" }]);
    const chunks = local.call((keys) => keys.tree(KEY, "log").range(0, 99)).filter(([key]) => key >= "\x03");
    expect(chunks.map(([, chunk]) => chunk).join("")).toBe("c".repeat(20));
  });

  it("keeps its stored format", () => {
    const tree = Tree.open(null, new Map());
    const log = new Log(tree);
    const run = { nowMs: 200, random: () => 0, isFirstOfKey: () => true };
    for (const one of [{ entry: "one" }, { entry: "two" }, { entry: "three", requestId: "id" }]) log.append(one, run);
    for (let uploads = 0; uploads < 4; uploads++) log.beginUpload();
    log.addChunk(0, "state", 201);
    log.completeUpload(3, 5, 1, 201);
    log.beginUpload();
    const n = (...all: number[]) => all.map((one) => `\0\0\0\0\0${String.fromCharCode(one)}`).join("");
    expect(tree.meta).toBe(n(1, 3, 11, 2, 0, 3, 4, 5, 11, 5, 201));
    expect(tree.range(0, 9)).toEqual([
      [`\x00${n(3)}`, `${n(6)}three`],
      ["\x01id", `${n(3)}c11df15eb3a3e385`],
      [`\x02${n(3)}`, `${n(200)}id`],
      [`\x03${n(4, 0)}`, "state"],
    ]);
  });
});
