// Equal watches share their requests, and the watch of a key outlasts an outage.
import { expect, it, onTestFinished, vi } from "vitest";
import { SharedWaits } from "../../../src/api/calls/shared-waits.ts";
import { ManyKeys } from "../../../src/api/node/many-keys.ts";
import { SingleKeys } from "../../../src/api/node/single-keys.ts";
import { userKey } from "../../../src/base/key.ts";
import { type KeyState, PlogError, type Versioned, type Watch } from "../../../src/index.ts";
import { onNodeAndClient } from "./node-and-client.ts";

const nextOfAll = (watches: readonly Watch[]): Promise<KeyState[]> =>
  Promise.all(watches.map(async (watch) => (await watch.next()).value as KeyState));

onNodeAndClient("a change costs equal watches one request, and each has its own value", async ({ sim, db, other }) => {
  const waits = vi.spyOn(SingleKeys.prototype, "waitForChange");
  const reads = vi.spyOn(ManyKeys.prototype, "readForWatch");
  onTestFinished(() => [waits, reads].forEach((spy) => spy.mockRestore()));
  await db.set("room/7", "old");
  const ofKey = Array.from({ length: 20 }, () => db.watch("room/7"));
  const ofPrefix = Array.from({ length: 20 }, () => db.watch({ prefix: "room/", initial: true }));
  const all = [...ofKey, ...ofPrefix];
  await nextOfAll(all);
  waits.mockClear();
  const leaving = ofKey[0]?.next();
  const changed = nextOfAll(all.slice(1));
  await sim.sleep(100);
  ofKey[0]?.close();
  reads.mockClear();
  await other.set("room/7", "new");
  const states = await changed;
  expect([await leaving, ...new Set(states.map(({ value }) => String(value)))]).toEqual([{ done: true }, "new"]);
  expect(new Set(states.map(({ value }) => value?.buffer)).size).toBe(states.length);
  expect([waits.mock.calls.length, reads.mock.calls.length]).toEqual([1, 1]);
  for (const watch of all) watch.close();
});

it("gives a watch that has seen a later absence no state from before it", async () => {
  const answers: ((found: Versioned) => void)[] = [];
  const waits = new SharedWaits(() => new Promise((resolve) => answers.push(resolve)));
  const [early, late] = [0, 1].map(() => waits.wait(userKey("k"), 0, new AbortController().signal));
  const stateOf = (version: number): Versioned => ({ value: Buffer.of(), version, expiresAtMs: undefined });
  answers[0]?.(stateOf(1));
  expect(await early).toMatchObject({ version: 1 });
  answers[1]?.(stateOf(3));
  expect(await late).toMatchObject({ version: 3 });
});

onNodeAndClient("the watch of a key outlasts the loss of its majority", async ({ sim, db, other, cutAll }) => {
  const begun = db.watch("warm");
  const closed = db.watch("warm");
  await nextOfAll([begun, closed]);
  cutAll();
  const states = Promise.all([nextOfAll([begun]), nextOfAll([db.watch("absent")])]);
  const unbegun = db.watch("warm");
  const endings = Promise.all([closed.next(), unbegun.next()]);
  const leader = db.election("leader").observe().next();
  await expect(leader).rejects.toMatchObject({ code: "NOQUORUM" });
  await sim.sleep(10_000);
  const closedMs = sim.now();
  closed.close();
  unbegun.close();
  expect([await endings, sim.now()]).toEqual([[{ done: true }, { done: true }], closedMs]);
  sim.heal();
  await sim.sleep(5000);
  await other.set("warm", "after");
  expect((await states).flat().map(({ value }) => String(value))).toEqual(["after", "null"]);
});

onNodeAndClient("equal watches share their requests in an outage too", async ({ sim, db, other, cutAll }) => {
  const watches = Array.from({ length: 100 }, () => db.watch("warm"));
  await nextOfAll(watches);
  const changed = nextOfAll(watches);
  const spies = [vi.spyOn(SingleKeys.prototype, "get"), vi.spyOn(SingleKeys.prototype, "waitForChange")];
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  cutAll();
  await sim.sleep(15_000);
  sim.heal();
  await sim.sleep(5000);
  await other.set("warm", "after");
  expect(new Set((await changed).map(({ value }) => String(value)))).toEqual(new Set(["after"]));
  expect(spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0)).toBeLessThan(watches.length);
});

onNodeAndClient("the watch of a key outlasts overload, but not the limit of waits", async ({ sim, db }) => {
  const waits = vi.spyOn(SingleKeys.prototype, "waitForChange");
  onTestFinished(() => waits.mockRestore());
  const watch = db.watch("warm");
  await watch.next();
  for (let count = 0; count < 3; count++) waits.mockRejectedValueOnce(new PlogError("BUSY", "overloaded"));
  const changed = watch.next();
  await sim.sleep(2000);
  await db.set("warm", "new");
  expect(String((await changed).value?.value)).toBe("new");
  waits.mockRejectedValue(new PlogError("BUSY", "too many calls wait for changes"));
  await expect(watch.next()).rejects.toMatchObject({ code: "BUSY" });
});
