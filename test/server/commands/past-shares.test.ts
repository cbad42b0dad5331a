// Goal: the masters in a cluster client's list together scan all slots, whichever of them it has dropped during a rolling restart.
// Method: the bookkeeping of six nodes in two groups, on virtual time.
import { expect, it } from "vitest";
import { type Member, sharesOf } from "../../../src/server/state/cluster-view.ts";
import { PastShares } from "../../../src/server/state/past-shares.ts";
import { VirtualClock, VirtualTime } from "../../../src/sim/virtual-time.ts";

const NODES = [0, 1, 2, 3, 4, 5];
const SLOTS = 12;

function startNodes() {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 });
  const down = new Set<number>();
  const pass = (seconds: number): void => time.runUntil(time.nowUs + seconds * 1e6);
  const start = (self: number): PastShares => {
    const memberOf = (node: number): Member => ({
      ...{ id: String(node), host: "", port: 1, peerPort: 2, isSelf: node === self, isSlow: false, isDrained: false },
      health: down.has(node) ? "failed" : "online",
    });
    const view = () =>
      [0, 3].flatMap((at) => sharesOf({ first: 2 * at, last: 2 * at + 5 }, NODES.slice(at, at + 3).map(memberOf)));
    const shares = new PastShares();
    shares.watch(clock, () => shares.observe(view(), clock.tick()));
    return shares;
  };
  const nodes = NODES.map(start);
  pass(20);
  const connect = () => ({ connectedTick: clock.tick(), routedTick: clock.tick() });
  const client = connect();
  const restart = (node: number): void => {
    down.add(node);
    pass(1);
    down.delete(node);
    (nodes[node] = start(node)).onRestarted(clock.tick());
    pass(1);
  };
  /** The slots of a page at each of these masters. */
  const scan = (masters: readonly number[], asker = client, from = 0): number[] =>
    masters.flatMap((node) => {
      if (from === 0) nodes[node]?.onScanBegun(asker, clock.tick());
      const found = nodes[node]?.scannedBy(asker, [], from) ?? [];
      nodes[node]?.onPage(asker, from, from + 1);
      return found.flatMap(({ first, last }) => Array.from({ length: last - first + 1 }, (_, at) => first + at));
    });
  const ask = (): void => {
    for (const node of nodes) node.onAskedForMasters(client, clock.tick());
  };
  return { down, pass, connect, restart, scan, ask };
}

it.each(["01234", "03142", "54321"])("covers the masters that ioredis drops, in the order %s", (order) => {
  const { down, restart, scan } = startNodes();
  let masters = NODES;
  expect(scan(masters)).toHaveLength(SLOTS);
  for (const node of order.split("").map(Number)) {
    down.add(node);
    masters = masters.filter((one) => one !== node);
    expect(new Set(scan(masters)).size, `just after the end of ${node}`).toBe(SLOTS);
    restart(node);
    expect(new Set(scan(masters)).size, `after the return of ${node}`).toBe(SLOTS);
  }
});

it("covers a master whose stand-ins have restarted, and lists no other group for a new connection", () => {
  const { connect, restart, scan } = startNodes();
  for (const node of NODES) restart(node);
  expect(new Set(scan([1, 2], connect()))).toEqual(new Set([0, 1, 2, 3, 4, 5]));
});

it("completes a scan of an old list after a new question, and lists each slot once in the next scan", () => {
  const { restart, scan, ask } = startNodes();
  restart(0);
  scan(NODES.slice(1));
  ask();
  expect(new Set(scan(NODES.slice(1), undefined, 1)).size).toBe(SLOTS);
  expect([scan(NODES).length, scan(NODES, undefined, 1).length]).toEqual([SLOTS, SLOTS]);
});

it("covers an old list for five minutes if a connection asks again before its scan begins", () => {
  const { down, pass, scan, ask } = startNodes();
  down.add(0);
  ask();
  pass(1);
  down.delete(0);
  pass(1);
  ask();
  expect(new Set(scan(NODES.slice(1))).size).toBe(SLOTS);
  pass(301);
  expect(scan(NODES)).toHaveLength(SLOTS);
});
