/** Cases that a search of the profile "connections" seldom reaches. Each scenario returns a violation, or null. */
import { Random } from "../../../../src/base/random.ts";
import type { NodeTuning } from "../../../../src/sim/nodes.ts";
import type { RespValue } from "../../../support/reply.ts";
import { NodesScene } from "../scene.ts";
import { attachServers, type SimulatedServer, type Words } from "./server.ts";
import { INTENTS } from "../transactions/tuning.ts";

export function threeServers(
  tuning: NodeTuning = {},
): readonly [NodesScene, SimulatedServer, SimulatedServer, SimulatedServer] {
  const scene = new NodesScene(3, { tuning });
  const [first, second, third] = attachServers(scene, new Random(1));
  if (!first || !second || !third) throw new Error("a node is not open");
  return [scene, first, second, third];
}

export function ask(scene: NodesScene, server: SimulatedServer, command: Words, user?: string): RespValue | undefined {
  const replies: RespValue[] = [];
  server.talk([[command]], (all) => replies.push(...all), user);
  scene.until(`${command[0]} is answered`, () => replies.length > 0);
  return replies[0];
}

/** A client sends more commands than one round takes, and leaves at once (C32). */
export function pipelineOfLeavingClient(): string | null {
  const [scene, server] = threeServers();
  const line = server.connect(() => undefined);
  line.sendAtOnce(Array.from({ length: 300 }, () => ["INCR", "counter"]));
  line.close();
  scene.run(1000);
  const count = ask(scene, server, ["GET", "counter"]);
  return count === "300" ? null : `300 commands have arrived, and the counter is ${JSON.stringify(count)}`;
}

/** A message is published while the node of its subscriber is cut off (C34). */
export function messageDuringPartition(): string | null {
  const [scene, publisher, subscriber] = threeServers();
  const heard: RespValue[] = [];
  subscriber
    .connect(
      (reply) => heard.push(reply),
      () => heard.push("closed"),
    )
    .sendAtOnce([["SUBSCRIBE", "news"]]);
  scene.run(500);
  scene.isolate(subscriber.nodeId);
  scene.run(1000);
  ask(scene, publisher, ["PUBLISH", "news", "text"]);
  scene.run(1500);
  scene.network.heal();
  scene.run(3000);
  return heard.length > 1 ? null : "a subscriber is open, and lacks a message";
}

/** One client gives some keys equal values, again and again, while others read them together (T12). */
export function readsBesideTransactions(): string | null {
  const [scene, writer, ...readers] = threeServers({ commits: INTENTS });
  const keys = ["a", "b", "c", "d"];
  const torn: RespValue[] = [];
  let isWriting = true;
  const writes = Array.from({ length: 100 }, (_, at) => [["MSET", ...keys.flatMap((key) => [key, String(at)])]]);
  writer.talk(writes, () => (isWriting = false));
  const read = (server: SimulatedServer): void =>
    server.talk([[["MGET", ...keys]]], ([values]) => {
      if (Array.isArray(values) && new Set(values).size > 1) torn.push(values);
      read(server);
    });
  readers.forEach(read);
  scene.until("the writes have ended", () => !isWriting || torn.length > 0);
  return torn.length === 0 ? null : `a read has found ${JSON.stringify(torn[0])}`;
}
