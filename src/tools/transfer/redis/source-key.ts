/** A key of Redis on its way into a cluster. */
import { partsOf } from "../../../backup/structure-parts.ts";
import type { Tree } from "../../../values/structures/tree.ts";
import type { Item, StringItem, StructureItem } from "../../../backup/restore/key-writer.ts";
import { digestOfStructure } from "./key-commands.ts";
import type { RedisKind, SourceStructure } from "../../../redis/rdb/source-structure.ts";

type Placed = Omit<StringItem, "kind" | "value">;

export interface StructureKey extends Placed {
  readonly kind: RedisKind;
  /** Its approximate size. */
  readonly bytes: number;
  readonly load: () => SourceStructure;
}

export type SourceKey = StringItem | StructureKey;

export function sourceKeyOf({ database, key, expiryMs }: Placed, value: Uint8Array | SourceStructure): SourceKey {
  if (value instanceof Uint8Array) return { database, key, expiryMs, kind: "string", value };
  return { database, key, expiryMs, kind: value.kind, bytes: value.bytes, load: () => value };
}

export function sizeOf(source: SourceKey): number {
  return source.kind === "string" ? source.value.length : source.bytes;
}

export function itemOf(source: SourceKey): Item {
  return source.kind === "string" ? source : structureItemOf(source, source.load);
}

export function structureItemOf(
  { database, key, expiryMs, kind }: StructureKey,
  load: StructureKey["load"],
): StructureItem {
  const equals = (other: Tree): boolean => {
    const { tree, isTooLarge, flaw } = load();
    return !isTooLarge && flaw === null && digestOfStructure(kind, tree).equals(digestOfStructure(kind, other));
  };
  return { database, key, expiryMs, kind, parts: () => partsOf(load().tree), equals };
}
