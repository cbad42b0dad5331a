// Goal: a register stays small, and its compaction neither loses nor invents a ruling (J3, J6).
import * as fc from "fast-check";
import { expect, it } from "vitest";
import type { Ruling, Serial } from "../../src/codec/joint.ts";
import { encodeVerdicts, type VerdictRun } from "../../src/codec/verdicts.ts";
import { compacted, rulingOn, runOf } from "../../src/replica/joint/verdict-runs.ts";

/** "unanimous" has committed without the register, and "open" has no ruling yet. */
const FATES = ["open", "unanimous", "commit", "abort", "intents", "sure", "sure commit", "sure intents"] as const;
type Fate = (typeof FATES)[number];

const idAt = (at: number): Serial => ({ incarnation: 1 + Math.floor(at / 30), sequence: 1 + (at % 30) });

function rulingsOf(fate: Fate): Ruling[] {
  return fate === "open" || fate === "unanimous" ? [] : (fate.split(" ") as Ruling[]);
}

it("keeps each ruling, and adds only commits that are known", async () => {
  await fc.assert(
    fc.property(fc.array(fc.constantFrom(...FATES), { maxLength: 60, size: "max" }), (fates) => {
      const isCommitted = ({ incarnation, sequence }: Serial): boolean =>
        fates[30 * (incarnation - 1) + sequence - 1] === "unanimous";
      let runs: VerdictRun[] = [];
      for (const step of [0, 1]) {
        const added = fates.flatMap((fate, at) =>
          rulingsOf(fate)
            .slice(step, step + 1)
            .map((one) => runOf(idAt(at), one)),
        );
        runs = compacted(runs.concat(added.reverse()), isCommitted);
      }
      for (const [at, fate] of fates.entries()) {
        const allowed = fate === "unanimous" ? [null, "commit"] : [rulingsOf(fate).at(-1) ?? null];
        expect(allowed).toContain(rulingOn(idAt(at), runs));
      }
    }),
  );
});

it("needs one run for shares between commits that had no register", () => {
  const shares = Array.from({ length: 2000 }, (_, at) => runOf({ incarnation: 1, sequence: 2 * at + 1 }, "commit"));
  expect(compacted(shares, () => true)).toEqual([{ incarnation: 1, first: 1, last: 3999, verdict: "commit" }]);
});

it("packs a change of the verdict into one byte", () => {
  const runs = Array.from({ length: 200 }, (_, at) =>
    runOf({ incarnation: 1, sequence: 1e6 + at }, at % 2 ? "commit" : "abort"),
  );
  expect(encodeVerdicts(runs).length).toBeLessThan(210);
});
