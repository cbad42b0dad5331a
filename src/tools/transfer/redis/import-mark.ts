/**
 * Decides whether an import may write. A cluster with keys is refused, unless all of them stem from an unfinished import of the
 * same source. A mark in the cluster says so, and the nodes remove it when anybody else writes. An import that may write takes
 * the right to all keys, so an earlier run that has stalled writes nothing more (W1).
 */
import { ABOUT_CLUSTER, type AskGroup } from "../../../backup/cluster/calls.ts";
import {
  IMPORT_CLIENT,
  type RestoreAnswer,
  restoreAnswerShape,
  type RestoreRequest,
} from "../../../backup/cluster/restore-calls.ts";
import { NO_REQUEST } from "../../../backup/restore/access.ts";
import { ALL_KEYS, JobRight, NEEDS_UPGRADE } from "../../../backup/restore/job-right.ts";
import { elapsedMs } from "../../../storage/real-timers.ts";
import { DATABASES } from "../../../base/key.ts";
import type { Connection } from "../../common/connection.ts";
import { CommandError, EXIT, type ExitCode } from "../../common/exit.ts";
import type { Output } from "../../common/output.ts";
import { askNode, askPort, insist, type Nodes } from "../backup/nodes.ts";

export class ImportMark {
  /** The cluster may have keys of an earlier run that the source has deleted since. */
  isResumed = false;
  readonly #nodes: Nodes;
  readonly #source: string;
  readonly #right: JobRight;

  private constructor(nodes: Nodes, source: string, right: JobRight) {
    this.#nodes = nodes;
    this.#source = source;
    this.#right = right;
  }

  /** `source`: its address without a password, or its absolute path. */
  static async open(nodes: Nodes, source: string, job: string, startedMs = elapsedMs()): Promise<ImportMark> {
    nodes.clientName = IMPORT_CLIENT;
    const askAny: AskGroup = (request) => atOneNode(nodes, (connection) => askNode(connection, request));
    const { jobs } = await askAny(ABOUT_CLUSTER);
    return new ImportMark(nodes, source, new JobRight(job, askAny, jobs, startedMs));
  }

  /** Comes before the first write. Throws a CommandError. */
  async begin(replaces: boolean, output: Output): Promise<void> {
    const answers = await this.#survey();
    if (answers.some((one) => one.checksJobs !== true)) throw refusal(NEEDS_UPGRADE);
    if (answers.some((one) => one.isHeld || one.heldFor !== undefined))
      throw refusal("clients are kept out for a restore; finish it, or end it with `plogdb restore --end`");
    this.isResumed = this.#areOwn(answers);
    const isNew = !this.isResumed && (await atOneNode(this.#nodes, isEmpty));
    if (!this.isResumed && !isNew && !replaces)
      throw refusal("the cluster has keys, which may be newer; --replace overwrites those that the source has too");
    await this.#right.begin(ALL_KEYS);
    if (this.isResumed) output.line("This continues the unfinished import from the same source.");
    else await this.#set(isNew ? this.#source : null);
  }

  /** Comes between finding keys that this run has not written and deleting them. Throws a CommandError. */
  async checkOwnsAll(): Promise<void> {
    if (this.#areOwn(await this.#survey())) return;
    const text = "another client has written to the cluster, so the import cannot tell which keys to delete";
    throw new CommandError(EXIT.failed, `${text}: stop that client, empty the cluster, and import again`);
  }

  #areOwn(answers: readonly RestoreAnswer[]): boolean {
    return answers.every(({ importing }) => importing === this.#source);
  }

  /** Comes after the last write. After a success, the application takes over. Throws RightEnded. */
  async end(code: ExitCode): Promise<void> {
    if (code === EXIT.ok) await this.#set(null);
    await this.#right.finish();
  }

  /** Of each node that answers. One that has just seen a write may not have passed that on. */
  #survey(): Promise<readonly RestoreAnswer[]> {
    return insist(async () => {
      const asked = this.#nodes.withPorts.map(async (id) => ask(await this.#nodes.connect(id), NO_REQUEST));
      const results = await Promise.allSettled(asked);
      const answers = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
      if (answers.length === 0) await Promise.all(asked);
      return answers;
    });
  }

  async #set(importing: string | null): Promise<void> {
    await atOneNode(this.#nodes, (connection) => ask(connection, { ...NO_REQUEST, importing, job: this.#right.id }));
  }
}

function refusal(why: string): CommandError {
  return new CommandError(EXIT.usage, `nothing was imported: ${why}`);
}

function atOneNode<T>(nodes: Nodes, run: (connection: Connection) => Promise<T>): Promise<T> {
  const ids = nodes.withPorts;
  return insist(async (turn) => run(await nodes.connect(ids[turn % ids.length] ?? "", "mark")));
}

function ask(connection: Connection, request: RestoreRequest) {
  return askPort(connection, "RESTORE", restoreAnswerShape, request);
}

async function isEmpty(connection: Connection): Promise<boolean> {
  for (let database = 0; database < DATABASES; database++) {
    await connection.call("SELECT", String(database));
    if ((await connection.call("DBSIZE")) !== 0) return false;
  }
  return true;
}
