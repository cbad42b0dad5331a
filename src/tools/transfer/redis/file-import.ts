/**
 * `plogdb import FILE`: copies the keys of an RDB file or of an append-only file. The whole source is checked before
 * anything changes.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { resolve } from "node:path";
import { readAllKeys } from "../backup/all-keys.ts";
import { KeyClient } from "../backup/key-client.ts";
import { compareKey, isExpired } from "../../../backup/restore/key-writer.ts";
import { Nodes } from "../backup/nodes.ts";
import { Progress } from "../backup/progress.ts";
import { CommandError, EXIT, type ExitCode } from "../../common/exit.ts";
import { counted, type Output } from "../../common/output.ts";
import { Differences } from "./differences.ts";
import { ImportMark } from "./import-mark.ts";
import { acceptsOmissions, type ImportOptions, ImportTarget, TOO_LARGE, whyNoPlace } from "./import-target.ts";
import { SourceFiles } from "./source-files.ts";
import { itemOf, sizeOf, type SourceKey } from "./source-key.ts";
import { type KeyPlace, Tally } from "./tally.ts";
import { MAX_STRING_BYTES } from "../../../values/structures/paged-string.ts";
import { copyLibraries, functionCallsOf } from "../backup/libraries.ts";

const GROUP_KEYS = 1000;
const GROUP_BYTES = 4 << 20;
/** So the nodes have work while the next group is read. */
const GROUPS_AT_ONCE = 4;

export async function importFromFile(options: ImportOptions, output: Output): Promise<ExitCode> {
  const nodes = await Nodes.withTime(options);
  const source = new SourceFiles(options.from, MAX_STRING_BYTES, nodes.nowMs());
  try {
    const running = new FileImport(nodes, source, output);
    const mark = await ImportMark.open(nodes, resolve(options.from), running.job, options.startedMs);
    await running.check();
    await mark.begin(options.replace === true, output);
    const isCopied = await running.copy();
    if (mark.isResumed) await running.removeOthers(mark);
    const policy = options.replace === true || mark.isResumed ? "replace" : "missing";
    const hasLibraries = await copyLibraries(functionCallsOf(nodes, running.job), source.libraries, policy, output);
    const isEqual = !options.isVerified || (await running.verify());
    if (source.hasGrown()) {
      const text = `${options.from} is still being written, so the cluster lacks the newest changes`;
      throw new CommandError(EXIT.failed, `${text}: stop the server first, or import from its address`);
    }
    const code = ((isCopied && hasLibraries) || acceptsOmissions(options, output)) && isEqual ? EXIT.ok : EXIT.failed;
    await mark.end(code);
    return code;
  } finally {
    source.close();
    await nodes.close();
  }
}

class FileImport {
  readonly #nodes: Nodes;
  readonly #source: SourceFiles;
  readonly #output: Output;
  readonly #client: KeyClient;
  readonly #target: ImportTarget;
  readonly #progress: Progress;

  constructor(nodes: Nodes, source: SourceFiles, output: Output) {
    this.#nodes = nodes;
    this.#source = source;
    this.#output = output;
    this.#progress = new Progress(output);
    this.#client = new KeyClient(nodes, this.#progress.onProblem);
    this.#target = new ImportTarget(this.#client);
  }

  get job(): string {
    return this.#client.job;
  }

  async check(): Promise<void> {
    const done = () => ({ share: this.#source.share, keys: 0, bytes: 0 });
    await this.#progress.during("check", done, () => this.#source.load(nextTurn));
  }

  /** False: something is left out or simplified. */
  async copy(): Promise<boolean> {
    const [source, target, output] = [this.#source, this.#target, this.#output];
    const { commands, skippedCommands } = source;
    if (commands > 0) {
      const applied = commands - skippedCommands.total;
      output.event("replayed", { commands, applied, skipped: skippedCommands.counts });
      output.line(`${applied} of ${counted(commands, "command")} applied`);
      skippedCommands.print(output, "skipped", "command");
    }
    const left = new Tally();
    const leave = (why: string, place: KeyPlace, isOdd: boolean): void => {
      if (isOdd) target.refuse(why, place);
      else left.add(why, place);
      if (why !== "expired") target.omitted.add(place.database, place.key);
    };
    await this.#each("import", (items) => target.write(items), leave);
    output.event("copied", { keys: target.keys, left: left.counts });
    output.line(`${counted(target.keys, "key")} copied`);
    left.print(output, "left out");
    source.skippedParts.report(output, "skipped", "part");
    target.report(output);
    if (source.unreadEnd !== null) {
      output.event("unread", { why: source.unreadEnd });
      output.line(`not read: ${source.unreadEnd}. All before them was imported, as Redis would load it`);
      return false;
    }
    return target.isExact && skippedCommands.total + source.skippedParts.total === 0;
  }

  /** Deletes what an earlier run has copied, and the source no longer has. */
  removeOthers(mark: ImportMark): Promise<void> {
    return this.#withOthers("import", async (places) => {
      await mark.checkOwnsAll();
      await Promise.all(places.map((place) => this.#target.remove(place)));
    });
  }

  /** Compares in both directions. True: both sides are equal. */
  async verify(): Promise<boolean> {
    const found = new Differences(this.#target.omitted);
    let compared = 0;
    const compare = async (item: SourceKey): Promise<void> => {
      compared++;
      const comparison = await compareKey(this.#client, itemOf(item));
      if (comparison !== "equal") found.add(comparison === "absent" ? "missing" : "different", item);
    };
    await this.#each("verify", (items) => Promise.all(items.map(compare)));
    await this.#withOthers("verify", (places) => {
      for (const place of places) found.add("additional", place);
    });
    return found.report(this.#output, compared);
  }

  /** Visits the keys of the cluster that this run has not written. */
  async #withOthers(what: string, visit: (places: readonly KeyPlace[]) => Promise<void> | void): Promise<void> {
    const done = { share: 0, keys: 0, bytes: 0 };
    const read = (): Promise<void> =>
      readAllKeys(this.#nodes, {
        take: async (items) => {
          const others = items.filter(({ database, key }) => !this.#target.written.has(database, key));
          if (others.length > 0) await visit(others);
          done.keys += items.length;
        },
        onShare: (share) => {
          done.share = share;
        },
        onProblem: this.#progress.onProblem,
        isOver: () => false,
      });
    await this.#progress.during(what, () => done, read);
  }

  /** Null: the key is copied. */
  #whyLeft(item: SourceKey): string | null {
    if (item.kind === "string" && item.value.length > MAX_STRING_BYTES) return TOO_LARGE;
    return whyNoPlace(item) ?? (isExpired(item, this.#nodes.nowMs()) ? "expired" : null);
  }

  /** Calls `step` for all keys that can be copied, many at a time. `leave` gets the others. */
  async #each(
    what: string,
    step: (items: readonly SourceKey[]) => Promise<unknown>,
    leave?: (why: string, place: KeyPlace, isOdd: boolean) => void,
  ): Promise<void> {
    const done = { keys: 0, bytes: 0 };
    const shown = () => ({ ...done, share: this.#source.share });
    await this.#progress.during(what, shown, async () => {
      const group: SourceKey[] = [];
      const begun: Promise<unknown>[] = [];
      let bytes = 0;
      for (const item of this.#source.items()) {
        const why = "why" in item ? item.why : this.#whyLeft(item);
        if (why !== null) leave?.(why, item, "isOdd" in item && item.isOdd);
        else if ("kind" in item) {
          group.push(item);
          bytes += sizeOf(item);
        }
        if (++done.keys % GROUP_KEYS !== 0 && bytes < GROUP_BYTES) continue;
        const stepped = step(group.splice(0));
        stepped.catch(() => undefined); // it is awaited later
        if (begun.push(stepped) === GROUPS_AT_ONCE) await begun.shift();
        if (bytes > 2 * GROUP_BYTES) await stepped; // only one huge structure is in memory
        await nextTurn(); // so that the progress is shown
        done.bytes += bytes;
        bytes = 0;
      }
      await Promise.all([...begun, step(group)]);
    });
  }
}
