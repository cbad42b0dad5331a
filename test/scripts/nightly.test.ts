// Goal: the nightly run ends in time, neglects nothing, and hides no failure. Method: its schedule on virtual time, with
// commands that state their duration and result; and real processes for the ending of a command.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { runLimited } from "../../scripts/nightly/process.mjs";
import { Results, RESULTS_FILE } from "../../scripts/nightly/results.mjs";
import { type Entry, isSuccess, Schedule, type Search, type Unit } from "../../scripts/nightly/schedule.mjs";
import { isAlive } from "../cli/command.ts";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

function unit(name: string, seconds: number, code = 0, output = ""): Unit {
  return { step: "units", name, argv: [String(seconds), String(code), output] };
}

function search(name: string, more: Partial<Search> = {}): Search {
  const argvOf = (count: number, seed: number): string[] => [String(2 + count), "0", String(seed)];
  return { step: "searches", name, least: 1, most: 1e9, argvOf, ...more };
}

class Nights {
  readonly entries = new Map<string, Entry>();
  results: Results | undefined;
  isBusy = false;
  #now = 1;
  #seeds = 0;

  async run(minutes: number, units: readonly Unit[], searches: readonly Search[] = []) {
    const end = this.#now + 60 * minutes;
    const commands: { name: string; output: string; kept: number; beside: number; more: string[] }[] = [];
    let running = 0;
    const outcomes = await new Schedule({
      cores: 2,
      now: () => this.#now,
      secondsLeft: () => end - this.#now,
      newSeed: () => ++this.#seeds,
      recall: (name) => (this.results ? this.results.recall(name) : this.entries.get(name)),
      keep: (name, entry) => (this.results ? this.results.keep(name, entry) : void this.entries.set(name, entry)),
      run: async (name, [seconds, code, output = "", ...more], limit) => {
        commands.push({ name, output, kept: this.entries.size, beside: running++, more });
        await Promise.resolve();
        running--;
        this.#now += Math.min(Number(seconds), limit);
        const wasEnded = Number(seconds) > limit;
        return { code: wasEnded ? null : Number(code), wasEnded, wasBusy: this.isBusy, output };
      },
    }).run(units, searches);
    expect(this.#now).toBeLessThanOrEqual(end);
    const named = (wanted: string): string[] =>
      outcomes.filter(({ result }) => result === wanted).map(({ name }) => name);
    return { commands, outcomes, named };
  }
}

describe("the schedule", () => {
  it("runs every search, keeps each result at once, and begins with the units that the last run has not reached", async () => {
    const nights = new Nights();
    const units = Array.from({ length: 12 }, (_, i) => unit(`u${i}`, 70));
    const first = await nights.run(20, units, [search("a"), search("b")]);
    expect(first.named("not reached")).toEqual(["u8", "u9", "u10", "u11"]);
    expect(first.commands.slice(0, 3).map(({ kept }) => kept)).toEqual([0, 1, 2]);
    const second = await nights.run(20, units, [search("a"), search("b")]);
    expect(second.commands.slice(0, 5).map(({ name }) => name)).toEqual(["u8", "u9", "u10", "u11", "u0"]);
    expect(second.named("ok")).toEqual(expect.arrayContaining(["a", "b"]));
  });

  it("shares time by weights, passes on what is left, and gives each batch a new seed", async () => {
    const searches = [search("small", { most: 5 }), search("a"), search("b", { weight: 2 })];
    const { outcomes, commands } = await new Nights().run(60, [], searches);
    expect(outcomes.map(({ seconds }) => Math.round(seconds / 60))).toEqual([0, 20, 40]);
    expect(new Set(commands.map(({ output }) => output)).size).toBe(commands.length);
  });

  it("repeats an exhaustive search only to go deeper", async () => {
    const { commands } = await new Nights().run(60, [], [search("a", { isExhaustive: true, most: 100 })]);
    expect(commands).toHaveLength(3);
  });

  it("leaves a unit that is too long for short runs to a long one", async () => {
    const nights = new Nights();
    const units = [unit("long", 1000), unit("short", 10)];
    await nights.run(10, units);
    expect((await nights.run(10, units)).named("ok")).toEqual(["short"]);
    expect((await nights.run(60, units)).named("ok")).toEqual(["long", "short"]);
  });

  it("repeats the seed with which a unit has failed, until it passes", async () => {
    const nights = new Nights();
    const seeds: unknown[] = [];
    for (const [seed, code] of [1, 1, 0, 0].entries()) {
      const plain = unit("a", 1, code);
      const { commands } = await nights.run(1, [{ ...plain, argv: [...plain.argv, "--seed", String(seed)] }]);
      seeds.push(commands[0]?.more[1]);
    }
    expect(seeds).toEqual(["0", "0", "0", "3"]);
  });

  it("fails what hangs or exits with an error, goes on, and does not call a skipped test a success", async () => {
    const skipped = { ...unit("skipped", 1), evidence: /passed/ };
    const units = [unit("hangs", 1e9), unit("wrong", 1, 1), unit("no tool", 1, 3), skipped, unit("good", 1)];
    const late = search("late", { argvOf: (count) => [String(count), count === 10 ? "1" : "0"] });
    const { named } = await new Nights().run(480, units, [late, search("spins", { argvOf: () => ["1e9"] })]);
    expect(named("FAILED")).toEqual(["hangs", "wrong", "late", "spins"]);
    expect(named("left out")).toEqual(["no tool", "skipped"]);
    expect(named("ok")).toEqual(["good"]);
  });

  it("runs the other searches beside one that hangs, and fails that in the second short run", async () => {
    const nights = new Nights();
    const searches = [search("spins", { argvOf: () => ["1e9"] }), search("good")];
    expect((await nights.run(10, [], searches)).named("ok")).toEqual(["good"]);
    const { named } = await nights.run(10, [], searches);
    expect([named("FAILED"), named("ok")]).toEqual([["spins"], ["good"]]);
  });

  it("reports a finding of a command that the end of the run has cut short", async () => {
    const { named } = await new Nights().run(1, [unit("a", 100, 0, "seed 7:\n  again: npm run sim")]);
    expect(named("FAILED")).toEqual(["a"]);
  });

  it("does not call a test of pauses a success on a busy machine", async () => {
    const nights = Object.assign(new Nights(), { isBusy: true });
    const timed = [unit("good", 1), unit("wrong", 1, 1)].map((one) => ({ ...one, isTimed: true }));
    expect((await nights.run(1, [...timed, unit("untimed", 1)])).commands).toHaveLength(3);
    expect([...nights.entries.values()].map(({ result }) => result)).toEqual(["not reached", "FAILED", "ok"]);
  });

  it("repeats a model only if it has changed or failed", async () => {
    const nights = new Nights();
    const models = (inputs: string): Unit[] => [
      { ...unit("same", 1), inputs: "a" },
      { ...unit("changed", 1), inputs },
      { ...unit("wrong", 1, 1), inputs: "a" },
    ];
    await nights.run(1, models("a"));
    expect((await nights.run(1, models("b"))).commands.map(({ name }) => name)).toEqual(["changed", "wrong"]);
  });

  it("fails a run that has only recalled a model, and has not reached the rest", async () => {
    const [nights, model] = [new Nights(), { ...unit("model", 1), inputs: "a" }];
    const passes = async (units: Unit[], needsAll = false) =>
      isSuccess((await nights.run(1, units)).outcomes, needsAll);
    expect(await passes([model, unit("long", 100)])).toBe(true);
    expect(await passes([model, unit("long", 100)])).toBe(false);
    expect(await passes([model])).toBe(true);
    expect(await passes([unit("good", 1), unit("long", 100)], true)).toBe(false);
    expect(await passes([unit("good", 1), unit("wrong", 1, 1)])).toBe(false);
  });

  it("keeps a failure until its unit passes", async () => {
    const nights = Object.assign(new Nights(), { isBusy: true });
    await nights.run(1, [unit("a", 1, 1)]);
    for (const unchecked of [{ ...unit("a", 1), isTimed: true }, unit("a", 1, 3), unit("a", 100)]) {
      expect((await nights.run(1, [unchecked])).commands).toHaveLength(1);
      expect(nights.entries.get("a")).toMatchObject({ result: "FAILED", again: "1 1 " });
    }
    await nights.run(2, [unit("a", 1)]);
    expect(nights.entries.get("a")?.result).toBe("ok");
  });

  it("runs mutants on all cores, and nothing beside other units", async () => {
    const units = ["m1", "test", "m2", "m3"].map((name) => ({ ...unit(name, 1), sharesMachine: name !== "test" }));
    const { commands } = await new Nights().run(1, units);
    expect(commands.map(({ name }) => name)).toEqual(["m1", "m2", "m3", "test"]);
    expect([commands[1]?.beside, commands[3]?.beside]).toEqual([1, 0]);
  });

  it("reaches a unit that needs the whole machine, although an older mutant never fits", async () => {
    const mutants = Array.from({ length: 40 }, (_, i) => ({ ...unit(`m${i}`, 5), sharesMachine: true }));
    const tooLong = { ...unit("too long", 600), minutes: 10, sharesMachine: true };
    const { named } = await new Nights().run(1, [tooLong, unit("test", 5), ...mutants]);
    expect(named("ok")).toContain("test");
  });
});

describe("the results", () => {
  const git = (cwd: string, ...words: string[]): string =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=", "-c", "commit.gpgsign=false", ...words], {
      cwd,
      encoding: "utf8",
    }).trim();
  const resultsOf = (checkout: string): Results => new Results(join(checkout, RESULTS_FILE), checkout);

  function commit(checkout: string, file: string): string {
    writeFileSync(join(checkout, file), "");
    git(checkout, "add", "--all");
    git(checkout, "commit", "--message", file);
    return git(checkout, "rev-parse", "--short=8", "HEAD");
  }

  function newCheckout(): [checkout: string, commit: string] {
    const checkout = temporaryDirectory();
    git(checkout, "init", "--quiet");
    mkdirSync(join(checkout, ".ci"));
    return [checkout, commit(checkout, "code.js")];
  }

  it("let a second clone continue, and name the commit of each", async () => {
    const [[first, tested], second] = [newCheckout(), temporaryDirectory()];
    const nights = Object.assign(new Nights(), { results: resultsOf(first) });
    const units = ["a", "b", "c"].map((name) => unit(name, 40));
    await nights.run(1, units);
    const later = commit(first, "more.js");
    git(second, "clone", "--quiet", first, ".");
    nights.results = resultsOf(second);
    expect((await nights.run(1.9, units)).named("ok")).toEqual(["b", "c"]);
    expect(units.map(({ name }) => resultsOf(second).recall(name)?.commit)).toEqual([tested, later, later]);
  });

  it("count for a release only with the same code, or since a named commit", () => {
    const [checkout, tested] = newCheckout();
    const results = ["ok", "FAILED", "left out", "not reached"] as const;
    const passed = (since?: string): string[] => {
      const stored = resultsOf(checkout);
      return [...results, "uncommitted"].filter((name) => stored.hasPassed(name, since));
    };
    for (const result of results) resultsOf(checkout).keep(result, { result, at: 1, seconds: 1 });
    commit(checkout, "CHANGELOG.md");
    expect(passed()).toEqual(["ok"]);
    writeFileSync(join(checkout, "fix.js"), "");
    resultsOf(checkout).keep("uncommitted", { result: "ok", at: 1, seconds: 1 });
    expect(passed()).toEqual([]);
    const fixed = commit(checkout, "fix.js");
    expect([passed(), passed(tested), passed(fixed)]).toEqual([[], ["ok"], []]);
  });

  it("of deep checks count only if their last run has passed since the previous release", () => {
    const [checkout, released] = newCheckout();
    const keep = (name: string, result: "ok" | "FAILED" = "ok"): void =>
      resultsOf(checkout).keep(name, { result, at: 1, seconds: 1 });
    keep("old");
    writeFileSync(join(checkout, "CHANGELOG.md"), `## 2.0.0\n\n## 1.0.0, commit ${released}\n`);
    commit(checkout, "next.js");
    for (const name of ["new", "broken"]) keep(name);
    keep("broken", "FAILED");
    writeFileSync(join(checkout, "fix.js"), "");
    keep("uncommitted");
    commit(checkout, "fix.js");
    const stored = resultsOf(checkout);
    const names = ["old", "new", "broken", "uncommitted", "never run"];
    expect(names.filter((name) => stored.hasPassedSinceRelease(name))).toEqual(["new"]);
  });

  it("of checks that are gone are dropped, and those of other steps stay", () => {
    const [checkout] = newCheckout();
    const names = ["mutants: kept", "mutants: gone", "model: other"];
    for (const name of names) resultsOf(checkout).keep(name, { result: "FAILED", at: 1, seconds: 1 });
    resultsOf(checkout).keepOnly(["mutants: kept", "mutants: new"]);
    expect(names.filter((name) => resultsOf(checkout).recall(name))).toEqual(["mutants: kept", "model: other"]);
  });
});

describe("a command", () => {
  it("is ended at its limit, and fails if its program is missing", async () => {
    const log = join(temporaryDirectory(), "log");
    expect(await runLimited(["sleep", "1000"], { log, limitSeconds: 0.01 })).toMatchObject({ wasEnded: true });
    expect((await runLimited(["/nowhere"], { log, limitSeconds: 1000 })).code).not.toBe(0);
  });

  it("leaves no process and no temporary file", async () => {
    const log = join(temporaryDirectory(), "log");
    const interrupt = new AbortController();
    const script = "(sleep 1000 & echo $!); setsid sleep 1000 & echo $!; mktemp; wait";
    const exit = runLimited(["sh", "-c", script], { log, limitSeconds: 1000, signal: interrupt.signal });
    await until("it has started all", () => readFileSync(log, "utf8").includes("nightly-"));
    interrupt.abort();
    const [orphan, detached, file = "."] = (await exit).output.split("\n");
    await until("all have ended", () => !isAlive(Number(orphan)) && !isAlive(Number(detached)));
    expect(existsSync(file)).toBe(false);
  });
});
