// Goal: the failure rate stays flat through each kind of event, and the checks of that can fail. Method: one seed of the
// profile "overload" for each event.
import { expect, it, onTestFinished } from "vitest";
import { runNodes } from "../run.ts";
import { overloadProfile } from "./profile.ts";
import { EVENTS } from "./workload.ts";

it.each(EVENTS)("clients keep their times, and get no error, through the event: %s", { tags: "slow" }, (event) => {
  expect(runNodes(overloadProfile(event), 1)).toMatchObject({ violations: [], counts: { [event]: 1 } });
});

it.each([
  ["background-pays-nothing", "expiry"],
  ["rounds-in-a-crowd", "spike"],
] as const)("catches the mutant %s", { tags: "slow" }, (name, event) => {
  const profile = overloadProfile(event);
  const mutant = profile.mutants?.find((one) => one.name === name) ?? expect.fail("there is no such mutant");
  onTestFinished(mutant.apply());
  expect(runNodes(profile, 1, mutant.plan).violations.join()).toMatch(/^overload/);
});
