// Goal: writes that a move of slots has held back take effect before later writes of their key (P15, M4). Method: real
// replicas on virtual time. A range closes and opens again, and a further write arrives in the turn in which it opens.
import { expect, it, onTestFinished } from "vitest";
import { SLOTS } from "../../src/base/hash-slot.ts";
import { beginCopy, close, reopen } from "../../src/map/map-changes.ts";
import { MovingGroups } from "../verification/moves/groups.ts";
import { KEY, Pipelined } from "../router/pipelined.ts";
import { read, runUntil, textOf } from "./harness.ts";

const ALL = { first: 0, last: SLOTS - 1 };

it.each([
  ["is still at work on an earlier write", 1000, "waits"],
  ["was dropped meanwhile", 1, "ok"],
])("held writes keep their order when the range opens again, and the key instance %s", (_, slowness, first) => {
  const groups = new MovingGroups({ seed: 1, sizes: [3, 3], ranges: 1, log: () => undefined });
  onTestFinished(() => groups.end());
  for (const group of groups.groups) group.startAll();
  for (const group of groups.groups) expect(group.runUntilServing(3000)).toBe(true);
  const [old] = groups.groups;
  const node = old?.node(0) ?? null;
  if (old === undefined || node === null) throw new Error("the old group serves");
  expect(groups.write(groups.map, beginCopy(groups.map, ALL, 1))).toBe(true);
  old.run(50);

  for (const replica of [0, 1, 2]) old.slowDisk(replica, slowness);
  const client = new Pipelined(node);
  client.append();
  old.run(5);
  expect(groups.write(groups.map, close(groups.map, ALL, 7))).toBe(true);
  groups.inform(0, 0);
  client.append();
  client.append();
  old.run(20);
  expect(client.outcomes).toEqual([first, "waits", "waits"]);

  client.append();
  expect(groups.write(groups.map, reopen(groups.map, ALL))).toBe(true);
  groups.inform(0, 0);
  for (const replica of [0, 1, 2]) old.slowDisk(replica, 1);
  runUntil(old, 3000, () => client.isAnswered);
  expect(client.outcomes).toEqual(["ok", "ok", "ok", "ok"]);
  expect(textOf(read(old, 1, KEY))).toBe("1234");
});
