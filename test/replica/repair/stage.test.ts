// Goal: a repair changes its stage only in the ways that P26 and P37 describe. Method: all pairs of stages.
import { expect, it } from "vitest";
import { AssertionFailed } from "../../../src/base/assert.ts";
import { assertTransition, type Pass, type Stage } from "../../../src/replica/repair/stage.ts";

const NAMES = ["idle", "asking", "searching", "listing", "narrowing", "streaming"] as const;
const PASS = {} as Pass;

/** The check reads only the name and the pass. */
function stage(name: Stage["name"], pass = PASS): Stage {
  return (name === "idle" || name === "streaming" ? { name } : { name, pass }) as Stage;
}

function isLegal(from: Stage, to: Stage): boolean {
  try {
    assertTransition(from, to);
    return true;
  } catch (error) {
    if (error instanceof AssertionFailed) return false;
    throw error;
  }
}

it.each([
  ["idle", "asking"],
  ["asking", "idle searching listing narrowing"],
  ["searching", "idle listing narrowing"],
  ["listing", "idle asking streaming"],
  ["narrowing", "idle asking streaming"],
  ["streaming", "idle"],
] as const)("a repair that is %s can become: %s", (from, next) => {
  expect(NAMES.filter((to) => isLegal(stage(from), stage(to))).join(" ")).toBe(next);
});

it("no pass takes the place of another one", () => {
  expect(isLegal(stage("listing"), stage("asking", {} as Pass))).toBe(false);
});
