/**
 * `plogdb import FILE`: copies the keys of an RDB file or of an append-only file. The whole source is checked before
 * anything changes.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { readAllKeys } from "../backup/all-keys.js";
import { KeyClient } from "../backup/key-client.js";
import { compareKey, isExpired } from "../../../backup/restore/key-writer.js";
import { Nodes } from "../backup/nodes.js";
import { Progress } from "../backup/progress.js";
import { CommandError, EXIT, type ExitCode } from "../../common/exit.js";
import { counted, type Output } from "../../common/output.js";
import { Differences } from "./differences.js";
import { type ImportOptions, ImportTarget, TOO_LARGE, whyNoPlace } from "./import-target.js";
import { SourceFiles } from "./source-files.js";
import { itemOf, sizeOf, type SourceKey } from "./source-key.js";
import { NEWER_STREAM } from "./aof/structure-commands.js";
import { Tally } from "./tally.js";
import { STRUCTURE_TOO_LARGE } from "../../../redis/rdb/source-structure.js";
import { MAX_STRING_BYTES } from "../../../values/structures/paged-string.js";
import { copyLibraries, functionCallOf } from "../backup/libraries.js";

const GROUP_KEYS = 1000;
const GROUP_BYTES = 4 << 20;
/** So the nodes have work while the next group is read. */
const GROUPS_AT_ONCE = 4;

export async function importFromFile(options: ImportOptions, output: Output): Promise<ExitCode> {
  const nodes = await Nodes.of(options);
  const source = new SourceFiles(options.from, MAX_STRING_BYTES);
  try {
    const running = new FileImport(nodes, source, output);
    const isCopied = await running.copy();
    const hasLibraries = await copyLibraries(functionCallOf(nodes), source.libraries, "replace", output);
    const isEqual = !options.isVerified || (await running.verify());
    if (source.hasGrown()) {
      const text = `${options.from} is still being written, so the cluster lacks the newest changes`;
      throw new CommandError(EXIT.failed, `${text}: stop the server first, or import from its address`);
    }
    return isCopied && hasLibraries && isEqual ? EXIT.ok : EXIT.failed;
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

  /** False: the cluster lacks keys that it could hold. */
  async copy(): Promise<boolean> {
    const [source, target, output] = [this.#source, this.#target, this.#output];
    const done = () => ({ share: source.share, keys: 0, bytes: 0 });
    await this.#progress.during("check", done, () => source.load(nextTurn));
    const { commands, skippedCommands } = source;
    if (commands > 0) {
      const applied = commands - skippedCommands.total;
      output.event("replayed", { commands, applied, skipped: skippedCommands.counts });
      output.line(`${applied} of ${counted(commands, "command")} applied`);
      skippedCommands.print(output, "skipped", "command");
    }
    const left = await this.#each("import", (items) => target.write(items), target.refused);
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
    return target.refused.total === 0 && !(STRUCTURE_TOO_LARGE in left.counts || NEWER_STREAM in left.counts);
  }

  /** Compares in both directions. True: both sides are equal. */
  async verify(): Promise<boolean> {
    const found = new Differences();
    let compared = 0;
    const compare = async (item: SourceKey): Promise<void> => {
      compared++;
      const comparison = await compareKey(this.#client, itemOf(item));
      if (comparison !== "equal") found.add(comparison === "absent" ? "missing" : "different", item);
    };
    await this.#each("verify", (items) => Promise.all(items.map(compare)));
    const done = { share: 0, keys: 0, bytes: 0 };
    const findAdditional = (): Promise<void> =>
      readAllKeys(this.#nodes, {
        take: (items) => {
          for (const item of items)
            if (!this.#target.written.has(item.database, item.key)) found.add("additional", item);
          done.keys += items.length;
          return Promise.resolve();
        },
        onShare: (share) => {
          done.share = share;
        },
        onProblem: this.#progress.onProblem,
        isOver: () => false,
      });
    await this.#progress.during("verify", () => done, findAdditional);
    return found.report(this.#output, compared);
  }

  /** Null: the key is copied. */
  #whyLeft(item: SourceKey): string | null {
    if (item.kind === "string" && item.value.length > MAX_STRING_BYTES) return TOO_LARGE;
    return whyNoPlace(item) ?? (isExpired(item) ? "expired" : null);
  }

  /** Calls `step` for all keys that can be copied, many at a time. Returns the others, except those for `odd`. */
  async #each(
    what: string,
    step: (items: readonly SourceKey[]) => Promise<unknown>,
    odd = new Tally(),
  ): Promise<Tally> {
    const left = new Tally();
    const done = { keys: 0, bytes: 0 };
    const shown = () => ({ ...done, share: this.#source.share });
    await this.#progress.during(what, shown, async () => {
      const group: SourceKey[] = [];
      const begun: Promise<unknown>[] = [];
      let bytes = 0;
      for (const item of this.#source.items()) {
        const why = "why" in item ? item.why : this.#whyLeft(item);
        if (why !== null) ("isOdd" in item && item.isOdd ? odd : left).add(why, item);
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
    return left;
  }
}
