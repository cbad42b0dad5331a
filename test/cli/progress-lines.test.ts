// Goal: `cluster status` says how far a repair is, and how long it will take. Method: the lines for given reports.
import { expect, it } from "vitest";
import { reportRepairs } from "../../src/cli/admin/progress-lines.ts";
import { Printed } from "../backup/nodes.ts";

it.each([
  [null, ""],
  [119, "; about 119 s left"],
  [600, "; about 10 min left"],
  [36_000, "; about 10 h left"],
])("prints a repair with %s seconds left", (secondsLeft, end) => {
  const output = new Printed();
  const repair = { step: "copying", share: 0.999, secondsLeft } as const;
  const atRest = { node: "n1", repair: null, movesWaitFor: "", movesPace: null };
  reportRepairs([atRest, { ...atRest, node: "n2", repair }], output);
  expect(output.lines).toEqual([`repairing: n2 is copying keys, 99 % done${end}`]);
});
