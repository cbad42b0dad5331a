/** Items under prefixes, as a radix tree. A search costs the length of its name, however many prefixes there are. */
interface Branch<Item> {
  /** The characters that lead here from the parent. */
  label: string;
  items: Set<Item> | null;
  /** By the first character of their labels. */
  children: Map<number, Branch<Item>> | null;
}

export class PrefixTree<Item> {
  readonly #root: Branch<Item> = { label: "", items: null, children: null };

  add(prefix: string, item: Item): void {
    let branch = this.#root;
    for (let at = 0; at < prefix.length; at += branch.label.length) {
      const children = (branch.children ??= new Map<number, Branch<Item>>());
      const first = prefix.charCodeAt(at);
      const child = children.get(first) ?? { label: prefix.slice(at), items: null, children: null };
      branch = prefix.startsWith(child.label, at) ? child : split(child, prefix.slice(at));
      children.set(first, branch);
    }
    (branch.items ??= new Set()).add(item);
  }

  delete(prefix: string, item: Item): void {
    const path = [this.#root];
    for (let at = 0; at < prefix.length;) {
      const child = path.at(-1)?.children?.get(prefix.charCodeAt(at));
      if (child === undefined || !prefix.startsWith(child.label, at)) return;
      path.push(child);
      at += child.label.length;
    }
    path.at(-1)?.items?.delete(item);
    for (let branch = path.pop(); branch !== undefined; branch = path.pop()) {
      const siblings = path.at(-1)?.children;
      if (!siblings || (branch.items?.size ?? 0) > 0 || (branch.children?.size ?? 0) > 1) return;
      const [only] = branch.children?.values() ?? [];
      if (only === undefined) siblings.delete(branch.label.charCodeAt(0));
      else {
        only.label = branch.label + only.label;
        siblings.set(only.label.charCodeAt(0), only);
      }
    }
  }

  /** The items under each prefix of `name`. */
  find(name: string): readonly Item[] {
    let found: readonly Item[] = NONE;
    let branch: Branch<Item> | undefined = this.#root;
    for (let at = 0; branch !== undefined && name.startsWith(branch.label, at);) {
      if (branch.items !== null && branch.items.size > 0) found = [...found, ...branch.items];
      at += branch.label.length;
      branch = branch.children?.get(name.charCodeAt(at));
    }
    return found;
  }
}

const NONE: readonly never[] = [];

/** Returns a new parent of `child`, with the part of its label that begins `rest` too. */
function split<Item>(child: Branch<Item>, rest: string): Branch<Item> {
  let shared = 1;
  while (rest[shared] === child.label[shared]) shared++;
  const label = child.label.slice(0, shared);
  child.label = child.label.slice(shared);
  return { label, items: null, children: new Map([[child.label.charCodeAt(0), child]]) };
}
