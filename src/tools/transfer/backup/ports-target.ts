/** A cluster as the target of a restore, reached through its Redis ports. */
import type { BackupAnswer, BackupRequest } from "../../../backup/cluster/calls.ts";
import {
  RESTORE_CLIENT,
  type RestoreAnswer,
  restoreAnswerShape,
  type RestoreRequest,
} from "../../../backup/cluster/restore-calls.ts";
import type { RestoreOptions, RestoreTarget } from "../../../backup/restore/restore.ts";
import { type SlotSums, summedOfRead } from "../../../backup/restore/slot-sums.ts";
import type { Output } from "../../common/output.ts";
import { readAllKeys } from "./all-keys.ts";
import { KeyClient } from "./key-client.ts";
import { copyLibraries, functionCallsOf, librariesOf } from "./libraries.ts";
import { askNode, askPort, insist, type Nodes, transientProblem } from "./nodes.ts";
import type { Progress } from "./progress.ts";

/** If the cluster has more than this many times the keys of the backup, the verification reads only those of the backup. */
const MOST_OTHERS = 4;

type Options = Pick<RestoreOptions, "policy" | "rate">;

export class PortsTarget implements RestoreTarget {
  readonly keys: KeyClient;
  readonly clusterId: string;
  readonly ways = {
    allowOpen: "--allow-open",
    allowOldVersions: "--allow-old-versions",
    allowOtherCluster: "--allow-other-cluster",
    allowMissing: "--allow-missing",
    exact: "--exact",
    keepExtra: "--keep-extra",
    noUsers: "--no-users",
    notExclusive: "--no-exclusive",
    end: "`plogdb restore --end`",
  };
  readonly #nodes: Nodes;
  readonly #options: Options;
  readonly #progress: Progress;
  readonly #output: Output;
  /** The nodes that have answered the last survey. */
  #answering: readonly string[] = [];
  #turn = 0;

  constructor(nodes: Nodes, options: Options, progress: Progress, output: Output) {
    nodes.clientName = RESTORE_CLIENT;
    this.clusterId = nodes.clusterId;
    this.#nodes = nodes;
    this.#options = options;
    this.#progress = progress;
    this.#output = output;
    this.keys = new KeyClient(nodes, progress.onProblem);
  }

  get passesHolds(): boolean {
    return !this.#nodes.lacksName;
  }

  nowMs(): number {
    return this.#nodes.nowMs();
  }

  /** Stays with a node until it fails. */
  readonly ask = (request: BackupRequest): Promise<BackupAnswer> =>
    insist(async (attempt) => {
      const ids = this.#answering.length > 0 ? this.#answering : this.#nodes.withPorts;
      if (attempt > 0) this.#turn++;
      return askNode(await this.#nodes.connect(ids[this.#turn % ids.length] ?? ""), request);
    });

  survey(request: RestoreRequest): Promise<readonly RestoreAnswer[]> {
    return insist(async () => {
      const ids = this.#nodes.withPorts;
      const results = await Promise.allSettled(ids.map((id) => this.#ask(id, request)));
      const failures = results.flatMap((result) => (result.status === "rejected" ? [result.reason as unknown] : []));
      failures.forEach(transientProblem);
      if (failures.length === ids.length) throw failures[0];
      this.#answering = ids.filter((_, at) => results[at]?.status === "fulfilled");
      return results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
    });
  }

  order(request: RestoreRequest): Promise<RestoreAnswer> {
    return insist((turn) => this.#ask(this.#answering[turn % this.#answering.length] ?? "", request));
  }

  async isEmpty(): Promise<boolean> {
    const { keys, nodes } = await this.#nodes.countKeys();
    const isEmpty = keys === 0 && nodes === this.#nodes.entries.length;
    // An empty cluster has no clients yet, for which the verification would have to leave time.
    if (isEmpty && this.#options.rate === 0) this.#nodes.sparesClients = false;
    return isEmpty;
  }

  async addAll(sums: SlotSums, keys: number, onRead: (keys: number, share: number) => void): Promise<boolean> {
    const { entries, placement } = this.#nodes;
    const stored = await this.#nodes.countKeys();
    const copies = (stored.keys / stored.nodes) * entries.length; // assumes the average for nodes that do not answer
    if (!(copies / (placement.groups[0]?.members.length ?? 1) < MOST_OTHERS * keys)) return false;
    let read = 0;
    await readAllKeys(this.#nodes, {
      take: (items) => {
        for (const item of items) {
          const value = summedOfRead(item);
          if (value !== null) sums.add(item, value);
        }
        read += items.length;
        return Promise.resolve();
      },
      onShare: (share) => onRead(read, share),
      onProblem: this.#progress.onProblem,
      isOver: () => false,
    });
    return true;
  }

  loadLibraries(codes: readonly string[]): Promise<boolean> {
    return copyLibraries(
      functionCallsOf(this.#nodes, this.keys.job),
      librariesOf(codes),
      this.#options.policy,
      this.#output,
    );
  }

  async #ask(id: string, request: RestoreRequest): Promise<RestoreAnswer> {
    return askPort(await this.#nodes.connect(id), "RESTORE", restoreAnswerShape, request);
  }
}
