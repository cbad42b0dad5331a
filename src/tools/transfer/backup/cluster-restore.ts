/** `plogdb restore`: runs a restore through the Redis ports of a cluster, and shows its progress and its result. */
import type { RestoreAnswer } from "../../../backup/cluster/restore-calls.ts";
import { NO_REQUEST } from "../../../backup/restore/access.ts";
import { RightEnded } from "../../../backup/restore/job-right.ts";
import {
  Restore,
  type RestoreObserver,
  type RestoreOptions as Settings,
  type RestoreOutcome,
} from "../../../backup/restore/restore.ts";
import type { AdminOptions } from "../../common/access.ts";
import { EXIT, type ExitCode } from "../../common/exit.ts";
import { counted, type Output } from "../../common/output.ts";
import { Findings } from "./findings.ts";
import { Nodes } from "./nodes.ts";
import { PortsTarget } from "./ports-target.ts";
import { Progress } from "./progress.ts";

const IS_OPEN = "This cluster lets anyone in without a login.";

export interface RestoreOptions extends AdminOptions, Settings {
  readonly dryRun?: boolean;
}

export async function restoreCluster(options: RestoreOptions, output: Output): Promise<ExitCode> {
  const nodes = await Nodes.withTime(options);
  try {
    const [progress, findings] = [new Progress(output), new Findings(output)];
    const restore = await Restore.open(new PortsTarget(nodes, options, progress, output), options, {
      during: progress.during.bind(progress),
      onKey: (finding, place) => findings.add(finding, place),
      onBegun: (access) => command.onBegun(access),
    });
    const command: RestoreCommand = new RestoreCommand(restore, findings, options, output);
    return await command.run();
  } finally {
    await nodes.close();
  }
}

/** `plogdb restore --end`. */
export async function letClientsIn(options: AdminOptions, output: Output): Promise<ExitCode> {
  const nodes = await Nodes.of(options);
  try {
    const target = new PortsTarget(nodes, { policy: "missing", rate: 0 }, new Progress(output), output);
    const answers = await target.survey(NO_REQUEST);
    await target.order({ ...NO_REQUEST, step: "finish", releases: true });
    reportClients(output, false);
    if (answers.some(({ isOpen }) => isOpen)) output.line(IS_OPEN);
    return EXIT.ok;
  } finally {
    await nodes.close();
  }
}

function reportClients(output: Output, areKeptOut: boolean): void {
  const ways = "Run the restore again, or let them in with `plogdb restore --end`.";
  output.event("clients", { areKeptOut });
  output.line(areKeptOut ? `Clients are still kept out. ${ways}` : "Clients are let in.");
}

class RestoreCommand {
  readonly #options: RestoreOptions;
  readonly #output: Output;
  readonly #restore: Restore;
  readonly #findings: Findings;
  #wasHeld = false;

  constructor(restore: Restore, findings: Findings, options: RestoreOptions, output: Output) {
    this.#restore = restore;
    this.#findings = findings;
    this.#options = options;
    this.#output = output;
  }

  async run(): Promise<ExitCode> {
    const { directory, manifest } = this.#restore.backup;
    if (this.#options.before !== undefined) {
      this.#output.event("chosen", { directory, finishedAt: manifest.finishedAt });
      this.#output.line(`The last backup up to that time is ${directory}, finished at ${manifest.finishedAt}.`);
    }
    if (this.#restore.isOfOtherCluster) {
      this.#output.event("other-cluster", { cluster: manifest.cluster });
      this.#output.line(`This is the backup of another cluster, named ${JSON.stringify(manifest.cluster)}.`);
    }
    try {
      return await (this.#options.dryRun === true ? this.#dryRun() : this.#write());
    } finally {
      this.#restore.close();
    }
  }

  onBegun({ isHeld, mayRelease }: Parameters<RestoreObserver["onBegun"]>[0]): void {
    this.#wasHeld = isHeld;
    const until = mayRelease ? " until this restore has ended" : ", also after this restore of some keys";
    if (isHeld) this.#output.line(`Clients are kept out${until}.`);
  }

  async #dryRun(): Promise<ExitCode> {
    const [{ access, libraries }, output] = [this.#restore, this.#output];
    const outcome = await this.#restore.dryRun();
    const { create, replace, keep, equal, expired, extra } = outcome;
    output.event("dry-run", { ...outcome, users: access.userCount, libraries: libraries.length });
    this.#findings.print();
    output.line(`Nothing was written. The restore would create ${counted(create, "key")} and replace ${replace}.`);
    output.line(`Kept with another value: ${keep}. Equal: ${equal}. Expired since the backup: ${expired}.`);
    if (this.#options.exact === true)
      output.line(`It would delete ${counted(outcome.delete, "key")} that the backup lacks.`);
    const choice = this.#restore.needsChoice ? " The restore needs --exact, which deletes them, or --keep-extra." : "";
    if (extra > 0) output.line(`Not in the backup: ${counted(extra, "key")}.${choice}`);
    if (access.userCount + libraries.length > 0)
      output.line(`Also in the restore, and not compared: users ${access.userCount}, libraries ${libraries.length}.`);
    return this.#reportAbsent() ? EXIT.ok : EXIT.failed;
  }

  async #write(): Promise<ExitCode> {
    const [{ access, selection }, startedMs] = [this.#restore, performance.now()];
    let hasRight = true;
    try {
      const outcome = await this.#restore.run();
      this.#reportKeys(outcome, Number(((performance.now() - startedMs) / 1000).toFixed(1)));
      this.#reportAbsent();
      if (selection.isAll) this.#reportUsers(outcome.answer);
      return outcome.isComplete ? EXIT.ok : EXIT.failed;
    } catch (error) {
      hasRight = !(error instanceof RightEnded);
      if (hasRight) this.#findings.print();
      throw error;
    } finally {
      if (hasRight && (this.#wasHeld || access.isHeld)) reportClients(this.#output, access.isHeld);
    }
  }

  /** Reports what the backup lacks. True: nothing, or the user has allowed it. */
  #reportAbsent(): boolean {
    const { notFound, databases } = this.#restore.selection;
    const { unreadable } = this.#restore.backup.manifest;
    for (const key of notFound) {
      this.#output.event("not-found", { key, database: databases[0] });
      this.#output.line(
        `Not in the backup, or expired since: ${JSON.stringify(key)} in database ${databases.join(" or ")}`,
      );
    }
    if (unreadable > 0)
      this.#output.line(
        `Missing: ${counted(unreadable, "key")}, damaged when the backup was made. --allow-missing accepts that.`,
      );
    return notFound.length === 0 && (unreadable === 0 || this.#options.allowMissing === true);
  }

  #reportKeys(outcome: RestoreOutcome, seconds: number): void {
    const { keys, written, deleted, extra, expired, different, missing } = outcome;
    const [{ backup, selection }, output] = [this.#restore, this.#output];
    const facts = { from: backup.directory, keys, written, expired, different: different + missing, missing };
    output.event("restore", { ...facts, deleted, extra, unreadable: backup.manifest.unreadable, seconds });
    const rest = expired === 0 ? "" : `; expired since the backup: ${expired}`;
    output.line(`${counted(keys, "key")} in ${seconds} s, ${written} of them written${rest}`);
    if (keys === 0) output.line(`Nothing was restored: the backup has no keys${selection.text}.`);
    else if (different + missing === 0 && this.#options.exact === true && extra === 0)
      output.line(
        `Verified: the keys${selection.text} are exactly those of the backup, with its values and expiry times.`,
      );
    else if (different + missing === 0)
      output.line(
        `Verified: the cluster has all keys of the backup${selection.text}, with its values and expiry times.`,
      );
    if (deleted > 0) output.line(`Deleted, because the backup lacks them: ${counted(deleted, "key")}.`);
    if (extra > 0) output.line(`Not in the backup, and still in the cluster: ${counted(extra, "key")}.`);
    const why = {
      keep: "The cluster had them already, or they have changed since.",
      replace: "They have changed since they were written.",
      missing: "The cluster had them already. --replace overwrites such keys, --keep-newer leaves them as they are.",
    }[this.#options.policy];
    if (different > 0) output.line(`Different from the backup: ${counted(different, "key")}. ${why}`);
    if (missing > 0) output.line(`Missing: ${counted(missing, "key")}, deleted during the restore. Run it again.`);
    this.#findings.print();
  }

  #reportUsers({ different, hidden }: RestoreAnswer): void {
    const { backup, access } = this.#restore;
    const [saved, count] = [backup.manifest.users, access.userCount];
    const line = (text: string): void => this.#output.line(text);
    if (saved?.length === 0) return;
    const restored = count - different.length;
    this.#output.event("users", { saved: saved?.length ?? null, restored, different, hidden });
    if (saved === undefined)
      line("Users were not saved in this backup. If there were any, create them with ACL SETUSER.");
    else if (count === 0) line(`Left out: ${counted(saved.length, "user")}.`);
    else line(`users: ${restored} of ${count} are there, with their rules and passwords`);
    for (const name of different) line(`not restored: the user ${JSON.stringify(name)} exists with other rules`);
    for (const name of hidden) line(`The user ${JSON.stringify(name)} of the configuration hides the restored one.`);
    if (saved === undefined && access.isOpen) line(IS_OPEN);
  }
}
