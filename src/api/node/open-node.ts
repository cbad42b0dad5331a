/** What all callers at one node share: its start, the turns on contested keys, and the reasons for which it serves no more. */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { KeyTurns } from "../../services/keys/key-turns.ts";
import { RangeLists } from "./ranges/range-lists.ts";
import type { ServingNode } from "./serving.ts";
import { StartGate } from "./start-gate.ts";
import { RecentConflicts } from "./transactions/recent-conflicts.ts";

const REMOVED = "this node was removed from its cluster, or replaced: close it, and use another node or `connect`";

export class OpenNode {
  readonly node: ServingNode;
  readonly gate: StartGate;
  readonly turns: KeyTurns<Key>;
  readonly conflicts: RecentConflicts;
  readonly rangeLists: RangeLists;
  /** Resolves if the node stops because of an error, or is removed. */
  readonly failed: Promise<PlogError>;
  /** Null while the node is a member, or waits to become one. It can be added again. */
  removal: PlogError | null = null;
  #stop: PlogError | null = null;

  constructor(node: ServingNode) {
    this.node = node;
    this.gate = new StartGate(node);
    this.turns = new KeyTurns(node.clock);
    this.conflicts = new RecentConflicts(node.clock);
    this.rangeLists = new RangeLists(node);
    this.failed = new Promise((resolve) => {
      void node.failed.then((error) =>
        resolve((this.#stop = new PlogError(error.code, error.message, undefined, error))),
      );
      node.followRemoval((isRemoved) => {
        this.removal = isRemoved ? (this.removal ?? new PlogError("REMOVED", REMOVED, "not-applied")) : null;
        if (this.removal !== null) resolve(this.removal);
      });
    });
  }

  get failure(): PlogError | null {
    return this.#stop ?? this.removal;
  }
}
