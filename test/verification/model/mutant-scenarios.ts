/** Scenarios for mutants that need many positions to do harm, so that walks and searches do not catch them. */
import { Violation } from "./oracle.ts";
import { Scenario } from "./scenario.ts";
import type { MutantHooks } from "./model-cluster.ts";

export const MUTANT_SCENARIOS: Readonly<Record<string, (scenario: Scenario) => void>> = {
  window_ignored: (scenario) => {
    scenario.invoke(1, { kind: "add", delta: "1" });
    scenario.deliver((message) => message.type === "submit");
    scenario.lose((_message, { to }) => to === 1);
    scenario.runWithout([1]); // applied, but the sender does not learn it
    for (let i = 0; i < 12; i++) {
      scenario.invoke(0, { kind: "add", delta: "1" });
      scenario.runWithout([1]);
      scenario.advance(30, [1]);
    }
    scenario.advance(300);
  },
};

/** Runs a scenario. Returns the violation that the oracle finds, or null. */
export function runMutantScenario(play: (scenario: Scenario) => void, hooks: MutantHooks): string | null {
  const scenario = new Scenario(3, 0, hooks);
  scenario.oracle.checksLeaving = false;
  try {
    play(scenario);
    return null;
  } catch (error) {
    if (error instanceof Violation) return error.message;
    throw error;
  }
}
