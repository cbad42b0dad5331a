/**
 * Compares a key of a cluster with a given state, and writes that state. Both can be repeated, so an interrupted transfer
 * simply starts again.
 */
import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { sleep } from "../../storage/real-timers.ts";
import { BackupError } from "../backup-error.ts";
import { type BackupAnswer, type BackupRequest, GUARDS } from "../cluster/calls.ts";
import { KeyCopies, readKey } from "../cluster/key-copies.ts";
import { Spool } from "../spool.ts";
import { isLastPart, type Parts } from "../structure-parts.ts";
import { databaseKey } from "../../base/key.ts";
import { isStructure, type KeyValue } from "../../codec/key-value.ts";
import type { StructureKind } from "../../values/content.ts";
import { garbageOf, type Tree } from "../../values/structures/tree.ts";
import { type KeyBatches, SMALL_PART_BYTES } from "./key-batches.ts";
import { partsOfString, stringOfTree } from "./long-strings.ts";

/**
 * What happens to a key that the cluster already has with another value or expiry time. With `missing` (write only
 * missing keys), the key is unchanged and the command fails. With `keep`, the key is unchanged. With `replace`, it is
 * overwritten.
 */
export type Policy = "missing" | "keep" | "replace";

export type Comparison = "equal" | "absent" | "different";

export type Place = Pick<KeyValue, "database" | "key">;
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

/** The cluster works, and refuses this one key or value. */
export class KeyRefused extends BackupError {
  constructor(message: string) {
    super("failed", message);
  }
}

/** Keeps a series of requests at one node, as long as that node works. */
export interface Route {
  node: string | null;
}

/** Runs only so many tasks at a time. */
export class FewTasks {
  /** The last task of each queue. */
  readonly #tasks: Promise<unknown>[] = [];
  readonly #most: number;

  constructor(most = 16) {
    this.#most = most;
  }

  run<T>(task: () => Promise<T>): Promise<T> {
    const before = this.#tasks.length < this.#most ? undefined : this.#tasks.shift();
    const result = Promise.resolve(before).then(task, task);
    this.#tasks.push(result);
    return result;
  }
}

/** The keys of a cluster, for a command or inside a node. Each call repeats its requests while nodes fail. */
export interface KeyAccess {
  readonly maxValueBytes: number;
  /** Names this run in all its writes (job-right.ts). */
  readonly job: string;
  readonly batches: KeyBatches;
  /** For work that needs much memory. */
  readonly largeTasks: FewTasks;
  /** The time of the cluster, by which keys expire. */
  nowMs(): number;
  /** Sends a request that concerns the key or its pages. */
  ask(about: Place, request: BackupRequest, bytes?: Uint8Array, route?: Route): Promise<BackupAnswer>;
  /** "other": the key has another kind of value. */
  readString(place: Place): Promise<Pick<StringItem, "value" | "expiryMs"> | "absent" | "other">;
}

/** Largest expected error of the time that a tool has from the cluster. */
export const CLOCK_MS = 2000;
const MOST_WRITES = 8;
const RETRY_MS = 100;
const NO_VALUE = new Uint8Array(0);

export function isExpired({ expiryMs }: Pick<KeyValue, "expiryMs">, nowMs: number): boolean {
  return expiryMs !== 0 && expiryMs <= nowMs;
}

/** Compares two expiry times; 0 = none. */
export function isSameExpiry(a: number, b: number, toleranceMs: number): boolean {
  return a === 0 || b === 0 ? a === b : Math.abs(a - b) <= toleranceMs;
}

/** Passes on a key that was read from the cluster, or a newer state of it. A tree is valid until `use` ends. */
export async function withWholeKey<T>(
  client: KeyAccess,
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
    return await (isLarge ? client.largeTasks.run(run) : run());
  } finally {
    spool.close();
  }
}

/** A string that is too long for one value is written like a structure. */
function pagedItemOf({ value, ...place }: StringItem): StructureItem {
  return {
    ...place,
    kind: "paged",
    parts: () => partsOfString(value),
    equals: (tree) => stringOfTree(tree).equals(value),
  };
}

/** Expiry times may differ by `toleranceMs`. */
export async function compareKey(client: KeyAccess, given: Item, toleranceMs = 0): Promise<Comparison> {
  const item = given.kind === "string" && given.value.length > client.maxValueBytes ? pagedItemOf(given) : given;
  const comparison = await (item.kind === "string"
    ? compareString(client, item, toleranceMs)
    : compareStructure(client, item, toleranceMs));
  return comparison === "absent" && isExpired(item, client.nowMs() + CLOCK_MS) ? "equal" : comparison;
}

async function compareString(client: KeyAccess, item: StringItem, toleranceMs: number): Promise<Comparison> {
  const found = await client.readString(item);
  if (typeof found === "string") return found === "absent" ? found : "different";
  const isInTime = isSameExpiry(item.expiryMs, found.expiryMs, toleranceMs);
  return isInTime && Buffer.compare(found.value, item.value) === 0 ? "equal" : "different";
}

async function compareStructure(client: KeyAccess, item: StructureItem, toleranceMs: number): Promise<Comparison> {
  const read = await readKey((request) => client.ask(item, request), databaseKey(item.database, item.key));
  return withWholeKey(client, read, async (found) => {
    if (found === "absent") return "absent";
    if (found === "damaged" || found.kind !== item.kind) return "different";
    const isInTime = isSameExpiry(item.expiryMs, found.expiryMs, toleranceMs);
    return isInTime && (await item.equals(found.tree)) ? "equal" : "different";
  });
}

/** The only part of a small structure; null for any other. */
export function smallPartOf(parts: Parts): Uint8Array | null {
  const [first] = Symbol.iterator in parts ? parts : [];
  return first !== undefined && isLastPart(first) && first.length <= SMALL_PART_BYTES ? first : null;
}

async function writePlain(client: KeyAccess, item: KeyValue, replaces: boolean): Promise<boolean> {
  for (const guard of GUARDS) {
    const written = await client.batches.write(item, { replaces, guard });
    if (written === "too-large") throw new KeyRefused("its value is too large");
    if (written !== "again") return written === "ok";
  }
  throw new Error("the last guard depends on no stamp");
}

export async function deleteKey(client: KeyAccess, { database, key }: Place): Promise<void> {
  await writePlain(
    client,
    { bucket: 0, database, key, kind: "absent", version: 0, expiryMs: 0, value: NO_VALUE },
    true,
  );
}

/** Only `replace` changes a key that exists. Returns whether the key was written. Throws KeyRefused. */
export function writeItem(client: KeyAccess, item: Item, policy: Policy): Promise<boolean> {
  if (item.kind !== "string") return writeStructure(client, item, policy);
  if (item.value.length > client.maxValueBytes) return writeStructure(client, pagedItemOf(item), policy);
  const { database, key, kind, expiryMs, value } = item;
  return writePlain(client, { bucket: 0, database, key, kind, version: 0, expiryMs, value }, policy === "replace");
}

async function writeStructure(client: KeyAccess, item: StructureItem, policy: Policy): Promise<boolean> {
  const value = smallPartOf(item.parts());
  if (value !== null) {
    const { database, key, kind, expiryMs } = item;
    const small = { bucket: 0, database, key, kind, version: 0, expiryMs, value };
    const written = await client.batches.write(small, { replaces: policy === "replace" });
    if (written !== "again") return written === "ok";
  }
  for (let writes = 1; writes <= MOST_WRITES; writes++) {
    const status = await writeParts(client, item, policy);
    if (status !== "lost") return status === "ok";
    await sleep(writes * RETRY_MS);
  }
  throw new KeyRefused(`clients or failing nodes have interrupted its writing ${MOST_WRITES} times`);
}

async function writeParts(client: KeyAccess, item: StructureItem, policy: Policy): Promise<BackupAnswer["status"]> {
  const { kind, expiryMs } = item;
  const key = databaseKey(item.database, item.key);
  const request = {
    call: "write",
    job: client.job,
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
