/** A working copy of a tree as plain data, which can be compared and sent between threads. It names its stored pages. */
import type { Key } from "../../base/key.ts";
import { Changes } from "./changes.ts";
import { type TreeNode, treeNode } from "./page.ts";

export interface TreeImage {
  readonly root: NodeImage;
  readonly meta: string;
  /** Among the changes, whose limits are not yet checked. */
  readonly longest: readonly [key: number, element: number];
}

interface NodeImage {
  readonly height: number;
  readonly children: readonly { readonly low: string; readonly count: number; readonly target: Key | NodeImage }[];
  readonly changes: string;
}

export function imageOfNode({ height, children, changes }: TreeNode): NodeImage {
  const images = children.map(({ low, count, target }) => ({
    low,
    count,
    target: typeof target === "string" ? target : imageOfNode(target),
  }));
  return { height, children: images, changes: changes.text };
}

export function nodeOfImage({ height, children, changes }: NodeImage): TreeNode {
  const nodes = children.map(({ low, count, target }) => ({
    low,
    count,
    target: typeof target === "string" ? target : nodeOfImage(target),
  }));
  return treeNode(height, nodes, Changes.decode(changes));
}
