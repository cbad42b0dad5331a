// Goal: a call takes one answer from each node that it has asked, and no other. Method: calls on virtual time.
import { expect, it } from "vitest";
import { Calls } from "../../src/mesh/calls.ts";
import { ProcessSwitch } from "../../src/sim/process-switch.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";

it("ignores answers of other nodes, for an earlier process, after the first one, and after a silence", () => {
  const time = new VirtualTime();
  const calls = new Calls<string>(new VirtualClock(time, new ProcessSwitch(), { wallOffsetMs: 0 }), 70);
  const ended: unknown[] = [];
  calls.ask(
    ["n1", "n2", "n3"],
    100,
    () => [],
    (answers) => ended.push(Object.fromEntries(answers)),
  );
  calls.onAnswer("n4", 71, "not asked");
  calls.onAnswer("n1", 1, "old");
  calls.onAnswer("n1", 71, "first");
  calls.onAnswer("n1", 71, "second");
  time.runUntil(90_000);
  calls.onProgress("n3", 71);
  time.runUntil(150_000);
  calls.onAnswer("n2", 71, "late");
  expect(ended).toEqual([]);
  calls.onAnswer("n3", 71, "slow");
  expect(ended).toEqual([{ n1: "first", n3: "slow" }]);
});
