// Goal: replicas of different groups reach each other while slots move, also on one node, and a question for their progress
// always ends. Method: the channels of three nodes on virtual time, with relays that are connected by calls.
import { expect, it } from "vitest";
import { ByteReader, ByteWriter, joinPieces } from "../../../src/base/cursor.ts";
import { decodeMoveCall, encodeMoveCall, type MoveCall } from "../../../src/replica/moves/move-call.ts";
import type { RelayMessage } from "../../../src/codec/control.ts";
import type { MemberProgress } from "../../../src/replica/moves/agreement.ts";
import type { MoveMessage } from "../../../src/replica/moves/exchange.ts";
import { fixedMap } from "../../../src/map/cluster-map.ts";
import { withGroup } from "../../../src/map/map-changes.ts";
import { KnownMap } from "../../../src/map/known-map.ts";
import { MoveChannel } from "../../../src/replica/moves/move-channel.ts";
import { Relay } from "../../../src/mesh/relay.ts";
import { ProcessSwitch } from "../../../src/sim/process-switch.ts";
import { VirtualClock, VirtualTime } from "../../../src/sim/virtual-time.ts";
import { encodeMap, SLOTS } from "../../../src/map/index.ts";

const NODES = ["n1", "n2", "n3"];
const SLOTS_OF_MOVE = { first: 5, last: 9 };
const QUERY = { ...SLOTS_OF_MOVE, mayFreeze: true, token: 2 ** 47, version: 3 };
const MESSAGE: MoveMessage = { type: "horizons-query", query: 1, ...SLOTS_OF_MOVE };
const PROGRESS: MemberProgress = {
  isWhole: true,
  isIndexed: false,
  isQuiet: true,
  frozen: { id: 3, digest: "ab", horizon: 2 ** 40 },
  missingKeys: -1,
  copy: "",
  hasImported: false,
  keys: 7,
  freeBytes: 2 ** 41,
  mapVersion: 12,
};

/** Group 0 has n1, and group 1 all three nodes. */
function cacheWithMap(): KnownMap {
  const first = fixedMap([{ number: 0, space: 0, members: ["n1"], first: 0, last: SLOTS - 1 }]);
  const map = withGroup(first, NODES);
  if (typeof map === "string") throw new Error(map);
  const cache = new KnownMap();
  cache.offer(encodeMap({ ...map, lineage: "test" }));
  return cache;
}

function world() {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, new ProcessSwitch(), { wallOffsetMs: 0 });
  const received: string[] = [];
  const cut = new Set<string>();
  const relays = NODES.map((id) => new Relay(NODES, id, [NODES]));
  const channels = relays.map((relay, at) => {
    const nodeId = NODES[at] ?? "";
    relay.add({
      nodeIds: NODES,
      sendRelay: (peer: number, message: RelayMessage) => {
        if (cut.has(nodeId)) return false;
        clock.after(1, () => relays[peer]?.receive(message));
        return true;
      },
    });
    const replicaOf = (group: number) => {
      if (group === 0 && nodeId !== "n1") return undefined;
      return {
        receiveMove: (from: { group: number; replica: number }, message: MoveMessage) => {
          received.push(`${nodeId}/${group} ${message.type} from ${from.group}/${from.replica}`);
        },
        moveProgress: () => PROGRESS,
        hasMoveNews: () => true,
      };
    };
    return new MoveChannel({ nodeId, relay, map: cacheWithMap(), clock, replicaOf, firstCall: 0 });
  });
  const pass = (ms: number): void => time.runUntil(time.nowUs + ms * 1000);
  return { channels, received, cut, pass };
}

it("delivers messages to other nodes and to another replica of the same node", () => {
  const { channels, received, pass } = world();
  const parts = channels[0]?.partsOf({ group: 0, replica: 0 });
  for (const replica of [0, 1, 2, 3]) parts?.send({ group: 1, replica }, MESSAGE);
  expect(received).toEqual([]);
  pass(10);
  expect(received.toSorted()).toEqual(["n1/1", "n2/1", "n3/1"].map((to) => `${to} horizons-query from 0/0`));
});

it("ignores messages in the name of another node's replica", () => {
  const { channels, received, pass } = world();
  channels[1]?.partsOf({ group: 0, replica: 0 }).send({ group: 1, replica: 2 }, MESSAGE);
  pass(10);
  expect(received).toEqual([]);
});

it("reports the progress of a replica, and null for one that is missing or does not answer", () => {
  const { channels, cut, pass } = world();
  const answers: (MemberProgress | null)[] = [];
  const ask = (node: string, group: number): void => {
    channels[1]?.askProgress(node, group, QUERY, (progress) => answers.push(progress));
    pass(10);
  };
  ask("n1", 0);
  ask("n2", 1);
  ask("n3", 0);
  expect(answers).toEqual([PROGRESS, PROGRESS, null]);
  cut.add("n1");
  ask("n1", 0);
  expect(answers).toHaveLength(3);
  pass(1000);
  expect(answers[3]).toBeNull();
  ask("n1", 0);
  channels[1]?.close();
  expect(answers).toHaveLength(5);
});

it("reads calls as they were written, and nothing if their end is missing", () => {
  const member = { group: 3, replica: 2 };
  const calls: readonly MoveCall[] = [
    { type: "message", from: member, to: { group: 70, replica: 0 }, message: MESSAGE },
    { type: "progress-query", number: 9, group: 4, query: QUERY },
    { type: "progress", number: 9, progress: PROGRESS },
    { type: "progress", number: 9, progress: { ...PROGRESS, frozen: null, copy: "cd" } },
    { type: "progress", number: 2 ** 40, progress: null },
  ];
  for (const call of calls) {
    const out = new ByteWriter();
    encodeMoveCall(out, call);
    const bytes = joinPieces(out.pieces());
    expect(decodeMoveCall(new ByteReader(bytes))).toEqual(call);
    for (let length = 0; length < bytes.length; length++) {
      expect(decodeMoveCall(new ByteReader(bytes.subarray(0, length)))).toBeNull();
    }
  }
});
