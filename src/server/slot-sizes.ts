/**
 * How many bytes the keys of each hash slot have, for `plogdb cluster rebalance --by bytes`. For each group, one member
 * examines all keys of the group. It takes a few keys at a time, so that its clients are not delayed.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { z } from "zod";
import type { ClusterLayout } from "../node/index.js";
import type { KeyService } from "../node/service.js";
import { SLOTS } from "../topology/index.js";
import type { NodeCalls } from "./node-calls.js";
import { encodeMessage } from "./node-message.js";

const KEYS_PER_TURN = 500;
const SILENCE_MS = 5000;

const groupsShape = z.array(z.int());
const slotShape = z
  .int()
  .min(0)
  .max(SLOTS - 1);
/** Slots with their bytes. */
const sizesShape = z.array(z.tuple([slotShape, z.number().min(0)]));
type Sizes = z.infer<typeof sizesShape>;

export interface SlotSizesParts {
  readonly calls: NodeCalls;
  readonly service: KeyService;
  readonly layout: ClusterLayout;
  readonly nodeId: string;
}

export class SlotSizes {
  readonly #parts: SlotSizesParts;

  constructor(parts: SlotSizesParts) {
    this.#parts = parts;
    parts.calls.serve("slot-sizes", groupsShape, (groups) => this.#measure(groups));
  }

  /** The bytes of each slot, or a text that says why the sizes are not known. */
  async ofAll(): Promise<Float64Array | string> {
    const { layout, nodeId, service } = this.#parts;
    const asked = new Map<string, number[]>();
    for (const number of new Set(layout.ranges.map(({ group }) => group))) {
      const members = layout.membersOf(number).filter((id) => id === nodeId || service.isReachable(id));
      const source = members[number % members.length];
      if (source === undefined) return `${layout.membersOf(number).join(", ")} are not reached`;
      asked.set(source, [...(asked.get(source) ?? []), number]);
    }
    const sizes = new Float64Array(SLOTS);
    const answers = await Promise.all(
      [...asked].map(async ([id, groups]) => [id, await this.#ask(id, groups)] as const),
    );
    for (const [id, found] of answers) {
      if (found === null)
        return `${id} did not report the size of its keys: try again when all nodes vote for every key and run this release`;
      for (const [slot, bytes] of found) sizes[slot] = bytes;
    }
    return sizes;
  }

  async #ask(id: string, groups: readonly number[]): Promise<Sizes | null> {
    const { calls, nodeId } = this.#parts;
    if (id === nodeId) return this.#measure(groups);
    return (await calls.query("slot-sizes", [id], encodeMessage(groups), sizesShape, SILENCE_MS)).get(id) ?? null;
  }

  /** Slots with their bytes, without empty ones. Null: this node does not have the keys of all these groups. */
  async #measure(groups: readonly number[]): Promise<Sizes | null> {
    const sizes = new Float64Array(SLOTS);
    for (const group of groups) {
      for (let place: bigint | null = 0n; place !== null; ) {
        const keys = this.#parts.service.groupKeys(group);
        if (keys?.isComplete !== true) return null;
        place = keys.measure(place, KEYS_PER_TURN, sizes).next;
        await nextTurn();
      }
    }
    return [...sizes].flatMap((bytes, slot) => (bytes === 0 ? [] : [[slot, bytes]]));
  }
}
