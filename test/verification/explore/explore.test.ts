/**
 * Goal: the search finds violations and misses no state, and the real core violates no rule. Method: a part of each
 * scope, one complete scope, mutants, and steps on copied replicas.
 */
import { describe, expect, it } from "vitest";
import { TransitionCache, ACTIONS } from "./transition-cache.ts";
import { nameOf } from "./replica-copy.ts";
import { runScope } from "./run-scope.ts";
import type { Scope } from "./scope.ts";
import { SCOPES } from "./scopes.ts";
import { Search } from "./search.ts";
import { keyLedBy } from "../model/keys.ts";
import type { MutantHooks } from "../model/model-cluster.ts";
import { alwaysHandsOver } from "../model/mutant-hooks.ts";

const SHARE = process.env["PLOGDB_LONG"] === "1" ? 3000 : 1000;

function scopeNamed(name: string): (typeof SCOPES)[number] {
  const scope = SCOPES.find((one) => one.name === name);
  if (scope === undefined) throw new Error(`no scope ${name}`);
  return scope;
}

function takesHandoversBack(): MutantHooks {
  return {
    ...alwaysHandsOver(),
    afterStep: (_cluster, _replica, { forwarded }) => {
      for (const pending of forwarded) pending.handsOver = false;
    },
  };
}

describe("a search", () => {
  for (const { name, aims } of SCOPES) {
    it(`finds nothing wrong in ${name} (${aims})`, () => {
      const { violation, states, heals, log } = runScope(name, SHARE, "", 300);
      expect(violation, log.join("\n")).toBeNull();
      expect(states).toBeGreaterThan(SHARE / 3);
      expect(heals).toBeGreaterThan(0);
    });
  }

  it("completes a finite scope, with the same result each time", { tags: "slow" }, () => {
    const [once, again] = [runScope("duel", 100_000, "", 100), runScope("duel", 100_000, "", 1000)];
    expect(once.exhausted).toBe(true);
    expect(again.states).toBe(once.states);
    expect(again.depth).toBe(once.depth);
  });

  it("finds nothing wrong when operations are handed over, unless their sender takes them back (P16)", () => {
    const scope: Scope = {
      name: "handover",
      aims: "P16",
      operations: "a1 a0",
      wakes: [0, 2, 0],
      cut: "1>2 2>1 0>2 2>0",
    };
    const search = (hooks: MutantHooks): string | null =>
      new Search({ scope, maxStates: 30_000, hooks }).run().violation;
    expect(search(alwaysHandsOver())).toBeNull();
    expect(search(takesHandoversBack())).toMatch(/APPLIED TWICE/);
  });

  it("prints the shortest path to the violation of a mutant", () => {
    const { violation, log } = runScope("forgetful-acceptor", 100_000, "promise_not_durable", 1000);
    expect(violation).toMatch(/AGREEMENT/);
    expect(log.filter((line) => /^ ?\d+\./.test(line)).length).toBeLessThan(20);
    expect(log.join("\n")).toMatch(/crashes/);
  });

  it("finds a majority that is stuck after the faults have ended", () => {
    const refuses: MutantHooks = {
      beforeStep: (_cluster, replica, _instance, input) =>
        input.type === "message" && input.message.type === "promise" && input.from !== replica.id
          ? { ...input, message: { ...input.message, granted: false } }
          : input,
    };
    const search = new Search({ scope: scopeNamed("two-proposers"), maxStates: 100, healEvery: 1, hooks: refuses });
    expect(search.run().violation).toMatch(/STUCK/);
  });
});

describe("a state of a replica", () => {
  it("is not changed by later steps", () => {
    for (const name of ["forgetful-leader", "forward", "read-over-crash", "conditions"]) {
      const cache = new TransitionCache({ scope: scopeNamed(name), key: keyLedBy(0) });
      for (let state = 0; state < cache.states.length && cache.states.length < 400; state++) {
        const { replica } = cache.state(state);
        const before = nameOf(replica);
        for (const [about, to] of cache.receivers.entries()) {
          if (to === replica.id) cache.transition(state, ACTIONS.indexOf("deliver"), about);
        }
        for (const action of ["flush", "wake", "crash"] as const) cache.transition(state, ACTIONS.indexOf(action), 1);
        for (const [operation, one] of cache.operations.entries()) {
          if (one.replica === replica.id) cache.transition(state, ACTIONS.indexOf("begin"), operation);
        }
        expect(nameOf(replica)).toBe(before);
      }
      expect(cache.states.length).toBeGreaterThan(20);
    }
  });
});
