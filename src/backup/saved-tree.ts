/** Turns the parts of a saved structure into a tree again. The pages of a large one wait in a Spool. */
import { randomBytes } from "node:crypto";
import { assert } from "../base/assert.ts";
import { type Key, userKey } from "../base/key.ts";
import { decodePage, type Page, PageNames, Tree, treeLimits } from "../values/structures/tree.ts";
import type { Spool, Spooled } from "./spool.ts";
import { type Parts, readPart } from "./structure-parts.ts";

/** Trees are read in order, so a few decoded pages are enough. */
const CACHED_PAGES = 64;
/** The saved cluster has checked the sizes. */
const LIMITS = treeLimits(2 ** 30);

/** The pages of a spool as the source of a tree. */
export function spooledPages(spool: Spool, placeOf: (name: Key) => Spooled | undefined) {
  const decoded = new Map<Key, Page>();
  const get = (name: Key): Page | undefined => {
    const place = placeOf(name);
    if (place === undefined) return undefined;
    const page = decoded.get(name) ?? decodePage(spool.get(place));
    if (decoded.size === CACHED_PAGES) decoded.clear();
    decoded.set(name, page);
    return page;
  };
  return { get };
}

/** The tree is valid until the spool is closed. */
export async function treeOfParts(parts: Parts, spool: Spool): Promise<Tree> {
  const places = new Map<Key, Spooled>();
  const source = spooledPages(spool, (name) => places.get(name));
  const [owner, names] = [userKey("saved"), new PageNames(randomBytes(16))];
  let root: Uint8Array | null = null;
  for await (const bytes of parts) {
    const part = readPart(bytes);
    const tree: Tree = Tree.open(root, source);
    assert(part !== null, "a verified backup has valid parts");
    tree.meta = part.meta;
    for (const [key, value] of part.elements) tree.add(key, value);
    const sealed = tree.seal({ owner, base: 0, names, limits: LIMITS });
    for (const page of sealed.pages) places.set(page.name, spool.put(page.bytes));
    root = sealed.root;
  }
  return Tree.open(root, source);
}
