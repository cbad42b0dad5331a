// Goal: whole nodes violate nothing, a seed repeats its run, and the checks can fail. Method: the first seed of each
// profile of `npm run sim`, and the mutants that a scenario catches. `npm run mutants` hunts the others.
import { describe, expect, it } from "vitest";
import { plainRead } from "../../support/read-outcome.ts";
import { bytes } from "../model/value-model.ts";
import { KeyWorkload } from "./keys.ts";
import { huntNodesMutant } from "./mutants.ts";
import type { Client, Profile } from "./profile.ts";
import { NODE_PROFILES } from "./profiles.ts";
import { runNodes } from "./run.ts";
import { type Answered, checkVersions } from "./versions.ts";

/** Their own folders have a seed for each event. */
const WITH_EVENTS = ["overload", "sickness"];

describe.each(NODE_PROFILES.filter(({ name }) => !WITH_EVENTS.includes(name)))("the profile $name", (profile) => {
  it("finds nothing in one seed", { tags: "slow" }, () => {
    const seed = profile.cheapSeed ?? 1;
    expect(
      runNodes(profile, seed).violations,
      `npm run sim -- --seeds 1 --seed ${seed} --profile ${profile.name}`,
    ).toEqual([]);
  });

  for (const mutant of profile.mutants?.filter(({ scenario }) => scenario !== undefined) ?? []) {
    it(`passes the scenario that catches ${mutant.name}`, () => {
      expect(huntNodesMutant(profile, mutant)).not.toBe(null);
    });
  }
});

describe("a run", () => {
  it("has the same trace for the same seed, with and without a log", () => {
    const profile: Profile = { name: "keys", workload: (world) => new KeyWorkload(world) };
    const options = { nodes: 1, changes: ["grow"], faultEveryMs: 200 } as const;
    const first = runNodes(profile, 2, options);
    expect(first).toMatchObject({ violations: [], counts: { grow: 1 } });
    expect(runNodes(profile, 2, { ...options, withLog: true }).traceHash).toBe(first.traceHash);
  });

  it.each([
    ["nothing succeeds", (client: Client) => client.done(false), /only 0 operations succeeded/],
    ["an operation never ends", (client: Client) => (client.id > 0 ? client.done(true) : undefined), /never end/],
  ])("fails if %s", (_, next, violation) => {
    const profile = { name: "idle", workload: () => ({ next, check: () => undefined }) };
    const { violations } = runNodes(profile, 1, { changes: [], faults: [], thinkMs: 10, patienceMs: 100 });
    expect(violations.join()).toMatch(violation);
  });
});

describe("the check of versions", () => {
  const at = (start: number, end: number) => ({ key: "k", what: "", nodeId: "n1", number: start, start, end });
  const add = (start: number, end: number, version: number, result = String(version)): Answered => ({
    ...at(start, end),
    operation: { kind: "add", delta: "1" },
    outcome: { status: "ok", position: version, version, result },
  });
  const read = (start: number, version: number, value = String(version)): Answered => ({
    ...at(start, start + 1),
    operation: null,
    outcome: plainRead({ status: "ok", found: true, value: bytes(value), version, expiryMs: 0, position: version }),
  });

  it.each([
    ["right answers", [add(1, 2, 1), add(3, 6, 2), read(4, 1)], []],
    ["a stale read", [add(1, 2, 1), add(3, 4, 2), read(5, 1)], ["order"]],
    ["two writes with one version", [add(1, 4, 1), add(2, 4, 1)], ["order"]],
    ["a write that overtakes", [add(1, 4, 2), add(2, 4, 1)], ["call-order"]],
    ["a wrong result", [add(1, 2, 1, "2")], ["effects"]],
    ["a wrong value", [add(1, 2, 1), read(3, 1, "2")], ["effects"]],
  ])("judges %s", (_, answers, expected) => {
    const found: string[] = [];
    checkVersions(answers, { report: (checker) => found.push(checker), count: () => undefined });
    expect(found).toEqual(expected);
  });
});
