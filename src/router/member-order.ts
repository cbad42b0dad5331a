/**
 * The order in which a node asks the members of another group. The member in its own zone comes first. Then a call
 * crosses no slow link, an outage of another zone cannot interrupt it, and the calls of a turn go to few nodes.
 */
import type { Reachability } from "../mesh/reachability.ts";
import type { Relay } from "../mesh/relay.ts";
import { machineOf } from "../base/workers.ts";
import { hashKey } from "../base/hash.ts";
import type { Health } from "../base/health.ts";
import type { Key } from "../base/key.ts";

export interface MemberOrderParts {
  readonly nodeId: string;
  readonly relay: Relay;
  readonly reachability: Reachability;
  readonly health: Pick<Health, "isAside">;
  readonly zoneOf: (nodeId: string) => string | undefined;
  /** The nodes that have announced their stop. */
  readonly stopping?: ReadonlySet<string>;
}

export class MemberOrder {
  readonly #parts: MemberOrderParts;
  readonly #orders = new Map<readonly string[], readonly string[]>();
  #reached: ReadonlySet<string> | null = null;

  constructor(parts: MemberOrderParts) {
    this.#parts = parts;
  }

  /** Results are cached until this call. */
  refresh(): void {
    this.#orders.clear();
    this.#reached = null;
  }

  /** False if messages to or from the node may be lost now. */
  isReached(id: string): boolean {
    const { reachability, relay } = this.#parts;
    this.#reached ??= new Set([...reachability.all()].filter((one) => relay.shortcuts?.isBroken(one) !== true));
    return this.#reached.has(id);
  }

  /** The members, the best first. */
  of(members: readonly string[]): readonly string[] {
    const order = this.#orders.get(members) ?? this.#sort(members);
    const { stopping } = this.#parts;
    if (stopping === undefined || stopping.size === 0) return order;
    return order.toSorted((a, b) => Number(stopping.has(a)) - Number(stopping.has(b)));
  }

  /** The index in `order` of the member to ask first. If the one in this zone is sick, the others divide its work. */
  firstFor(key: Key, order: readonly string[]): number {
    const { health, stopping, zoneOf, nodeId } = this.#parts;
    const last = order.at(-1) ?? "";
    if (!health.isAside(last) || zoneOf(last) !== zoneOf(nodeId)) return 0;
    const at = hashKey(key) % Math.max(1, order.length - 1);
    const id = order[at] ?? "";
    return this.isReached(id) && !health.isAside(id) && stopping?.has(id) !== true ? at : 0;
  }

  #sort(members: readonly string[]): readonly string[] {
    const { nodeId, relay, zoneOf, health } = this.#parts;
    const order = members
      .map((id) => ({
        id,
        trouble: 2 * Number(!this.isReached(id)) + Number(health.isAside(id)),
        hops: relay.shortcuts?.hasShortcut(id) === true ? 1 : relay.distanceTo(id),
        away: Number(zoneOf(id) !== zoneOf(nodeId)) + Number(machineOf(id) !== machineOf(nodeId)),
      }))
      .sort((a, b) => a.trouble - b.trouble || a.hops - b.hops || a.away - b.away)
      .map(({ id }) => id);
    this.#orders.set(members, order);
    return order;
  }
}
