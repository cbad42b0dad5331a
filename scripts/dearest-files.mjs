// A reporter for vitest: names the files that took the most processor time. test/support/setup/measure-tests.ts measures it.
// @ts-check
import { printTable } from "./steps.mjs";

const SHOWN = 20;

export default class DearestFiles {
  /** @param {readonly import("vitest/node").TestModule[]} modules */
  onTestRunEnd(modules) {
    const files = modules.flatMap((module) => {
      const { cost } = module.meta();
      const seconds = module.diagnostic().duration / 1000;
      return cost === undefined
        ? []
        : [{ name: module.relativeModuleId, figures: [cost.own + cost.processes, cost.processes, seconds] }];
    });
    if (files.length === 0) return;
    files.sort((a, b) => (b.figures[0] ?? 0) - (a.figures[0] ?? 0));
    const sums = [0, 1, 2].map((at) => files.reduce((sum, { figures }) => sum + (figures[at] ?? 0), 0));
    const rows = [...files.slice(0, SHOWN), { name: `all ${files.length}`, figures: sums }];
    printTable([
      ["dearest files", "processor s", "of started processes", "elapsed s"],
      ...rows.map(({ name, figures }) => [name, ...figures.map((figure) => figure.toFixed(1))]),
    ]);
  }
}
