/**
 * Sends the cluster map to other nodes. The map of 300 nodes has 100 KiB, and several versions a second are written
 * while slots move. So only the nodes that take part in a move get each version at once. All other nodes get the newest
 * version at a bounded rate. A node whose connection is full gets it later.
 */
import { encodeContact } from "../codec/contact.ts";
import type { Pieces } from "../base/cursor.ts";
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { KnownMap } from "../map/known-map.ts";

export interface MapSenderParts {
  readonly map: KnownMap;
  readonly clock: Clock;
  /** Returns false if the node is connected and cannot take the bytes now. */
  send(nodeId: string, payload: Pieces): boolean;
}

/** 64 MiB a second. In small clusters, every version reaches all nodes at once. */
const BYTES_PER_TICK = 64 * 1024;
const RETRY_TICKS = 20;

export class MapSender {
  readonly #parts: MapSenderParts;
  /** Nodes that need the newest map. */
  readonly #waiting = new Set<string>();
  #encoded: { readonly version: number; readonly payload: Pieces } | null = null;
  #timer: TimerHandle | null = null;

  constructor(parts: MapSenderParts) {
    this.#parts = parts;
  }

  /** `urgent`: nodes that get the map before all others, and without a pause. */
  sendTo(nodeIds: readonly string[], urgent: ReadonlySet<string>): void {
    for (const id of nodeIds) if (!urgent.has(id) || !this.#send(id)) this.#waiting.add(id);
    if (this.#timer === null) this.#sendToWaiting();
  }

  #sendToWaiting(): void {
    this.#timer = null;
    const all = [...this.#waiting];
    if (all.length === 0) return;
    for (const id of all) if (this.#send(id)) this.#waiting.delete(id);
    const sent = (all.length - this.#waiting.size) * this.#parts.map.bytes.length;
    const pauseTicks = Math.max(Math.ceil(sent / BYTES_PER_TICK), this.#waiting.size > 0 ? RETRY_TICKS : 0);
    this.#timer = this.#parts.clock.after(pauseTicks, () => this.#sendToWaiting());
  }

  #send(nodeId: string): boolean {
    const { version, bytes } = this.#parts.map;
    if (version === 0) return true;
    if (this.#encoded?.version !== version) {
      this.#encoded = { version, payload: encodeContact({ type: "map", bytes }) };
    }
    return this.#parts.send(nodeId, this.#encoded.payload);
  }

  close(): void {
    this.#waiting.clear();
    this.#timer?.cancel();
  }
}
