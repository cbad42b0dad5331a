/**
 * Decides whether an import may write. A cluster with keys is refused, unless all of them stem from an unfinished import of the
 * same source. A mark in the cluster says so, and the nodes remove it when anybody else writes.
 */
import { IMPORT_CLIENT, restoreAnswerShape, type RestoreRequest } from "../../../backup/cluster/restore-calls.ts";
import { NO_REQUEST } from "../../../backup/restore/access.ts";
import { DATABASES } from "../../../base/key.ts";
import type { Connection } from "../../common/connection.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import type { Output } from "../../common/output.ts";
import { askPort, insist, type Nodes } from "../backup/nodes.ts";

export class ImportMark {
  /** The cluster may have keys of an earlier run that the source has deleted since. */
  isResumed = false;
  readonly #nodes: Nodes;
  readonly #source: string;

  /** `source`: its address without a password, or its absolute path. */
  constructor(nodes: Nodes, source: string) {
    nodes.clientName = IMPORT_CLIENT;
    this.#nodes = nodes;
    this.#source = source;
  }

  /** Comes before the first write. Throws a CommandError. */
  async begin(replaces: boolean, output: Output): Promise<void> {
    this.isResumed = await this.#isOwn();
    if (this.isResumed) output.line("This continues the unfinished import from the same source.");
    else if (await this.#atOneNode(isEmpty)) await this.#set(this.#source);
    else if (!replaces) {
      const fix = "--replace overwrites those that the source has too";
      throw new CommandError(EXIT.usage, `nothing was imported: the cluster has keys, which may be newer; ${fix}`);
    } else await this.#set(null);
  }

  /** Comes between finding keys that this run has not written and deleting them. Throws a CommandError. */
  async checkOwnsAll(): Promise<void> {
    if (await this.#isOwn()) return;
    const text = "another client has written to the cluster, so the import cannot tell which keys to delete";
    throw new CommandError(EXIT.failed, `${text}: stop that client, empty the cluster, and import again`);
  }

  async #isOwn(): Promise<boolean> {
    return (await this.#marks()).every((source) => source === this.#source);
  }

  /** After a success, the application takes over. */
  end(): Promise<void> {
    return this.#set(null);
  }

  /** Of each node that answers. One that has just seen a write may not have passed that on. */
  #marks(): Promise<readonly (string | undefined)[]> {
    return insist(async () => {
      const asked = this.#nodes.withPorts.map(async (id) => ask(await this.#nodes.connect(id), NO_REQUEST));
      const results = await Promise.allSettled(asked);
      const answers = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
      if (answers.length === 0) await Promise.all(asked);
      return answers.map(({ importing }) => importing);
    });
  }

  async #set(importing: string | null): Promise<void> {
    await this.#atOneNode((connection) => ask(connection, { ...NO_REQUEST, importing }));
  }

  #atOneNode<T>(run: (connection: Connection) => Promise<T>): Promise<T> {
    const ids = this.#nodes.withPorts;
    return insist(async (turn) => run(await this.#nodes.connect(ids[turn % ids.length] ?? "", "mark")));
  }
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
