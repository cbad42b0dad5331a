/** The four data types as commands reach them: how a key is opened, stored into, and how its changes are announced. */
import type { Key } from "../../../base/key.ts";
import type { StructureKind } from "../../../values/content.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { Hash } from "../../../values/structures/hash.ts";
import { List } from "../../../values/structures/list.ts";
import { MemberSet } from "../../../values/structures/set.ts";
import { SortedSet } from "../../../values/structures/sorted-set.ts";
import type { Tree } from "../../../values/structures/tree.ts";
import type { DataPlan } from "../../plans/data-plan.ts";
import type { ReplyWriter } from "../../resp/reply-writer.ts";
import { refuse, run, type Words } from "../../plans/words.ts";
import { NO_EXPIRY } from "../../../values/operation.ts";
import type { Task } from "../../../values/tasks/task.ts";

export type Notify = (event: string) => void;

export class DataType<Structure> {
  readonly kind: StructureKind;
  readonly #eventClass: string;
  readonly #view: new (
    tree: Tree,
  ) => Structure;

  constructor(kind: StructureKind, eventClass: string, view: new (tree: Tree) => Structure) {
    this.kind = kind;
    this.#eventClass = eventClass;
    this.#view = view;
  }

  /** An absent key is an empty structure. Throws WrongKind. */
  open(keyspace: Keyspace, key: Key): Structure {
    return new this.#view(keyspace.tree(key, this.kind));
  }

  notify(keyspace: Keyspace, key: Key, event: string): void {
    keyspace.notify(key, this.#eventClass, event);
  }

  /** The plan of a command whose only key is its first argument. */
  plan(
    words: Words,
    body: (structure: Structure, out: ReplyWriter, notify: Notify, keyspace: Keyspace) => void,
  ): DataPlan {
    const key = words.key(1);
    return run([key], (keyspace, out) =>
      body(this.open(keyspace, key), out, (event) => this.notify(keyspace, key, event), keyspace),
    );
  }

  /** Replaces any value of the key by the items, or deletes it if there are none. Returns their number. */
  store<Item>(
    keyspace: Keyspace,
    key: Key,
    event: string,
    items: readonly Item[],
    add: (to: Structure, item: Item) => void,
  ): number {
    if (items.length === 0) keyspace.delete(key);
    else {
      const structure = new this.#view(keyspace.create(key, this.kind));
      for (const item of items) add(structure, item);
      this.notify(keyspace, key, event);
    }
    return items.length;
  }

  /** The same with the tree that a task writes. The task may return an error reply instead. */
  storeBy<Input>(
    this: DataType<{ readonly size: number }>,
    keyspace: Keyspace,
    key: Key,
    event: string,
    task: Task<Input, unknown>,
    input: Input,
    sources: readonly Key[],
  ): number {
    const problem = keyspace.perform(task, input, sources, { key, kind: this.kind });
    if (typeof problem === "string") refuse(problem);
    keyspace.setExpiry(key, NO_EXPIRY);
    const { size } = this.open(keyspace, key);
    if (size > 0) this.notify(keyspace, key, event);
    return size;
  }
}

export const HASH = new DataType("hash", "h", Hash);
export const LIST = new DataType("list", "l", List);
export const SET = new DataType("set", "s", MemberSet);
export const ZSET = new DataType("zset", "z", SortedSet);
