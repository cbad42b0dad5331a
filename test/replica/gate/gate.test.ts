// Goal: the gate stops what a hold, a freeze or a move must stop, and gives each waiting input back once, within limits.
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { GENESIS } from "../../../src/paxos/entry.ts";
import type { Input } from "../../../src/paxos/step.ts";
import {
  Gate,
  MAX_EARLY_BYTES,
  MAX_EARLY_TICKS,
  MAX_WAITING,
  type WaitingInput,
} from "../../../src/replica/gate/gate.ts";
import { ELSEWHERE, HOLDS, OPEN } from "../../../src/replica/gate/slot-states.ts";

const KEY = userKey("k");
const RANGE = 7;
const READ: Input = { type: "read", client: 1, deadlineTick: 10 };
const request = { replica: 0, incarnation: 1, counter: 1 };
const WRITE: Input = { type: "write", client: 2, request, operation: { kind: "delete" }, deadlineTick: 20 };

function message(from: number, bytes = 0): Input {
  const entry = { ...GENESIS, bytes: new Uint8Array(bytes) };
  return { type: "message", from, message: { type: "learn", key: KEY, entry } };
}

const inputsOf = (waiting: readonly WaitingInput[]): Input[] => waiting.map(({ input }) => input);

function offered(slot: number, pause: "held" | "frozen" | null, inputs: readonly Input[]) {
  const now = { slot, tick: 1 };
  const elsewhere: Input[] = [];
  const gate = new Gate({
    slots: { stateOf: () => now.slot, isOpen: () => now.slot === OPEN },
    ranges: { pauseOf: () => pause },
    context: now,
    waitsForKey: () => false,
    waitsForFlush: () => false,
    sendElsewhere: ({ input }) => elsewhere.push(input),
  });
  const passed = inputs.filter((input) => !gate.stops(KEY, input, RANGE));
  const open = (): Input[] => {
    now.slot = OPEN;
    return inputsOf([...gate.release("slots"), ...gate.release(RANGE)]);
  };
  return { gate, now, passed, elsewhere, open };
}

it.each([
  [HOLDS, null],
  [OPEN, "held"],
] as const)("stops only writes before a freeze (%s, %s)", (slot, pause) => {
  const { passed, open } = offered(slot, pause, [WRITE, READ, message(1)]);
  expect(passed).toEqual([READ, message(1)]);
  expect(open()).toEqual([WRITE]);
  expect(open()).toEqual([]);
});

it("stops everything in a frozen hash range, behind the requests of its instances (F4)", () => {
  const { gate, passed, open } = offered(OPEN, "frozen", [READ, { type: "tick" }, message(1)]);
  gate.hold(RANGE, [{ key: KEY, input: WRITE }]);
  expect([...passed, ...gate.release(RANGE + 1), ...gate.release("slots")]).toEqual([]);
  expect(open()).toEqual([WRITE, READ, message(1)]);
});

it("sends requests for another group's slot there, and keeps small messages until the slot opens", () => {
  const [small, large] = [message(1, MAX_EARLY_BYTES), message(1, MAX_EARLY_BYTES + 1)];
  const { gate, elsewhere, open } = offered(ELSEWHERE, null, [WRITE, small, large, READ, message(2)]);
  expect(elsewhere).toEqual([WRITE, READ]);
  expect(gate.release("slots")).toEqual([]);
  expect(open()).toEqual([small, message(2)]);
});

it.each([
  [ELSEWHERE, null],
  [OPEN, "frozen"],
] as const)("drops what a peer sent before its loss (P31; %s, %s)", (slot, pause) => {
  const { gate, open } = offered(slot, pause, [message(1), message(2)]);
  gate.fencePeer(1);
  expect(open()).toEqual([message(2)]);
});

it("drops messages beyond the limit, but no request", () => {
  const most = Array.from({ length: MAX_WAITING }, () => message(1));
  expect(offered(OPEN, "frozen", [...most, message(2), WRITE]).open()).toEqual([...most, WRITE]);
});

it("gives up a request at its deadline", () => {
  const { gate, now, open } = offered(OPEN, "frozen", [WRITE, READ]);
  now.tick = 10;
  expect(inputsOf(gate.takeOverdue())).toEqual([READ]);
  expect(open()).toEqual([WRITE]);
});

it("drops early messages when they are old", () => {
  const { gate, now, open } = offered(ELSEWHERE, null, [message(1)]);
  now.tick++;
  gate.stops(KEY, message(2), RANGE);
  now.tick += MAX_EARLY_TICKS;
  expect(gate.takeOverdue()).toEqual([]);
  expect(open()).toEqual([message(2)]);
});
