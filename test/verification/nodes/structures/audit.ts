/** Finds the pages that roots reach, and those that stores hold. It uses no cache. */
import type { Key } from "../../../../src/base/key.ts";
import { CLASS_PAGE } from "../../../../src/codec/record.ts";
import type { Node } from "../../../../src/node/node.ts";
import { keyInNamespace } from "../../../../src/storage/namespace.ts";
import type { ReadOutcome } from "../../../../src/values/operation.ts";
import { decodePage, decodeRoot, garbageBelow } from "../../../../src/values/structures/page.ts";
import type { Host } from "../../../../src/sim/nodes.ts";

type Found = Extract<ReadOutcome, { status: "ok" }>;

/** "unsure": a read failed, or a key changed meanwhile. "missing": a current root reaches an absent page. */
export type Reached = ReadonlySet<Key> | "unsure" | "missing";

export function reachedPages(node: Node, keys: readonly Key[], done: (reached: Reached) => void): void {
  const read = (names: readonly Key[], next: (all: Found[]) => void): void => {
    const all: Found[] = [];
    let [left, hasFailed] = [names.length, false];
    const onRead = (at: number, outcome: ReadOutcome): void => {
      if (outcome.status === "ok") all[at] = outcome;
      else hasFailed = true;
      if (--left === 0) return hasFailed ? done("unsure") : next(all);
    };
    for (const [at, name] of names.entries()) node.read(name, { onRead, onWrite: () => undefined }, at);
  };
  read(keys, (roots) => {
    const reached = new Set<Key>();
    const confirm = (result: Reached): void =>
      read(keys, (now) => done(now.every(({ version }, at) => version === roots[at]?.version) ? result : "unsure"));
    const descend = (level: readonly { name: Key }[]): void => {
      if (level.length === 0) return confirm(reached);
      const names = level.map(({ name }) => name);
      for (const name of names) reached.add(name);
      read(names, (pages) => {
        if (pages.every(({ found }) => found))
          descend(pages.flatMap(({ value }) => garbageBelow(decodePage(value).node)));
        else confirm("missing");
      });
    };
    descend(
      roots.flatMap(({ found, kind, value }) =>
        found && kind !== "string" ? garbageBelow(decodeRoot(value).node) : [],
      ),
    );
  });
}

export function storedPages({ process }: Host): Key[] {
  const names: Key[] = [];
  process?.store?.forEachKey((key, _position, header) => {
    if (header[0] === CLASS_PAGE) names.push(keyInNamespace(key));
  });
  return names;
}
