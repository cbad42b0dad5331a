/**
 * Divides the bytes of a slot's pages among the structures that own them, from a sample. A store keeps replaced pages for
 * a while (C19), and they can outweigh their structure many times. So the size of an owner with such pages comes from its tree.
 */
import type { Key } from "../../base/key.ts";
import { MAX_CALL_BYTES } from "../../executor/limits.ts";
import type { LoadedPage } from "../../executor/pages/pages.ts";
import type { ReachedParts } from "../../executor/reach.ts";
import type { Loaded } from "../../executor/transactions/commits.ts";
import { unlessDamaged } from "../../values/structures/byte-string.ts";
import {
  childAt,
  childIndexOf,
  decodePage,
  decodeRoot,
  type Page,
  type TreeNode,
} from "../../values/structures/page.ts";

const SAMPLED_PAGES = 16;
/** The estimate for a tree reads at most this many pages of each height. */
const MEASURED_PAGES = 32;

/** The pages that a store has in one slot. */
export class SlotPages {
  bytes = 0;
  readonly sample: { readonly name: Key; readonly bytes: number }[] = [];
  #count = 0;

  /** Reservoir sampling. */
  add(name: Key, bytes: number, random: () => number): void {
    this.bytes += bytes;
    const at = this.#count++ < SAMPLED_PAGES ? this.#count - 1 : Math.floor(random() * this.#count);
    if (at < SAMPLED_PAGES) this.sample[at] = { name, bytes };
  }
}

interface NamedPage extends Page {
  readonly name: Key;
}

/** Serves one slot once. */
export class PageShares {
  readonly #parts: Pick<ReachedParts, "pages" | "commits">;
  /** Null: the page is gone, or damaged. */
  readonly #known = new Map<Key, NamedPage | null>();
  #wasRefused = false;

  constructor(parts: Pick<ReachedParts, "pages" | "commits">) {
    this.#parts = parts;
  }

  /** The bytes of each owner that begins with `prefix`. Null: a read was refused. */
  async divide({ bytes, sample }: SlotPages, prefix: Key): Promise<ReadonlyMap<Key, number> | null> {
    const found = await this.#load(sample.map(({ name }) => name));
    const owners = Map.groupBy(found, ({ owner }) => owner);
    const scale = bytes / sample.reduce((sum, one) => sum + one.bytes, 0);
    // A page that was freed since the count does not name its owner any more.
    const hasFreedPages = owners.size === 1 && found.length < sample.length;
    const shares = new Map<Key, number>();
    for (const [owner, pages] of owners) {
      const root = owner.startsWith(prefix) ? await this.#rootOf(owner) : null;
      if (root === null) continue;
      const hasReplacedPages = hasFreedPages || !(await this.#reachesAll(root, pages));
      shares.set(owner, hasReplacedPages ? await this.#bytesBelow(root) : scale * bytesOf(pages));
    }
    return this.#wasRefused ? null : shares;
  }

  /** Null: the key is no structure any more. */
  async #rootOf(owner: Key): Promise<TreeNode | null> {
    const [state] = await new Promise<readonly Loaded[]>((done) => this.#parts.commits.load([owner], "past", done));
    if (state?.status !== "ok") {
      this.#wasRefused = true;
      return null;
    }
    const { content } = state;
    return content === null || content.kind === "string" ? null : unlessDamaged(() => decodeRoot(content.value).node);
  }

  async #reachesAll(root: TreeNode, pages: readonly NamedPage[]): Promise<boolean> {
    for (const page of pages) if (!(await this.#reaches(root, page))) return false;
    return true;
  }

  async #reaches(node: TreeNode, page: NamedPage): Promise<boolean> {
    if (node.height <= page.node.height) return false;
    const { target } = childAt(node, childIndexOf(node, page.probe));
    if (node.height === page.node.height + 1 || typeof target !== "string") return target === page.name;
    const [child] = await this.#load([target]);
    return child?.node.height === node.height - 1 && (await this.#reaches(child.node, page));
  }

  /** Goes down height by height. Evenly spread pages of each height stand for all of them. */
  async #bytesBelow(root: TreeNode): Promise<number> {
    let nodes = [root];
    let pagesPerNode = 1;
    let bytes = 0;
    for (let height = root.height; height > 0; height--) {
      const names = nodes.flatMap(({ children }) =>
        children.flatMap(({ target }) => (typeof target === "string" ? [target] : [])),
      );
      const step = Math.ceil(names.length / MEASURED_PAGES);
      const pages = await this.#load(names.filter((_, at) => at % step === 0));
      if (pages.length === 0) break;
      pagesPerNode *= names.length / pages.length;
      bytes += pagesPerNode * bytesOf(pages);
      nodes = pages.map(({ node }) => node);
    }
    return bytes;
  }

  /** Those of the pages that exist. */
  async #load(names: readonly Key[]): Promise<NamedPage[]> {
    const unknown = names.filter((name) => !this.#known.has(name));
    const loaded =
      unknown.length === 0
        ? []
        : await new Promise<readonly LoadedPage[]>((done) => this.#parts.pages.load(unknown, done, MAX_CALL_BYTES));
    for (const [at, name] of unknown.entries()) {
      const stored = loaded[at] ?? null;
      this.#wasRefused ||= stored !== null && "code" in stored;
      this.#known.set(
        name,
        stored instanceof Uint8Array ? unlessDamaged(() => ({ ...decodePage(stored), name })) : null,
      );
    }
    return names.flatMap((name) => this.#known.get(name) ?? []);
  }
}

function bytesOf(pages: readonly NamedPage[]): number {
  return pages.reduce((sum, { name, byteLength }) => sum + name.length + byteLength, 0);
}
