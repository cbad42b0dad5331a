// Goal: at most one job may write a key, and never one that started before a later one began (W1).
import * as fc from "fast-check";
import { expect, it, vi } from "vitest";
import { ALL_KEYS, JobRight, scopeOf } from "../../src/backup/restore/job-right.ts";
import { Selection } from "../../src/backup/restore/selection.ts";
import { type AskGroup, MOST_SCOPE_BYTES } from "../../src/backup/cluster/calls.ts";
import { beginJob, finishJob, type JobScope, jobsIn, revokeAllJobs, stageOf } from "../../src/values/job-rights.ts";
import { LocalCommands } from "../support/local-commands.ts";

const on = (prefix: string, database = 0): JobScope => ({ prefixes: [prefix], databases: [database] });

function newJobs() {
  const local = new LocalCommands();
  const count = (): number => local.call((keyspace) => jobsIn(keyspace).count);
  return {
    count,
    begin: (id: string, scope: JobScope, seen = count()) => local.call((keys) => beginJob(keys, id, scope, seen)),
    finish: (id: string) => local.call((keyspace) => finishJob(keyspace, id)),
    revokeAll: () => local.call(revokeAllJobs),
    stages: (...ids: string[]) => local.call((keyspace) => ids.map((id) => stageOf(jobsIn(keyspace), id))),
  };
}

it("revokes only the rights of jobs on the same keys", () => {
  const { begin, finish, stages } = newJobs();
  expect([begin("a", on("a/")), begin("b", on("b/")), begin("c", on("a/", 1)), begin("d", on("a/7"))]).not.toContain(
    false,
  );
  expect([finish("a"), finish("b"), finish("b")]).toEqual([false, true, true]);
  expect(stages("a", "b", "c", "d", "unknown")).toEqual(["revoked", "finished", "writing", "writing", "revoked"]);
  expect([begin("a", on("a/")), begin("b", on("b/")), begin("c", on("a/", 1))]).toEqual([false, false, true]);
});

it("refuses a job that has started before another one on its keys began, or before all were ended", () => {
  const { begin, count, revokeAll } = newJobs();
  const seen = count();
  begin("second", on("a/"));
  expect([begin("first", on(""), seen), begin("beside", on("b/"), seen)]).toEqual([false, true]);
  const later = count();
  revokeAll();
  expect([begin("ended", on("c/"), later), begin("new", on("c/"))]).toEqual([false, true]);
});

it("keeps a writing job through many others, and refuses one that is older than all it remembers", () => {
  const { begin, finish, stages } = newJobs();
  begin("long", on("long/"));
  for (let at = 0; at < 200; at++) expect(begin(`${at}`, on(`${at}/`)) && finish(`${at}`)).toBe(true);
  expect(stages("long")).toEqual(["writing"]);
  expect(begin("stalled", on("3/"), 1)).toBe(false);
});

it.for([
  { ageMs: 10, seen: 0 },
  { ageMs: 1e9, seen: 1 },
  { ageMs: 0, seen: 1 },
])("takes an ended job for younger only if the clock shows that: %j", async ({ ageMs, seen }) => {
  const ask = vi.fn<AskGroup>();
  await new JobRight("next", ask, { count: 1, ended: [{ number: 1, ageMs }] }, 0).begin(ALL_KEYS);
  expect(ask.mock.calls).toMatchObject([[{ seen }]]);
});

it("gives any selection a small scope that has all its keys", async () => {
  const names = fc.array(fc.string({ unit: "binary", minLength: 1, maxLength: 200, size: "max" }), { minLength: 1 });
  const property = fc.property(names, fc.constantFrom("keys", "prefixes"), (all, field) => {
    const selection = new Selection({ [field]: all.map((name) => `shop/${name}`) });
    const { prefixes } = scopeOf(selection);
    expect(JSON.stringify(prefixes).length).toBeLessThanOrEqual(MOST_SCOPE_BYTES);
    for (const name of field === "keys" ? selection.names : selection.prefixes)
      expect(prefixes.some((prefix) => name.startsWith(prefix) && prefix.startsWith("shop/"))).toBe(true);
  });
  await fc.assert(property);
});
