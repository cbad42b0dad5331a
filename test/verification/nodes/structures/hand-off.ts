/** Consumers wait without a timeout at one node, and any node pushes one element for each. None may sleep on (C22). */
import type { Key } from "../../../../src/base/key.ts";
import type { Keyspace } from "../../../../src/values/keyspace.ts";
import { oneOf } from "../../draw.ts";
import type { Client, World } from "../profile.ts";
import { POP, realSequence } from "./commands.ts";

/** Consumers give up after this time, unless the push is acknowledged. */
const PUSH_US = 500_000;

export function handOff(world: World, client: Client, key: Key): void {
  const { cluster, random } = world;
  const { process } = cluster.host(client.nodeId);
  const elements = Array.from({ length: 1 + random.below(6) }, (_, at) => String(at));
  const listIn = (keyspace: Keyspace) => realSequence("list", keyspace, key, key);
  const received: string[] = [];
  let [left, isPushed] = [elements.length, false];
  const consumers = elements.map(() => {
    const run = (keyspace: Keyspace) => POP.run(listIn(keyspace), listIn(keyspace));
    const wait = { timeoutMs: 0, until: (popped: readonly string[]) => popped.length > 0 };
    return client.node.executor.submit({ keys: [key], access: "write", run, wait }, (outcome) => {
      if (outcome.status === "ok") received.push(...outcome.result);
      if (--left > 0) return;
      if (new Set(received).size < received.length) world.report("delivery", `${key} delivered ${received.join()}`);
      if (received.length === elements.length) world.count("hand-off");
      client.done(received.length > 0);
    });
  });
  cluster.time.after(random.below(3000), () => {
    const producer = oneOf(random, cluster.members).process;
    const call = { keys: [key], access: "write", run: (keyspace: Keyspace) => listIn(keyspace).add(elements) } as const;
    producer?.events.enter(() =>
      producer.opened?.node.executor.submit(call, ({ status }) => (isPushed = status === "ok")),
    );
  });
  cluster.time.after(PUSH_US, () => {
    if (!isPushed) for (const consumer of consumers) process?.events.enter(() => consumer.cancel());
  });
}
