/** Goal: a node reaches the newest level only when all nodes support it at the same time (P35). */
import { expect, it } from "vitest";
import { ByteReader } from "../../src/base/cursor.ts";
import { OLDEST_PROTOCOL_VERSION as OLD, PROTOCOL_VERSION as NEW } from "../../src/base/levels.ts";
import { decodeKeyCalls } from "../../src/codec/key-call.ts";
import { ClusterLevel } from "../../src/node/cluster-level.ts";
import { ProcessSwitch } from "../../src/sim/process-switch.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";

const SUPPORTS = { type: "supports", number: NEW } as const;

function newLevel(others: readonly string[], states: readonly ("serving" | "starting")[] = ["serving"]) {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, new ProcessSwitch(), { wallOffsetMs: 0 });
  const raised: number[] = [];
  const sent: object[] = [];
  const replicas = states.map((state) => ({
    isServing: state === "serving",
    raiseLevel: (level: number) => void raised.push(level),
  }));
  const send = (_channel: string, to: readonly string[], bytes: Uint8Array): string[] => {
    for (const call of decodeKeyCalls(new ByteReader(bytes))) sent.push({ to, ...call });
    return [];
  };
  const level = new ClusterLevel({ clock, relay: { send }, others: () => others, replicas: () => replicas });
  return { level, raised, sent, wait: () => time.runUntil(time.nowUs + 1e6) };
}

it("waits for a node that has stopped to report, because it may have gone back", () => {
  const { level, raised, wait } = newLevel(["n2", "n3"]);
  level.receive("n2", SUPPORTS);
  wait();
  level.receive("n3", SUPPORTS);
  expect([level.value, raised]).toEqual([OLD, []]);
  level.receive("n2", SUPPORTS);
  expect([level.value, raised]).toEqual([NEW, [NEW]]);
});

it("does not count what the previous release reports", () => {
  const { level } = newLevel(["n2"]);
  level.receive("n2", { type: "supports", number: OLD });
  level.receive("n2", { type: "has-level", number: OLD });
  expect(level.value).toBe(OLD);
});

it("lets a spare reach the level only from another node", () => {
  const { level, wait } = newLevel([], []);
  wait();
  expect(level.value).toBe(OLD);
  level.receive("n1", { type: "has-level", number: NEW });
  expect(level.value).toBe(NEW);
});

it("tells the previous release its level, but not from a new disk", () => {
  const serving = newLevel(["n2"]);
  const starting = newLevel(["n2"], ["starting"]);
  for (const { level } of [serving, starting]) level.receive("n2", { type: "supports", number: OLD });
  expect(serving.sent).toEqual([{ to: ["n2"], type: "has-level", number: OLD }]);
  expect(starting.sent).toEqual([]);
});
