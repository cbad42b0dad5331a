/** The test that proves a page to be garbage (C18), and the fence that ends an abandoned attempt (C20). */
import type { Key } from "../../base/key.ts";
import type { KeyState } from "../../values/content.ts";
import { unlessDamaged } from "../../values/structures/byte-string.ts";
import { childAt, childIndexOf, decodeRoot, type Page, type TreeNode } from "../../values/structures/page.ts";
import type { PageStore } from "./page-store.ts";
import { lacksSpace, type PagesParts } from "./parts.ts";
import { PURPOSE } from "../../values/purpose.ts";
import { type CommitOutcome, NO_TERMS } from "../transactions/commits.ts";

/** Further attempts are noted in a later pass. */
const MAX_OPEN_ATTEMPTS = 10_000;
/** An attempt gets this share of its time while space is lacking. */
const URGENT_SHARE = 1 / 60;

/** An attempt that has written pages and can still commit. */
interface OpenAttempt {
  readonly base: number;
  sinceTick: number;
  /** Its pages that the sweep met in this pass, and the most in any earlier one. */
  pages: number;
  mostPages: number;
}

export class Orphans {
  readonly #parts: PagesParts;
  readonly #pages: PageStore;
  readonly #attempts = new Map<Key, OpenAttempt>();

  constructor(parts: PagesParts, pages: PageStore) {
    this.#parts = parts;
    this.#pages = pages;
  }

  /** Reports true if the page may be freed. False also if a read failed. `stored`: its bytes, if they are known. */
  test(name: Key, done: (isOrphan: boolean) => void, stored: Uint8Array | null = null): void {
    this.#pages.peek(
      name,
      (page) => {
        if (page === null || page === "refused") done(false);
        else
          this.readOwner(page.owner, (owner) => (owner === null ? done(false) : this.judge(name, page, owner, done)));
      },
      stored,
    );
  }

  /** Stamp and root must come from one strong read. An intent that has not committed leaves both as they were. */
  readOwner(owner: Key, done: (state: KeyState | null) => void): void {
    this.#parts.commits.load([owner], "strong", ([state]) => done(state?.status === "ok" ? state : null));
  }

  judge(name: Key, page: Page, { stamp, content }: KeyState, done: (isOrphan: boolean) => void): void {
    if (stamp === page.base) this.#noteAttempt(page);
    if (stamp <= page.base) done(false);
    else if (content === null || content.kind === "string") done(true);
    else
      this.#descend(
        unlessDamaged(() => decodeRoot(content.value).node),
        name,
        page,
        done,
      );
  }

  /** A node that cannot be read proves nothing: a newer root may have replaced it and kept the page. */
  #descend(node: TreeNode | null, name: Key, page: Page, done: (isOrphan: boolean) => void): void {
    if (node === null || node.height <= page.node.height) {
      done(node !== null);
      return;
    }
    const { target } = childAt(node, childIndexOf(node, page.probe));
    if (node.height === page.node.height + 1 || typeof target !== "string") done(target !== name);
    else {
      this.#pages.peek(target, (child) => {
        const isValid = child !== null && child !== "refused" && child.node.height === node.height - 1;
        this.#descend(isValid ? child.node : null, name, page, done);
      });
    }
  }

  #noteAttempt({ owner, base }: Page): void {
    const known = this.#attempts.get(owner);
    if (known?.base === base) known.pages++;
    else if (this.#attempts.size < MAX_OPEN_ATTEMPTS)
      this.#attempts.set(owner, { base, sinceTick: 0, pages: 1, mostPages: 0 });
  }

  /** Fences the attempts that have neither committed nor written more pages for a long time. */
  endPass(): void {
    const { clock, options, store } = this.#parts;
    const tick = clock.tick();
    const patience = options.fenceAfterMs * (lacksSpace(store) ? URGENT_SHARE : 1);
    for (const [owner, attempt] of this.#attempts) {
      if (attempt.pages > attempt.mostPages) attempt.sinceTick = tick;
      if (attempt.pages === 0) this.#attempts.delete(owner);
      else if (tick >= attempt.sinceTick + patience) this.fence(owner, attempt.base);
      attempt.mostPages = Math.max(attempt.mostPages, attempt.pages);
      attempt.pages = 0;
    }
  }

  /** Raises the owner's stamp above `base` and keeps its value. The attempt may win, so only the next test frees pages. */
  fence(key: Key, base: number): void {
    const { commits, clock, requestTicks } = this.#parts;
    this.readOwner(key, (state) => {
      if (state?.stamp !== base) return;
      const count = ({ status }: CommitOutcome): void => {
        if (status === "ok") this.#pages.counters.fences++;
      };
      const terms = { ...NO_TERMS, purpose: PURPOSE.removes };
      commits.commit([{ key, base: state, next: state.content }], 0, clock.tick() + requestTicks, count, terms);
    });
  }
}
