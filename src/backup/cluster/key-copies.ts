/**
 * Copies of single keys of a running cluster, with all their pages. One root is a snapshot of its structure (C17). If
 * writers have freed one of its pages, the copy continues with the newer root, and reads only the pages that it lacks.
 */
import { ByteReader } from "../../base/cursor.ts";
import { databaseKey, type Key } from "../../base/key.ts";
import { isStructure, type KeyValue, readKeyValues } from "../../codec/key-value.ts";
import { garbageBelow, isUnfinished } from "../../values/structures/page.ts";
import { decodePage, garbageOf, Tree } from "../../values/structures/tree.ts";
import { spooledPages } from "../saved-tree.ts";
import type { Spool, Spooled } from "../spool.ts";
import { type AskGroup, MOST_NAMES } from "./calls.ts";
import { unexpected } from "./members.ts";
import { Outpaced } from "./retry-limit.ts";

const MOST_ROOTS = 50;
/** Of the first request. Pages are large, and most keys are small. */
const FIRST_NAMES = { read: MOST_NAMES, pages: 16 } as const;

interface HeldPage {
  readonly bytes: Spooled;
  /** Emptied when all pages below this one are held. */
  children: readonly Key[];
}

/** Strong reads of keys of one group, in their order, answer by answer. The version of each item is the key's stamp. */
export async function* readKeys(ask: AskGroup, keys: readonly Key[]): AsyncGenerator<readonly KeyValue[]> {
  for await (const found of inBatches(ask, "read", keys, readKeyValues)) yield found.map(([, item]) => item);
}

export async function readKey(ask: AskGroup, key: Key): Promise<KeyValue> {
  for await (const [item] of readKeys(ask, [key])) if (item !== undefined) return item;
  throw unexpected();
}

/** A node answers for as many keys as fit into a message. The next request has twice that number. */
async function* inBatches<T>(
  ask: AskGroup,
  call: "read" | "pages",
  all: readonly Key[],
  parse: (bytes: Uint8Array) => readonly T[] | null,
): AsyncGenerator<readonly (readonly [Key, T])[]> {
  for (let at = 0, count: number = FIRST_NAMES[call]; at < all.length;) {
    const found = parse((await ask({ call, keys: all.slice(at, at + count) })).bytes);
    if (found === null || found.length === 0) throw unexpected();
    yield found.map((one) => {
      const key = all[at++];
      if (key === undefined) throw unexpected();
      return [key, one];
    });
    count = Math.min(MOST_NAMES, 2 * found.length);
  }
}

function blobsOf(bytes: Uint8Array): readonly Uint8Array[] | null {
  const reader = new ByteReader(bytes);
  const blobs: Uint8Array[] = [];
  while (reader.remaining > 0 && !reader.failed) blobs.push(reader.blob());
  return reader.failed ? null : blobs;
}

function childrenOf(page: Uint8Array): readonly Key[] {
  return garbageBelow(decodePage(page).node).map(({ name }) => name);
}

export class KeyCopies {
  readonly #ask: AskGroup;
  readonly #spool: Spool;
  readonly #pages = new Map<Key, HeldPage>();

  constructor(ask: AskGroup, spool: Spool) {
    this.#ask = ask;
    this.#spool = spool;
  }

  /**
   * Returns the item or a newer state of its key, which can be of any kind. All its pages are held then. Null: the
   * structure is damaged. One that a restore has not finished is absent.
   */
  async complete(first: KeyValue): Promise<KeyValue | null> {
    let item = first;
    for (let roots = 1; isStructure(item) && !(await this.#fetch(item.value)); roots++) {
      const newer = await readKey(this.#ask, databaseKey(item.database, item.key));
      if (newer.version === item.version) return null;
      if (roots === MOST_ROOTS) throw new Outpaced(`the key ${JSON.stringify(item.key.slice(0, 60))} changes`);
      item = { ...newer, bucket: first.bucket };
    }
    return isStructure(item) && isUnfinished(item.value) ? { ...item, kind: "absent", value: new Uint8Array(0) } : item;
  }

  /** `root`: the value of a structure that `complete` has returned. */
  treeOf(root: Uint8Array): Tree {
    return Tree.open(
      root,
      spooledPages(this.#spool, (name) => this.#pages.get(name)?.bytes),
    );
  }

  /** False: some pages were freed. */
  async #fetch(root: Uint8Array): Promise<boolean> {
    const visited: HeldPage[][] = [];
    let isWhole = true;
    for (let level = garbageOf(root).map(({ name }) => name); level.length > 0;) {
      const lacking = level.filter((name) => !this.#pages.has(name));
      for await (const found of inBatches(this.#ask, "pages", lacking, blobsOf)) {
        for (const [name, bytes] of found) {
          if (bytes.length === 0) isWhole = false;
          else this.#pages.set(name, { bytes: this.#spool.put(bytes), children: childrenOf(bytes) });
        }
      }
      const held = level.flatMap((name) => this.#pages.get(name) ?? []);
      visited.push(held);
      level = held.flatMap(({ children }) => children);
    }
    if (isWhole) for (const page of visited.flat()) page.children = [];
    return isWhole;
  }
}
