// Tokens only rise, and no write with an old token follows one with a newer (K1 to K3). PLOGDB_SEED chooses other faults.
import { expect, it, onTestFinished, vi } from "vitest";
import { NodeLock } from "../../../src/api/locks/lock.ts";
import { Workspace } from "../../../src/executor/workspace.ts";
import { LastingService } from "../../../src/sim/lasting-service.ts";
import { runLocks } from "./run.ts";

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const SEEDS = process.env.PLOGDB_LONG === "1" ? 200 : 2;
const { stampOf } = Workspace.prototype;
const { write } = LastingService.prototype;

const MUTANTS = {
  "K1: a token begins anew with each life of the key": () =>
    vi.spyOn(Workspace.prototype, "stampOf").mockImplementation(function (this: Workspace, key) {
      const stamp = stampOf.call(this, key);
      return this.string(key)?.length === 0 ? 1 : stamp;
    }),
  "K2: a release has no condition": () =>
    vi.spyOn(LastingService.prototype, "write").mockImplementation(function (
      this: LastingService,
      key,
      given,
      ...rest
    ) {
      write.call(this, key, given.kind === "remove" ? { kind: "delete" } : given, ...rest);
    }),
  "K3: a host drops the fence of a batch": () => {
    const parse = JSON.parse.bind(JSON);
    return vi
      .spyOn(JSON, "parse")
      .mockImplementation((text, reviver): unknown => parse(text.replace(/\["fence",[^\]]*\]\],/, ""), reviver));
  },
};

it.each(["nodes", "clients"] as const)(
  `holds at %s under pauses, partitions, wrong clocks and restarts (PLOGDB_SEED=${SEED})`,
  {
    tags: "slow",
    timeout: 300_000 + 5000 * SEEDS,
  },
  async (through) => {
    const faults = new Set<string>();
    let fenced = 0;
    for (let seed = SEED; seed < SEED + SEEDS; seed++) {
      const report = await runLocks(seed, through);
      expect(report.violations, `seed ${seed}`).toEqual([]);
      expect(report.grants, `seed ${seed}`).toBeGreaterThan(1);
      for (const kind of Object.keys(report.faults)) faults.add(kind);
      fenced += report.fenced;
    }
    expect([...faults]).toEqual(expect.arrayContaining(["pause", "isolate", "clock-jump", "kill"]));
    expect(fenced).toBeGreaterThan(0);
  },
);

it.each(Object.entries(MUTANTS))("catches the mutant %s", { tags: "slow" }, async (_, apply) => {
  const mutant = apply();
  onTestFinished(() => mutant.mockRestore());
  let violations: readonly string[] = [];
  for (let seed = 1; seed <= 10 && violations.length === 0; seed++) ({ violations } = await runLocks(seed));
  expect(violations).not.toEqual([]);
});

it("notices a lock that renews itself after its release", { tags: "slow" }, async () => {
  const mutant = vi.spyOn(NodeLock.prototype, "release").mockResolvedValue(false);
  onTestFinished(() => mutant.mockRestore());
  expect((await runLocks(1)).violations).toContain("a: it is held by nobody");
});
