/** Decoded pages, up to a number of bytes of memory. The least recently used page leaves first. */
import type { Key } from "../../base/key.ts";
import { copyOfName } from "./page-names.ts";
import type { Page, PageSource } from "./page.ts";

/** A member of a ring in order of use. */
class Link {
  readonly name: Key | null;
  readonly page: Page | undefined;
  older: Link = this;
  newer: Link = this;

  constructor(name: Key | null, page: Page | undefined) {
    this.name = name;
    this.page = page;
  }

  leave(): void {
    this.older.newer = this.newer;
    this.newer.older = this.older;
  }

  moveBefore(next: Link): void {
    this.leave();
    this.older = next.older;
    this.newer = next;
    next.older.newer = this;
    next.older = this;
  }
}

/** An estimate of the memory that a decoded page takes. */
function memoryOf({ byteLength, node }: Page): number {
  return 400 + byteLength + 10 * node.changes.length + 120 * node.children.length;
}

export class PageCache implements PageSource {
  readonly #maxBytes: number;
  readonly #links = new Map<Key, Link>();
  readonly #ring = new Link(null, undefined);
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(name: Key): Page | undefined {
    const link = this.#links.get(name);
    link?.moveBefore(this.#ring);
    return link?.page;
  }

  /** Any page may leave at once, so a caller keeps the pages that it still needs. */
  set(name: Key, page: Page): void {
    this.delete(name);
    const copy = copyOfName(name);
    const link = new Link(copy, page);
    link.moveBefore(this.#ring);
    this.#links.set(copy, link);
    this.#bytes += memoryOf(page);
    while (this.#bytes > this.#maxBytes && this.#ring.newer.name !== null) this.delete(this.#ring.newer.name);
  }

  delete(name: Key): void {
    const link = this.#links.get(name);
    if (link?.page === undefined) return;
    link.leave();
    this.#links.delete(name);
    this.#bytes -= memoryOf(link.page);
  }
}
