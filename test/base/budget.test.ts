// Goal: the rules B1 to B4. Method: workers that take all that they get, on virtual time.
import { expect, it } from "vitest";
import { Budget, type WorkKind } from "../../src/base/budget.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";

const BEAT_MS = 4;

class Node {
  readonly time = new VirtualTime();
  readonly budget = new Budget(new VirtualClock(this.time, { enter: (run) => run() }, { wallOffsetMs: 0 }));
  hasClients = true;
  lateTicks = 0;
  onBeat = (): void => undefined;
  onStep = (): void => undefined;

  /** Returns the share of the time that each kind got, in steps of 100 µs. */
  run(ms: number, ...kinds: WorkKind[]): number[] {
    const { time, budget } = this;
    const steps = kinds.map(() => 0);
    for (let passed = 0; passed < ms; passed += BEAT_MS) {
      time.runUntil(time.nowUs + BEAT_MS * 1000);
      if (this.hasClients) budget.onRequest();
      budget.signal.onBeat(budget.advance(), this.lateTicks, true);
      this.onBeat();
      for (const [at, kind] of kinds.entries()) {
        for (let left = BEAT_MS * 10; left > 0 && budget.account(kind).mayWork(); left--) {
          budget.account(kind).spend(100);
          steps[at] = (steps[at] ?? 0) + 1;
          this.onStep();
        }
      }
    }
    return steps.map((count) => count / 10 / ms);
  }
}

it("sets no limit without clients, and does not take its own requests for theirs", () => {
  const node = Object.assign(new Node(), { hasClients: false, lateTicks: 20 });
  node.onBeat = () => node.budget.account("flush").run(() => node.budget.onRequest());
  expect(node.run(1000, "flush")).toEqual([1]);
});

it("rises slowly while nobody waits, and falls within a second when clients do", () => {
  const node = new Node();
  node.run(10_000);
  expect(node.run(1000, "backup")[0]).toBeLessThan(0.2);
  node.run(10_000, "backup");
  expect(node.run(1000, "backup")[0]).toBeCloseTo(0.75, 1);
  node.lateTicks = 3;
  node.run(1000, "backup");
  expect(node.run(1000, "backup")[0]).toBeCloseTo(0.05);
});

it("nearly stops cleaning in an overload, but not because another program takes the processor", () => {
  const node = Object.assign(new Node(), { lateTicks: 6 });
  node.run(1000, "expiry");
  expect(node.run(2000, "expiry")[0]).toBeCloseTo(0.005, 3);
  node.run(1000, "backup");
  expect(node.run(2000, "backup")[0]).toBeCloseTo(0.05);
  node.hasClients = false;
  node.onBeat = () => {
    if (node.budget.clock.tick() % 40 < BEAT_MS) node.budget.onRequest();
  };
  node.run(1000, "expiry");
  expect(node.run(2000, "expiry")[0]).toBeCloseTo(0.05);
});

it("restores a lost disk with more than the least share", () => {
  const node = Object.assign(new Node(), { lateTicks: 3 });
  node.budget.account("repair").debt.add(() => ({ waiting: 0, lacksCopies: true }));
  node.run(2000, "repair");
  expect(node.run(2000, "repair")[0]).toBeCloseTo(0.13);
});

it("gives repair most of one common share, and starves no other kind", () => {
  const node = Object.assign(new Node(), { lateTicks: 3 });
  const [repair = 0, backup = 0, expiry = 0] = node.run(10_000, "repair", "backup", "expiry");
  expect(repair + backup + expiry).toBeCloseTo(0.05);
  expect(repair).toBeGreaterThan(2 * (backup + expiry));
  expect(expiry).toBeGreaterThan(0.004);
});

it("obeys a peer whose clients wait, until its reports end", () => {
  const node = Object.assign(new Node(), { hasClients: false });
  node.onBeat = () => node.budget.signal.onReport(node.budget.clock.tick(), "n2", { hasClients: true, waitUs: 3000 });
  expect(node.run(2000, "repair")[0]).toBeCloseTo(0.05);
  node.onBeat = () => undefined;
  node.run(500);
  expect(node.run(1000, "repair")).toEqual([1]);
});

it.each([
  ["came at once keeps the least share", 0, 0.05, false],
  ["keeps growing gets the share that it needs", 8, 0.2, false],
  ["needs still more slows the writers", 16, 0.4, true],
])("a debt that %s", (_, addedPerBeat, share, isBraking) => {
  const node = Object.assign(new Node(), { lateTicks: 3 });
  let waiting = 1_000_000;
  node.budget.account("collection").debt.add(() => ({ waiting, mostGrowth: 50_000 }));
  node.budget.account("collection").debt.add(() => ({ waiting: 5 })); // a calm group of the same node
  node.onBeat = () => void (waiting += addedPerBeat);
  node.onStep = () => void (waiting -= 1);
  node.run(100_000, "collection");
  expect(node.run(5000, "collection")[0]).toBeCloseTo(share);
  expect(waiting).toBeLessThan(1_060_000);
  expect(node.budget.brakeTicks > 0).toBe(isBraking);
  node.run(12_000);
  expect(node.budget.brakeTicks).toBe(0);
});

it("runs awaited work in order, and within its time limit", () => {
  const node = Object.assign(new Node(), { lateTicks: 3 });
  const account = node.budget.account("backup");
  const ran: number[] = [];
  node.run(100);
  for (const number of [1, 2, 3]) account.whenFree(200, () => account.spend(50_000 * ran.push(number)));
  node.run(150);
  expect(ran).toEqual([1]);
  node.run(60);
  expect(ran).toEqual([1, 2, 3]);
});
