/** Goal: the verdicts on which the way of a commit depends follow the load, and do not flap (G9). Method: scripted inputs. */
import { expect, it } from "vitest";
import { Conditions } from "../../../src/executor/transactions/conditions.ts";
import { DEFAULT_COMMITS } from "../../../src/executor/tuning.ts";

const COMMIT_MS = 20;

class Scene {
  #tick = 1;
  #waitUs = 0;
  readonly conditions = new Conditions({
    clock: { tick: () => this.#tick },
    options: DEFAULT_COMMITS,
    flushUs: () => 0,
    isDistant: () => false,
    inputWaitUs: () => this.#waitUs,
  });

  /** Commits of so many keys follow each other. Returns the verdict that each has met. */
  run(ms: number, keys: number, waitUs: (isBusy: boolean, at: number) => number): boolean[] {
    return Array.from({ length: ms / COMMIT_MS }, (_, at) => {
      const isBusy = this.conditions.isBusy();
      this.conditions.onBegun(keys);
      this.#waitUs = waitUs(isBusy, at);
      this.#tick += COMMIT_MS;
      this.conditions.onEnded(keys);
      return isBusy;
    });
  }

  rest(ms: number): void {
    this.#tick += ms;
    this.#waitUs = 0;
  }
}

const PRESSED = (): number => 5000;
const CALM = (): number => 0;
const changesIn = (verdicts: readonly boolean[]): number =>
  verdicts.filter((one, at) => at > 0 && one !== verdicts[at - 1]).length;

it("a node is busy within half a second of pressure, and until some seconds after it", () => {
  const scene = new Scene();
  expect(scene.run(500, 20, PRESSED).at(-1)).toBe(true);
  expect(scene.run(15_000, 20, CALM)).not.toContain(false);
  expect(scene.run(2000, 20, CALM).at(-1)).toBe(false);
});

it("single stalls make no node busy, and keep none busy", () => {
  const scene = new Scene();
  const stalls = (_isBusy: boolean, at: number): number => (at % 25 < 5 ? 50_000 : 0);
  expect(scene.run(10_000, 20, stalls)).not.toContain(true);
  scene.run(500, 20, PRESSED);
  expect(scene.run(18_000, 20, stalls).at(-1)).toBe(false);
});

it("a load that causes pressure only with intents seldom tries them", () => {
  const scene = new Scene();
  const verdicts = scene.run(300_000, 20, (isBusy) => (isBusy ? 0 : 5000));
  expect(changesIn(verdicts), "one trial in 16 s").toBeLessThanOrEqual(2 * Math.ceil(300 / 16));
  expect(verdicts.filter((isBusy) => !isBusy).length / verdicts.length).toBeLessThan(0.02);
  scene.run(500, 20, PRESSED);
  expect(scene.run(1000, 10, CALM).at(-1), "half of that load may need shares too").toBe(true);
  expect(scene.run(1000, 2, CALM).at(-1), "a light one does not").toBe(false);
});

it("one caller of small commits makes no node busy, whatever else takes its CPU time", () => {
  expect(new Scene().run(5000, 2, PRESSED)).not.toContain(true);
});

it("a short pause of the load does not end the verdict, but a long one does", () => {
  const scene = new Scene();
  scene.run(500, 20, PRESSED);
  scene.rest(5000);
  expect(scene.conditions.isBusy()).toBe(true);
  scene.rest(15_000);
  expect(scene.conditions.isBusy()).toBe(false);
});
