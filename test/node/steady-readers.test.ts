// Goal: a freeze for a flush or a move does not wait for a disk that readers keep busy (E3, M5).
// Method: simulated servers without a cache, and readers that send their next GET at once.
import { expect, it, onTestFinished } from "vitest";
import { Random } from "../../src/base/random.ts";
import type { RespValue } from "../support/reply.ts";
import { attachServers, type Words } from "../verification/nodes/connections/server.ts";
import { NodesScene } from "../verification/nodes/scene.ts";

const KEYS = 400;
const READERS = 12;

function startReaders(nodes: number) {
  const scene = new NodesScene(nodes, { cacheBytes: 0, tuning: { slotsPerMove: 16_384 } });
  onTestFinished(() => scene.end());
  const random = new Random(1);
  const servers = attachServers(scene, random);
  const ask = (...commands: Words[]): readonly RespValue[] => {
    let replies: readonly RespValue[] = [];
    servers[0]?.talk([commands], (all) => (replies = all));
    scene.until("n1 replies", () => replies.length > 0);
    return replies;
  };
  for (let at = 0; at < KEYS; at++) ask(["SET", `page:${at}`, "value"]);
  const seen = new Set<string>();
  const read = (reader: number): void =>
    servers[reader % nodes]?.talk([[["GET", `page:${random.below(KEYS)}`]]], ([reply]) => {
      seen.add(JSON.stringify(reply));
      read(reader);
    });
  for (let reader = 0; reader < READERS * nodes; reader++) read(reader);
  scene.run(100);
  return { scene, ask, seen };
}

it("flushes a database beside steady readers, whose next reads find it empty", () => {
  const { scene, ask, seen } = startReaders(3);
  const sinceUs = scene.time.nowUs;
  expect(ask(["FLUSHDB", "ASYNC"])).toEqual(["OK"]);
  expect(scene.time.nowUs - sinceUs).toBeLessThan(500_000);
  expect([...seen].filter((reply) => reply !== "null")).toEqual(['"value"']);
  scene.run(2);
  seen.clear();
  scene.run(5);
  expect([...seen]).toEqual(["null"]);
});

it("moves slots beside steady readers", { tags: "slow" }, () => {
  const { scene, seen } = startReaders(1);
  scene.operator.carryOut(["grow"]);
  scene.until("the slots have moved", () => scene.operator.waitsFor === null);
  expect([...seen]).toEqual(['"value"']);
});
