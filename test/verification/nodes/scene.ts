/** Scripted steps on simulated nodes, for cases that a search seldom reaches. */
import type { Key } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import type { Node } from "../../../src/node/node.ts";
import { type NodesOptions, SimulatedNodes } from "../../../src/sim/nodes.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../../../src/values/operation.ts";
import { compareFastSteps } from "../fast/compare.ts";
import { bytes, text } from "../model/value-model.ts";
import { Operator } from "./operator.ts";

const PATIENCE_MS = 60_000;

export class NodesScene extends SimulatedNodes {
  readonly operator = new Operator(this, new Random(1));

  constructor(nodes: number, options: Partial<NodesOptions> = {}) {
    compareFastSteps();
    super({ seed: 1, nodes, ...options });
    this.until("the cluster serves", () => this.isServing);
  }

  node(id: string): Node {
    const node = this.host(id).process?.opened?.node;
    if (node === undefined) throw new Error(`${id} is not open`);
    return node;
  }

  run(ms: number): void {
    this.time.runUntil(this.time.nowUs + ms * 1000);
  }

  /** Stops at the first event after which the condition holds. */
  until(what: string, holds: () => boolean): void {
    this.time.runUntil(this.time.nowUs + PATIENCE_MS * 1000, holds);
    if (!holds()) throw new Error(`the scene has waited in vain until ${what}`);
  }

  /** Runs until all members vote for every key. */
  untilWhole(): void {
    if (!this.runUntil(() => this.whyNeeded() === null, PATIENCE_MS)) throw new Error(`${this.whyNeeded()}`);
  }

  /** Cuts these nodes off from all others that exist. */
  isolate(...ids: string[]): void {
    const others = this.hosts.map(({ id }) => id).filter((id) => !ids.includes(id));
    this.network.cut(ids, others);
    this.network.cut(others, ids);
  }

  /** The value, "absent" or "refused". */
  get(id: string, key: Key): string {
    return this.#ask(id, key, null);
  }

  /** The status of the write. */
  set(id: string, key: Key, value: string): string {
    return this.#ask(id, key, {
      kind: "set",
      value: bytes(value),
      expiryMs: 0,
      condition: { kind: "none" },
      returnOld: false,
    });
  }

  #ask(id: string, key: Key, operation: Operation | null): string {
    const answers: string[] = [];
    const end = (_tag: number, outcome: ReadOutcome | WriteOutcome): void => {
      if ("found" in outcome) answers.push(outcome.found ? text(outcome.value) : "absent");
      else answers.push(outcome.status);
    };
    if (operation === null) this.node(id).read(key, { onRead: end, onWrite: end }, 0);
    else this.node(id).write(key, operation, { onRead: end, onWrite: end }, 0);
    this.until(`${id} answers`, () => answers.length > 0);
    return answers.join();
  }
}
