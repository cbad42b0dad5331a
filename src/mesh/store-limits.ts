/**
 * The extent size of each node's store, as the nodes have introduced themselves. It limits the size of a value, and it
 * depends on the size with which the store was created. A value must fit at all nodes that may come to hold it.
 */
import type { KnownMap } from "../map/known-map.ts";

export class StoreLimits {
  readonly ownExtentBytes: number;
  /** The size up to which this node's store may grow. */
  readonly ownLimitBytes: number;
  readonly #layout: KnownMap;
  readonly #others = new Map<string, number>();
  readonly #limitBytes = new Map<string, number | undefined>();
  #leastExtentBytes: number;
  /** Called when `leastExtentBytes` has changed. */
  onChange: () => void = () => undefined;

  constructor(layout: KnownMap, ownExtentBytes: number, ownLimitBytes: number) {
    this.ownLimitBytes = ownLimitBytes;
    this.#layout = layout;
    this.ownExtentBytes = ownExtentBytes;
    this.#leastExtentBytes = ownExtentBytes;
    layout.onChange(() => this.#judge());
  }

  /** Of this node and all nodes with a replica. */
  get leastExtentBytes(): number {
    return this.#leastExtentBytes;
  }

  /** Undefined: the node was not met since this start. */
  extentBytesOf(nodeId: string): number | undefined {
    return this.#others.get(nodeId);
  }

  /** The size up to which the node's store may grow. Undefined as above. */
  limitBytesOf(nodeId: string): number | undefined {
    return this.#limitBytes.get(nodeId);
  }

  note(nodeId: string, extentBytes: number, limitBytes?: number): void {
    this.#limitBytes.set(nodeId, limitBytes);
    this.#others.set(nodeId, extentBytes);
    this.#judge();
  }

  #judge(): void {
    const smaller = [...this.#others].filter(
      ([id, bytes]) => bytes < this.ownExtentBytes && this.#layout.hasReplica(id),
    );
    const least = Math.min(this.ownExtentBytes, ...smaller.map(([, bytes]) => bytes));
    if (least === this.#leastExtentBytes) return;
    this.#leastExtentBytes = least;
    this.onChange();
  }
}
