/** A replica in the caller's own process. It has the calls on data of database.ts, and those that operate a cluster. */
import type { Address } from "../config/index.ts";
import type { Bytes } from "../callers/bytes.ts";
import { refuseSurplusArguments } from "../callers/no-options.ts";
import type { NodeStats, PLogView } from "../node/index.ts";
import type { MoveCommand } from "../services/orders/move-slots.ts";
import { PlogDatabase } from "./database.ts";
import { checkOptions, flagOf, keyOf, nodeNameOf, nodeNamesOf, signalOf } from "./calls/arguments.ts";
import { backUp, type NodeBackupOptions, type NodeBackupResult } from "./node/backup.ts";
import type { Lifetime } from "./node/lifetime.ts";
import { awaitOrder, giveOrder, type MoveOptions } from "./node/members.ts";
import { NodeBackend } from "./node/node-backend.ts";
import { OpenNode } from "./node/open-node.ts";
import type { TargetNode } from "./node/node-target.ts";
import {
  endRestore,
  type NodeRestoreOptions,
  type NodeRestorePlan,
  restore,
  RESTORE_NAMES,
  restoreSettingsOf,
} from "./node/restore.ts";
import type { ServingNode } from "./node/serving.ts";
import { Sessions } from "./sessions/sessions.ts";

const SETTLED_POLL_MS = 100;

/** A node of a cluster in this process. `openNode` opens one. */
export class PlogNode extends PlogDatabase {
  /** The address in use of the HTTP port, if the node has one. */
  readonly http: Address | null;
  readonly #replica: ServingNode;
  readonly #life: Lifetime;

  /** @internal */
  constructor(replica: ServingNode) {
    const open = new OpenNode(replica);
    const backend = new NodeBackend(open, { address: "library" });
    const sessions = new Sessions(open);
    let left: Promise<void> | undefined;
    backend.closed.addEventListener("abort", () => {
      left = sessions.close();
    });
    super(backend, async () => {
      await left;
      await replica.close();
    });
    this.#replica = replica;
    this.http = replica.http;
    this.#life = backend.life;
  }

  /**
   * Like `ready`, but the node has also caught up and loaded its cache. Await it before you restart the next node.
   *
   * @example
   * ```js
   * await node.settled;
   * ```
   */
  get settled(): Promise<void> {
    return this.#life.until(() => this.#replica.isReady() && this.#replica.isSettled(), SETTLED_POLL_MS);
  }

  /**
   * Writes all keys of the cluster into a new or empty directory, for `restore`. Clients continue meanwhile. The
   * backup is the state of the cluster at one moment of the call.
   * It needs a majority of each group. Moves of keys wait for it; it rejects with BUSY if they cannot be held.
   *
   * @example
   * ```js
   * await node.backup("monday");
   * await node.set("greeting", "hello");
   * await node.backup("tuesday", { since: "monday" }); // => { keys: 1, keysRead: 1, unreadable: 0 }
   * ```
   */
  async backup(directory: string, options: NodeBackupOptions = {}): Promise<NodeBackupResult> {
    checkOptions("backup", options, { since: true, keep: true, rate: true, allowMissing: true, signal: true });
    return this.#life.runLong("backup", signalOf(options.signal), (services, signal) =>
      backUp(services, directory, options, signal),
    );
  }

  /**
   * Writes the keys of a backup into the cluster, compares them, and resolves with their number. A restore of all keys needs an
   * empty cluster, or a choice such as `exact`. A damaged backup is rejected with DAMAGED before anything changes. Other calls on
   * the restored keys are rejected with LOADING until a restore of them has ended, so repeat the call after an interruption.
   * All later versions and tokens lie above those that the saved cluster has given, or the call rejects with REFUSED.
   *
   * @example
   * ```js
   * await node.set("greeting", "hello");
   * await node.backup("monday");
   * await node.delete("greeting");
   * await node.restore("monday"); // => 1
   * ```
   */
  restore(directory: string, options?: NodeRestoreOptions & { readonly dryRun?: false }): Promise<number>;
  restore(directory: string, options: NodeRestoreOptions & { readonly dryRun: true }): Promise<NodeRestorePlan>;
  restore(directory: string, options?: NodeRestoreOptions): Promise<number | NodeRestorePlan>;
  async restore(directory: string, options: NodeRestoreOptions = {}): Promise<number | NodeRestorePlan> {
    checkOptions("restore", options, RESTORE_NAMES);
    const settings = restoreSettingsOf(directory, options);
    return this.#asTarget("restore", signalOf(options.signal), (node) => restore(node, settings));
  }

  /**
   * Gives up an interrupted restore: calls and clients may use its keys again, although only some of them are restored.
   *
   * @example
   * ```js
   * await node.endRestore();
   * ```
   */
  async endRestore(): Promise<void> {
    return this.#asTarget("endRestore", undefined, endRestore);
  }

  #asTarget<T>(call: string, given: AbortSignal | undefined, run: (node: TargetNode) => Promise<T>): Promise<T> {
    const { restoreHold: hold, maxValueBytes } = this.#replica;
    return this.#life.runLong(call, given, (services, signal) =>
      run({ services, signal, hold, maxValueBytes: maxValueBytes() }),
    );
  }

  /**
   * Gives a share of the keys to nodes that were opened with `join`. Call it at a node that holds keys. Rejects with
   * REFUSED if the cluster cannot do it. It may be repeated.
   *
   * @example
   * ```js
   * await node.addNodes(["n7"]);
   * console.log((await node.status()).moves?.text);
   * ```
   */
  async addNodes(nodes: readonly string[], options: MoveOptions = {}): Promise<void> {
    await this.#order("addNodes", { kind: "add", nodes: nodeNamesOf(nodes) }, options);
  }

  /**
   * Moves all keys away from these nodes. Keep them running until that is done. Rejects with REFUSED if the keys would
   * be less safe.
   *
   * @example
   * ```js
   * await node.removeNodes(["n6"]);
   * ```
   */
  async removeNodes(nodes: readonly string[], options: MoveOptions = {}): Promise<void> {
    await this.#order("removeNodes", { kind: "remove", nodes: nodeNamesOf(nodes) }, options);
  }

  /**
   * Lets `by`, which was opened with `join`, take the place of `node`, which may be dead. Otherwise like `addNodes`.
   *
   * @example
   * ```js
   * await node.replaceNode("n6", "n7");
   * ```
   */
  async replaceNode(node: string, by: string, options: MoveOptions = {}): Promise<void> {
    const command = { kind: "replace", node: nodeNameOf("node", node), by: nodeNameOf("by", by) } as const;
    await this.#order("replaceNode", command, options);
  }

  #order(call: string, command: MoveCommand, options: MoveOptions): Promise<void> {
    checkOptions(call, options, { wait: true, signal: true });
    const waits = flagOf("wait", options.wait);
    return this.#life.runLong(call, signalOf(options.signal), async (services, signal) => {
      const version = await giveOrder(services, command);
      if (waits) await awaitOrder(services, command, version, signal);
    });
  }

  /**
   * The state of the key at every replica, for diagnosis.
   *
   * @example
   * ```js
   * for (const { nodeId, chosenIndex } of await node.inspect("greeting")) console.log(nodeId, chosenIndex);
   * ```
   */
  inspect(key: Bytes): Promise<readonly PLogView[]> {
    const inner = keyOf(key);
    const views = new Promise<readonly PLogView[]>((resolve) => this.#replica.service.inspect(inner, resolve));
    return this.#life.count(views);
  }

  /**
   * Properties and statistics of this node.
   *
   * @example
   * ```js
   * node.stats().state; // => "serving"
   * ```
   */
  stats(): NodeStats {
    return this.#replica.service.stats();
  }
}

refuseSurplusArguments<Omit<PlogNode, keyof PlogDatabase>>(PlogNode.prototype, {
  backup: 2,
  restore: 2,
  endRestore: 0,
  addNodes: 2,
  removeNodes: 2,
  replaceNode: 3,
  inspect: 1,
  stats: 0,
});
