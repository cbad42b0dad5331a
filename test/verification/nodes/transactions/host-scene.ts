/** Calls that increment counters and can travel, with control over their messages. Of three nodes, n1 hosts the hot keys. */
import { type Key, userKey } from "../../../../src/base/key.ts";
import type { CallMessage } from "../../../../src/codec/call-message.ts";
import type { Call, CallOutcome } from "../../../../src/executor/call.ts";
import type { NodesOptions } from "../../../../src/sim/nodes.ts";
import type { Keyspace } from "../../../../src/values/keyspace.ts";
import type { AnyOperation } from "../../../../src/values/operation.ts";
import { NodesScene } from "../scene.ts";

export const COUNTER = userKey("counter");

/** A message, or a write of a transaction. */
export type Step = CallMessage["type"] | AnyOperation["kind"];

function incrementOf(keys: readonly Key[]): Call<number> {
  const add = (keyspace: Keyspace, key: Key): number => {
    const next = Number(Buffer.from(keyspace.string(key) ?? []).toString()) + 1;
    keyspace.setString(key, Buffer.from(String(next)));
    return next;
  };
  return {
    keys,
    access: "write",
    run: (keyspace) => Math.max(...keys.map((key) => add(keyspace, key))),
    pack: () => null,
  };
}

export class HostScene extends NodesScene {
  /** The types of all messages that have arrived. */
  readonly messages: string[] = [];
  readonly #held = new Map<string, (() => void)[]>();

  constructor(nodes = 3, options: Partial<NodesOptions> = {}) {
    super(nodes, options);
    for (const { id } of this.members) {
      const node = this.node(id);
      const { hosts } = node.executor;
      const [receive, write] = [hosts.receive.bind(hosts), node.write.bind(node)];
      const pass = (step: Step, run: () => void): void => {
        const held = this.#held.get(`${id} ${step}`);
        if (held === undefined) run();
        else held.push(run);
      };
      node.executor.unpack = (_body, { keys }) => incrementOf(keys);
      node.write = (...all) => pass(all[1].kind, () => write(...all));
      hosts.receive = (from, message) => {
        if (message.type !== "started") this.messages.push(message.type);
        pass(message.type, () => receive(from, message));
      };
    }
  }

  /** From now on these steps of a node wait in the returned list. */
  hold(id: string, step: Step): (() => void)[] {
    const held: (() => void)[] = [];
    this.#held.set(`${id} ${step}`, held);
    return held;
  }

  release(id: string, step: Step): void {
    const held = this.#held.get(`${id} ${step}`) ?? [];
    this.#held.delete(`${id} ${step}`);
    for (const run of held) run();
  }

  increment(id: string, keys: readonly Key[], done: (outcome: CallOutcome<number>) => void): void {
    this.node(id).executor.submit(incrementOf(keys), done);
  }

  /** Begins a call on hot keys. The returned function waits for its result or status. */
  begin(id: string, keys: readonly Key[] = [COUNTER]): () => number | string {
    const outcomes: (number | string)[] = [];
    this.node(id).executor.hosts.routes.hot.mark(keys[0] ?? COUNTER, this.host(id).process?.clock.tick() ?? 0);
    this.increment(id, keys, (outcome) => outcomes.push(outcome.status === "ok" ? outcome.result : outcome.status));
    return () => {
      this.until("the call ends", () => outcomes.length > 0);
      return outcomes[0] ?? "";
    };
  }
}
