/**
 * Walks, searches and scenarios can fail: each mutant is caught by the method that mutant-suite.ts names for it. The
 * test prints how many seeds or states that took. A scenario or search for a mutant must find nothing in the real code.
 */
import { afterAll, describe, expect, it } from "vitest";
import { suite } from "../verification/swarm/mutants/mutant-suite.ts";
import { runMutantScenario, MUTANT_SCENARIOS } from "../verification/model/mutant-scenarios.ts";

const report: string[] = [];

describe("every mutant is caught", () => {
  for (const { name, rule } of suite.mutants) {
    it(`${name} (${rule})`, () => {
      const kill = suite.kill(name, 1);
      if (kill === null) return expect.fail("alive");
      report.push(`${name}: ${kill.where}, ${kill.count} ${kill.unit}: ${kill.violation.slice(0, 110)}`);
    });
  }

  it("and their scenarios find nothing without them", () => {
    for (const play of Object.values(MUTANT_SCENARIOS)) expect(runMutantScenario(play, {})).toBeNull();
  });

  afterAll(() => {
    console.log(`to kill\n  ${report.join("\n  ")}`);
  });
});
