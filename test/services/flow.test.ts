// Goal: a slow node gets rounds that it can complete in time, and any other one gets full rounds. Method: models of their time.
import { expect, it } from "vitest";
import { Flow } from "../../src/services/common/flow.ts";

const [FULL, REQUEST_MS] = [256, 3000];

const newFlow = (): Flow => new Flow({ first: 32, requestMs: REQUEST_MS }, new Set());

/** The sizes of twenty rounds in a row. */
function sizes(flow: Flow, msOf: (commands: number) => number): number[] {
  return Array.from({ length: 20 }, () => {
    const commands = Math.min(FULL, flow.beginRound());
    flow.onRound(commands, 1000 * msOf(commands));
    return commands;
  });
}

it("keeps the rounds of a starved node within the timeout, and enlarges them when it recovers", () => {
  const flow = newFlow();
  expect(50 * Math.max(...sizes(flow, (commands) => 50 * commands))).toBeLessThan(REQUEST_MS);
  expect(sizes(flow, (commands) => commands / 10)[15]).toBe(FULL);
});

it("takes a burst in small rounds at a new node, although the first ones are quick", () => {
  const firstRounds = sizes(newFlow(), () => 1).slice(0, 5);
  expect(firstRounds.reduce((sum, commands) => sum + commands)).toBeGreaterThan(FULL);
  expect(Math.max(...firstRounds)).toBeLessThan(FULL / 2);
});

it("reaches full rounds if their time comes from distance", () => {
  expect(sizes(newFlow(), () => 0.3 * REQUEST_MS).at(-1)).toBe(FULL);
});

it("divides the window among the busy connections, and halves it after a slow round or a large loss", () => {
  const flow = new Flow({ requestMs: REQUEST_MS }, new Set());
  flow.backlogs = 4;
  flow.onRound(3, 1000, 1);
  expect(flow.beginRound()).toBe(FULL / 4);
  flow.onRound(FULL / 4, 300_000);
  expect(flow.beginRound()).toBe(FULL / 8);
  flow.onRound(FULL / 8, 1000, 1);
  expect(flow.beginRound()).toBe(FULL / 16);
  expect(sizes(flow, () => 1).at(-1)).toBeGreaterThan(FULL / 16);
});

it("lets a few callers wait for each other only if no other connection is busy", () => {
  const flow = Object.assign(newFlow(), { backlogs: 1 });
  expect([flow.mayLinger(4, true), flow.mayLinger(4, false), flow.mayLinger(16, false)]).toEqual([true, false, true]);
});

const LOAD = {
  leastWriteUs: () => 500,
  hasAwaitedSpace: () => false,
  commitsJointly: () => false,
};

it("with joint commits, gives many connections rounds until they conflict", () => {
  const load = { ...LOAD, commitsJointly: () => true };
  const flow = Object.assign(new Flow({ requestMs: REQUEST_MS, load }, new Set()), { backlogs: 50 });
  flow.beginRound();
  expect(flow.crowd()).toBeNull();
  flow.onRound(20, 1000, 1);
  expect(flow.crowd()).toBe("conflicts");
});

it("with intents, gives many connections rounds only on a slow disk, and only while they do not conflict", () => {
  let leastWriteUs = 500;
  const load = { ...LOAD, leastWriteUs: () => leastWriteUs };
  const flow = new Flow({ requestMs: REQUEST_MS, load }, new Set());
  const stateWith = (backlogs: number): string => {
    Object.assign(flow, { backlogs }).beginRound();
    return Object.values(flow.report(0)).join(" ");
  };
  expect([7, 8].map(stateWith)).toEqual(["normal none", "crowded backlogs"]);
  leastWriteUs = 8500;
  expect(stateWith(50)).toBe("normal none");
  flow.onRound(3, 1000, 1);
  expect(stateWith(50), "a small round has lost").toBe("normal none");
  flow.onRound(20, 1000, 1);
  expect([7, 50].map(stateWith)).toEqual(["normal none", "crowded conflicts"]);
  for (let rounds = 0; rounds < 10_000; rounds++) flow.beginRound();
  expect(stateWith(50)).toBe("normal none");
});

it.each([true, false])("a node that completes nothing has stalled, unless its writes wait for merge: %s", (waits) => {
  const load = { ...LOAD, hasAwaitedSpace: () => waits };
  const flow = new Flow({ requestMs: 3000, load }, { size: 1 });
  expect([flow.shedsOverdue(false, 0), flow.report(0).reason]).toEqual(waits ? [false, "queue"] : [true, "stall"]);
});
