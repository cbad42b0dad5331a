/**
 * Compares a key of a cluster with a given state, and writes that state. Both can be repeated, so an interrupted transfer
 * simply starts again.
 */
import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { BackupAnswer } from "../../../backup/cluster/calls.js";
import { KeyCopies, readKey } from "../../../backup/cluster/key-copies.js";
import { Spool } from "../../../backup/spool.js";
import { isLastPart, type Parts } from "../../../backup/structure-parts.js";
import { databaseKey } from "../../../base/key.js";
import { isStructure, type KeyValue } from "../../../codec/key-value.js";
import type { StructureKind } from "../../../values/content.js";
import { garbageOf, type Tree } from "../../../values/structures/tree.js";
import type { Word } from "../../common/command-writer.js";
import { EXIT } from "../../common/exit.js";
import { type KeyClient, KeyRefused } from "./key-client.js";
import { partsOfString, stringOfTree } from "./long-strings.js";
import { SMALL_PART_BYTES } from "./small-structures.js";

/**
 * What happens to a key that the cluster already has with another value or expiry time. With `missing` (write only
 * missing keys), the key is unchanged and the command fails. With `keep`, the key is unchanged. With `replace`, it is
 * overwritten.
 */
export type Policy = "missing" | "keep" | "replace";

export type Comparison = "equal" | "absent" | "different";

type Placed = Pick<KeyValue, "database" | "key" | "expiryMs">;

export interface StringItem extends Placed {
  readonly kind: "string";
  readonly value: Uint8Array;
}

export interface StructureItem extends Placed {
  readonly kind: StructureKind;
  readonly parts: () => Parts;
  /** Whether a tree of the same kind has the same content. */
  readonly equals: (tree: Tree) => Promise<boolean> | boolean;
}

/** The state that a key of the cluster should have. */
export type Item = StringItem | StructureItem;

/** A key with its whole value. */
export type WholeKey = StringItem | (Placed & { readonly kind: StructureKind; readonly tree: Tree });

/** Largest expected difference between the clocks of this machine and of the cluster. */
export const CLOCK_MS = 2000;
const MOST_WRITES = 8;
const RETRY_MS = 100;

export function isExpired({ expiryMs }: Pick<KeyValue, "expiryMs">, marginMs = 0): boolean {
  return expiryMs !== 0 && expiryMs <= Date.now() + marginMs;
}

/** Compares two expiry times; 0 = none. */
export function isSameExpiry(a: number, b: number, toleranceMs: number): boolean {
  return a === 0 || b === 0 ? a === b : Math.abs(a - b) <= toleranceMs;
}

/** Passes on a key that was read from the cluster, or a newer state of it. A tree is valid until `use` ends. */
export async function withWholeKey<T>(
  client: KeyClient,
  read: KeyValue,
  use: (key: WholeKey | "absent" | "damaged") => Promise<T> | T,
): Promise<T> {
  const spool = new Spool(tmpdir());
  const copies = new KeyCopies((request) => client.ask(read, request), spool);
  const run = async (): Promise<T> => {
    const item = await copies.complete(read);
    if (item === null || item.kind === "absent") return use(item === null ? "damaged" : "absent");
    return use(isStructure(item) ? { ...item, tree: copies.treeOf(item.value) } : { ...item, kind: "string" });
  };
  try {
    const isLarge = read.kind === "paged" || (isStructure(read) && garbageOf(read.value).length > 0);
    return await (isLarge ? client.amongFew(run) : run());
  } finally {
    spool.close();
  }
}

/** A string that is too long for one value is written like a structure. */
export function pagedItemOf({ value, ...place }: StringItem): StructureItem {
  return {
    ...place,
    kind: "paged",
    parts: () => partsOfString(value),
    equals: (tree) => stringOfTree(tree).equals(value),
  };
}

/** Expiry times may differ by `toleranceMs`. */
export async function compareKey(client: KeyClient, given: Item, toleranceMs = 0): Promise<Comparison> {
  const item = given.kind === "string" && given.value.length > client.maxValueBytes ? pagedItemOf(given) : given;
  const comparison = await (item.kind === "string"
    ? compareString(client, item, toleranceMs)
    : compareStructure(client, item, toleranceMs));
  return comparison === "absent" && isExpired(item, CLOCK_MS) ? "equal" : comparison;
}

/** It uses only commands that every release has. */
async function compareString(client: KeyClient, item: StringItem, toleranceMs: number): Promise<Comparison> {
  const { database, key, expiryMs, value } = item;
  const [found, deadline] = await Promise.all([
    client.call(database, key, "GET"),
    client.call(database, key, "PEXPIRETIME"),
  ]);
  if (found === null) return "absent";
  const isInTime = isSameExpiry(expiryMs, Math.max(0, Number(deadline)), toleranceMs);
  return isInTime && Buffer.isBuffer(found) && found.equals(value) ? "equal" : "different";
}

async function compareStructure(client: KeyClient, item: StructureItem, toleranceMs: number): Promise<Comparison> {
  const read = await readKey((request) => client.ask(item, request), databaseKey(item.database, item.key));
  return withWholeKey(client, read, async (found) => {
    if (found === "absent") return "absent";
    if (found === "damaged" || found.kind !== item.kind) return "different";
    const isInTime = isSameExpiry(item.expiryMs, found.expiryMs, toleranceMs);
    return isInTime && (await item.equals(found.tree)) ? "equal" : "different";
  });
}

/** Only `replace` changes a key that exists. The reply is null if the key was not written. */
export function setCommand({ key, expiryMs, value }: StringItem, policy: Policy): readonly Word[] {
  const words = policy === "replace" ? ["SET", key, value] : ["SET", key, value, "NX"];
  if (expiryMs !== 0) words.push("PXAT", String(expiryMs));
  return words;
}

/** The only part of a small structure; null for any other. */
export function smallPartOf(parts: Parts): Uint8Array | null {
  const [first] = Symbol.iterator in parts ? parts : [];
  return first !== undefined && isLastPart(first) && first.length <= SMALL_PART_BYTES ? first : null;
}

/** Only `replace` changes a key that exists. Returns whether the key was written. */
export async function writeStructure(client: KeyClient, item: StructureItem, policy: Policy): Promise<boolean> {
  const value = smallPartOf(item.parts());
  if (value !== null) {
    const { database, key, kind, expiryMs } = item;
    const small = { bucket: 0, database, key, kind, version: 0, expiryMs, value };
    const written = await client.smallStructures.write(small, policy === "replace");
    if (written !== "again") return written === "ok";
  }
  for (let writes = 1; writes <= MOST_WRITES; writes++) {
    const status = await writeParts(client, item, policy);
    if (status !== "lost") return status === "ok";
    await sleep(writes * RETRY_MS);
  }
  throw new KeyRefused(EXIT.failed, `clients or failing nodes have interrupted its writing ${MOST_WRITES} times`);
}

async function writeParts(client: KeyClient, item: StructureItem, policy: Policy): Promise<BackupAnswer["status"]> {
  const { kind, expiryMs } = item;
  const key = databaseKey(item.database, item.key);
  const request = {
    call: "write",
    session: randomUUID(),
    key,
    kind,
    expiryMs,
    replaces: policy === "replace",
  } as const;
  const route = { node: null };
  let part = 0;
  for await (const bytes of item.parts()) {
    const { status } = await client.ask(item, { ...request, part: part++ }, bytes, route);
    if (status !== "ok") return status;
  }
  return "ok";
}
