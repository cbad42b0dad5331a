/** The working copy of one key during a run. It opens the key's tree only if a call asks for it. */
import type { Key } from "../base/key.ts";
import type { Content, KeyState, Kind, StructureKind } from "../values/content.ts";
import { WrongKind } from "../values/errors.ts";
import { NO_EXPIRY } from "../values/operation.ts";
import { type Garbage, garbageOf, type PageSource, Tree } from "../values/structures/tree.ts";
import type { WrittenTree } from "../values/tasks/work.ts";

export const NO_BYTES = new Uint8Array(0);
const NO_GARBAGE: readonly Garbage[] = [];

export class Draft {
  readonly key: Key;
  /** Undefined: the key was not loaded, and its content is a guess (C8). */
  readonly base: KeyState | undefined;
  /** A string, or a root that does not yet include the changes of `tree`. */
  value: Uint8Array;
  expiryMs: number;
  tree: Tree | null = null;
  /** The value does not descend from that of `base`. */
  isReplaced = false;
  /** Its first use was a SET that sees nothing of the old state. */
  isOverwritten = false;
  /** A call has seen the stamp. */
  isStampShown = false;
  /** The latest call and command that used the key, and `revision` before that call. */
  call = -1;
  command = -1;
  revisionBefore = 0;
  /** The latest call that changed the key; -1 = none. */
  changedBy = -1;
  /** A part of the run has done more than look at the key. */
  isNeeded = false;
  /** Pages that the results of tasks have replaced, or that were such results. */
  garbage: readonly Garbage[] = NO_GARBAGE;
  #isFromTask = false;
  #kind: Kind | null;
  #edits = 0;

  constructor(key: Key, base: KeyState | undefined, content: Content | null) {
    this.key = key;
    this.base = base;
    this.#kind = content?.kind ?? null;
    this.value = content?.value ?? NO_BYTES;
    this.expiryMs = content?.expiryMs ?? NO_EXPIRY;
  }

  /** Rises with every change, from 0. */
  get revision(): number {
    return this.#edits + (this.tree?.changes ?? 0);
  }

  /** Null: the key is absent. */
  get kind(): Kind | null {
    const { tree } = this;
    if (tree === null) return this.#kind;
    const exists =
      this.#kind === "stream" || this.#kind === "log" || this.#kind === "paged" ? tree.meta !== "" : tree.size > 0;
    return exists ? this.#kind : null;
  }

  openTree(kind: StructureKind, pages: PageSource): Tree {
    if (this.#kind === kind) return (this.tree ??= Tree.open(this.value, pages));
    if (this.kind !== null) throw new WrongKind();
    this.#reset(null);
    this.#kind = kind;
    this.tree = Tree.open(null, pages);
    return this.tree;
  }

  dropEmptyTree(): void {
    if (this.tree !== null && this.kind === null) this.#reset(null);
  }

  replace(content: Content | null): void {
    if (content !== null || this.kind !== null) this.#edits++;
    this.#reset(content);
  }

  /** Takes the tree that a task has written, and keeps the expiry. */
  adopt(kind: StructureKind, { root, garbage, isEdit }: WrittenTree & { isEdit: boolean }, pages: PageSource): void {
    const [existed, { expiryMs }] = [this.kind !== null, this];
    if (isEdit) {
      this.garbage = this.garbage.concat(this.tree?.garbage ?? [], garbage);
      this.#edits = this.revision;
      this.value = root;
    } else this.#reset({ kind, value: root, expiryMs });
    this.tree = Tree.open(root, pages);
    this.#isFromTask = true;
    if (existed || this.kind !== null) this.#edits++;
  }

  setExpiry(expiryMs: number): void {
    this.#edits++;
    this.expiryMs = expiryMs;
  }

  #reset(content: Content | null): void {
    if (this.#isFromTask) this.garbage = this.garbage.concat(garbageOf(this.value));
    this.#isFromTask = false;
    this.#edits = this.revision;
    this.tree = null;
    this.isReplaced = true;
    this.#kind = content?.kind ?? null;
    this.value = content?.value ?? NO_BYTES;
    this.expiryMs = content?.expiryMs ?? NO_EXPIRY;
  }
}
