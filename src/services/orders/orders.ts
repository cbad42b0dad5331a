/** Brings an order that changes the cluster to a node that holds the cluster map. Only such a node can carry it out. */
import { z } from "zod";
import type { Clock } from "../../base/clock.ts";
import type { KnownMap } from "../../node/index.ts";
import { mapHolders } from "../../map/index.ts";
import { sleep } from "../common/timers.ts";
import { type MoveCommand, moveCommandShape, newNodesOf, orderMoves, type OrderParts } from "./move-slots.ts";
import type { NodeCalls } from "../common/node-calls.ts";
import { encodeMessage } from "../common/node-message.ts";
import { replaceMachine } from "./replace-machine.ts";
import { machineOf } from "../../base/workers.ts";
import { type Address, formatAddress } from "../../config/index.ts";

const SILENCE_MS = 2000;
const MAP_MS = 5000;
const POLL_MS = 200;

const resultShape = z.union([
  // `lacksNode`: a new node is not connected to this holder. It may be connected to another one.
  z.object({ refusal: z.string(), lacksNode: z.boolean().optional() }),
  // The cluster map contains the order from this version on.
  z.object({ version: z.int() }),
]);
type OrderResult = z.infer<typeof resultShape>;

type Parts = OrderParts & {
  readonly layout: KnownMap;
  readonly clock: Clock;
  readonly whyUnreachable: ((address: Address) => Promise<string | null>) | undefined;
};

function lacksNode(result: OrderResult): boolean {
  return "refusal" in result && result.lacksNode === true;
}

export class Orders {
  readonly #context: Parts;
  readonly #calls: NodeCalls;
  #isClosed = false;

  constructor(context: Parts, calls: NodeCalls) {
    this.#context = context;
    this.#calls = calls;
    calls.serve("order", moveCommandShape, (command) => this.#carryOut(command));
  }

  close(): void {
    this.#isClosed = true;
  }

  /** `connectMs`: how long to wait for new nodes that have not connected yet. An order can be given twice without harm. */
  async give(command: MoveCommand, connectMs = 0): Promise<OrderResult> {
    for (const untilMs = this.#context.clock.tick() + connectMs; ;) {
      const result = await this.#askHolders(command);
      if ("version" in result) await this.#awaitMap(result.version);
      if (!lacksNode(result) || this.#context.clock.tick() >= untilMs) return result;
      await sleep(this.#context.clock, POLL_MS);
    }
  }

  /** The caller reads this node's map next, and would take a map without the order for its reversal. */
  async #awaitMap(version: number): Promise<void> {
    const { map, clock } = this.#context;
    const untilMs = clock.tick() + MAP_MS;
    while (map.map.version < version && !this.#isClosed && clock.tick() < untilMs) await sleep(clock, POLL_MS);
  }

  /** Until the cluster first changes, a new node knows only the nodes that its `join` names. So each holder is tried. */
  async #askHolders(command: MoveCommand): Promise<OrderResult> {
    const { map, config, layout } = this.#context;
    const { nodeId } = config;
    const holders = map.map.groups.length === 0 ? [] : mapHolders(map.map);
    const isHolder = holders.includes(nodeId);
    if (!isHolder && !layout.isMember(nodeId)) return { refusal: `${nodeId} holds no keys: ask a node that does` };
    let result = isHolder && !this.#isClosed ? await this.#carryOut(command) : null;
    for (const holder of holders.filter((id) => id !== nodeId)) {
      if (this.#isClosed || (result !== null && !lacksNode(result))) break;
      const answers = await this.#calls.query("order", [holder], encodeMessage(command), resultShape, SILENCE_MS);
      result = answers.get(holder) ?? result;
    }
    return result ?? { refusal: `no answer from ${holders.join(", ")}, which hold the cluster map: repeat the order` };
  }

  /** A new node has dialled the others, so nobody has tried the address that it names for itself. */
  async #whyUnreachable(names: readonly string[]): Promise<string | null> {
    const { spares, whyUnreachable, config } = this.#context;
    const named = spares().filter(({ id }) => names.includes(id) || names.includes(machineOf(id)));
    const reasons = await Promise.all(named.map(async ({ peer }) => (await whyUnreachable?.(peer)) ?? null));
    const at = reasons.findIndex((why) => why !== null);
    const node = named[at];
    if (node === undefined) return null;
    const fix = `correct nodes.${machineOf(node.id)}.peer in its configuration, or open that port`;
    return `${config.nodeId} cannot reach ${node.id} at ${formatAddress(node.peer)} (${reasons[at]}); ${fix}`;
  }

  async #carryOut(command: MoveCommand): Promise<OrderResult> {
    const unreachable = await this.#whyUnreachable(newNodesOf(command));
    if (unreachable !== null) return { refusal: unreachable };
    const context = this.#context;
    const config = { ...context.config, nodes: context.layout.readdressed(context.config.nodes) };
    const known = [...context.layout.memberIds, ...context.spares().map(({ id }) => id)];
    const refusal = await (command.kind === "replace"
      ? replaceMachine(context, command.node, command.by)
      : orderMoves({ ...context, config }, command));
    if (refusal === null) return { version: context.map.map.version };
    return { refusal, lacksNode: newNodesOf(command).some((id) => !known.includes(id)) };
  }
}
