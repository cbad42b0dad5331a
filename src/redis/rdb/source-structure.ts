/** A structure of Redis while it is read. It is built in memory, as the tree that a cluster will store. */
import { getHeapStatistics } from "node:v8";
import type { StructureKind } from "../../values/content.ts";
import { Tree } from "../../values/structures/tree.ts";

export type RedisKind = Exclude<StructureKind, "log" | "paged">;

/** The elements of a tree in memory must fit into one string, and take several times their size until then. */
const MOST_BYTES = Math.min(400 << 20, getHeapStatistics().heap_size_limit / 10);
const BYTES_PER_ELEMENT = 32;
export const STRUCTURE_TOO_LARGE = `structure above ${Math.floor(MOST_BYTES / 2 ** 20)} MiB`;

export class SourceStructure {
  readonly kind: RedisKind;
  readonly tree = Tree.open(null, { get: () => undefined });
  /** The fields of a hash that expire, with their expiry times. */
  readonly fieldExpiries = new Map<string, number>();
  /** Further state that a cluster does not keep. */
  readonly losses = new Set<string>();
  bytes = 0;
  /** Why the content makes no sense. Such a key is refused, and does not stop the others. */
  flaw: string | null = null;

  constructor(kind: RedisKind) {
    this.kind = kind;
  }

  /** True: the tree lacks elements. */
  get isTooLarge(): boolean {
    return this.bytes > MOST_BYTES;
  }

  get exists(): boolean {
    return this.kind === "stream" ? this.tree.meta !== "" : this.tree.size > 0;
  }

  /** Counts an element of this size. False: it must not be added. */
  admits(bytes: number): boolean {
    this.bytes += (bytes + BYTES_PER_ELEMENT) * (this.kind === "zset" ? 2 : 1);
    return !this.isTooLarge && this.flaw === null;
  }

  copy(): SourceStructure {
    const copy = new SourceStructure(this.kind);
    for (const [key, value] of this.tree.range(0, this.tree.size)) copy.tree.add(key, value);
    for (const [field, expiryMs] of this.fieldExpiries) copy.fieldExpiries.set(field, expiryMs);
    for (const loss of this.losses) copy.losses.add(loss);
    copy.tree.meta = this.tree.meta;
    copy.bytes = this.bytes;
    return copy;
  }
}
