// Goal: a commit passes its stages in order, and gets one verdict. Method: direct calls.
import { expect, it } from "vitest";
import { enterStage, hasEnded, type Staged, takeVerdict } from "../../src/replica/joint/stage.ts";

const held = (): Staged => ({ stage: "held", verdict: null });

it("a commit has ended only when its entries are durable", () => {
  const commit = held();
  takeVerdict(commit, "commit");
  enterStage(commit, "released");
  expect(hasEnded(commit)).toBe(false);
  enterStage(commit, "ended");
  expect(hasEnded(commit)).toBe(true);
});

it.each(["released", "ended", "settled", "finished"] as const)("an undecided commit does not become %s", (stage) => {
  expect(() => enterStage(held(), stage)).toThrow(`a commit that is held does not become ${stage}`);
});

it("a commit is decided once, and only by a verdict", () => {
  const commit = held();
  expect(() => enterStage(commit, "decided")).toThrow("has a verdict");
  takeVerdict(commit, "abort");
  expect(() => takeVerdict(commit, "commit")).toThrow("one verdict");
});
