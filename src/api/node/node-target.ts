/** A cluster as the target of a restore, reached through the services of one of its nodes. Each request may be repeated. */
import { randomUUID } from "node:crypto";
import { answerShape, type BackupAnswer, type BackupRequest, decodeCall } from "../../backup/cluster/calls.ts";
import type { RestoreAnswer, RestoreRequest } from "../../backup/cluster/restore-calls.ts";
import { RightEnded } from "../../backup/restore/job-right.ts";
import { KeyBatches } from "../../backup/restore/key-batches.ts";
import { FewTasks, type KeyAccess, KeyRefused, type Place } from "../../backup/restore/key-writer.ts";
import type { RestoreTarget } from "../../backup/restore/restore.ts";
import { databaseKey, DATABASES } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { runTask } from "../../base/task.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import { readKey } from "../../node/promises.ts";
import { raiseVersions } from "../../services/backup/raise-versions.ts";
import type { KeyHold } from "../../services/backup/restore-hold.ts";
import { sleep } from "../../services/common/timers.ts";
import type { Services } from "../../services/services.ts";
import { problemError } from "../errors.ts";

const KEYS_AT_ONCE = 256;
const MOST_ATTEMPTS = 8;
const RETRY_MS = 100;

export interface TargetNode {
  readonly services: Services;
  readonly hold: KeyHold;
  readonly maxValueBytes: number;
  readonly signal: AbortSignal;
}

/** Repeats `attempt` while it fails in a way that can pass. */
async function insist<T>({ services, signal }: TargetNode, attempt: () => Promise<T>): Promise<T> {
  for (let attempts = 1; ; attempts++) {
    signal.throwIfAborted();
    try {
      return await attempt();
    } catch (error) {
      const mayPass = error instanceof PlogError && (error.retryable || error.code === "UNKNOWN");
      if (!mayPass || attempts === MOST_ATTEMPTS) throw error;
    }
    await sleep(services.clock, attempts * RETRY_MS);
  }
}

function errorOf(problem: string): Error {
  if (problem.startsWith("ERR ")) return new KeyRefused(problem);
  if (problem.startsWith("ENDED ")) return new RightEnded(problem);
  return problem.startsWith("UNKNOWN ") ? new PlogError("UNKNOWN", problem) : problemError(problem);
}

class NodeKeys implements KeyAccess {
  readonly maxValueBytes: number;
  readonly largeTasks = new FewTasks();
  readonly job = randomUUID();
  readonly batches = new KeyBatches({
    job: this.job,
    wayOf: () => 0,
    send: async (first, _count, request, items) => (await this.ask(first, request, items)).bytes,
  });
  readonly #node: TargetNode;
  /** So that a restore takes no more of the node than a burst of calls would. */
  readonly #reads = new FewTasks(KEYS_AT_ONCE);

  constructor(node: TargetNode) {
    this.#node = node;
    this.maxValueBytes = node.maxValueBytes;
  }

  /** Without the time of the cluster, every key is written. */
  nowMs(): number {
    const { wallMs, refusal } = this.#node.services.service.now();
    return refusal === null ? wallMs : 0;
  }

  ask(_about: Place, request: BackupRequest, bytes?: Uint8Array): Promise<BackupAnswer> {
    const ask = async (): Promise<BackupAnswer> => {
      const answer = decodeCall(answerShape, await this.#node.services.backups.serve(request, bytes));
      if (answer === null) throw new Error("a node reads its own answers");
      if (answer.problem !== undefined) throw errorOf(answer.problem);
      return answer;
    };
    return this.#reads.run(() => insist(this.#node, ask));
  }

  readString({ database, key }: Place): ReturnType<KeyAccess["readString"]> {
    const read = async (): ReturnType<KeyAccess["readString"]> => {
      const found = await readKey(this.#node.services.service, databaseKey(database, key));
      if (found.status !== "ok") throw problemError(`${found.code} ${found.message}`);
      return !found.found ? "absent" : found.kind === "string" ? found : "other";
    };
    return this.#reads.run(() => insist(this.#node, read));
  }
}

export class NodeTarget implements RestoreTarget {
  readonly keys: KeyAccess;
  readonly clusterId: string;
  readonly passesHolds = true;
  readonly ways = {
    allowOpen: "`allowOpen: true`",
    allowOldVersions: "`allowOldVersions: true`",
    allowOtherCluster: "`allowOtherCluster: true`",
    allowMissing: "`allowMissing: true`",
    exact: "`exact: true`",
    keepExtra: "`keepExtra: true`",
    noUsers: "`allowMissing: true`",
    notExclusive: "`exclusive: false`",
    end: "`endRestore()`",
  };
  readonly #node: TargetNode;

  constructor(node: TargetNode) {
    this.#node = node;
    this.clusterId = node.services.config.clusterId;
    this.keys = new NodeKeys(node);
  }

  readonly ask = (request: BackupRequest): Promise<BackupAnswer> => this.keys.ask({ database: 0, key: "" }, request);

  nowMs(): number {
    return this.keys.nowMs();
  }

  async survey(): Promise<readonly RestoreAnswer[]> {
    const answers = await this.#node.services.backups.askNodes();
    const isOpen = answers.some(({ needsLogin }) => needsLogin === false);
    return [{ ...this.#answer(), isOpen, staysOpen: isOpen }];
  }

  order(request: RestoreRequest): Promise<RestoreAnswer> {
    const { step, versions, isDry = false } = request;
    const { services } = this.#node;
    // A hold that was set before an abort must still be ended.
    const node = step === "finish" ? { ...this.#node, signal: new AbortController().signal } : this.#node;
    return insist(node, async () => {
      const low = versions === undefined ? [] : await raiseVersions(services, versions, isDry);
      if (typeof low === "string") throw errorOf(low);
      const problem = await this.#carryOut(request);
      if (problem !== null) throw errorOf(problem);
      return { ...this.#answer(), lowDatabases: low };
    });
  }

  /** Resolves with null or an error. */
  async #carryOut(request: RestoreRequest): Promise<string | null> {
    const { services, hold } = this.#node;
    if (request.importing === null) return hold.mark(undefined, request.job);
    if (request.step === "hold") return hold.begin(request);
    if (request.step !== "finish") return null;
    return (await services.backups.endJob(request.job)) ?? (request.releases ? hold.end(request) : null);
  }

  async isEmpty(): Promise<boolean> {
    const { clock, clusterKeys } = this.#node.services;
    for (let database = 0; database < DATABASES; database++) {
      const count = await new Promise<number | ListProblem>((done) =>
        runTask(clock, clusterKeys.count({ database }), done),
      );
      if (typeof count !== "number") throw problemError(`${count.code} ${count.message}`);
      if (count > 0) return false;
    }
    return true;
  }

  #answer(): RestoreAnswer {
    const { keys, isHeld, importing } = this.#node.hold;
    const heldFor = keys === null || keys.isAll ? undefined : keys.stored;
    // This node writes all keys itself, so the others need not check.
    return { checksJobs: true, isHeld, heldFor, importing, isOpen: false, staysOpen: false, different: [], hidden: [] };
  }
}
