/**
 * `plogdb import redis://...`: copies the strings of a running Redis or Valkey server with their deadlines, and then
 * follows its changes until the application has switched over (docs/operations.md). A Redis Cluster is copied from all
 * of its masters at once; masters that join it meanwhile are copied too.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminOptions } from "../admin/access.js";
import { KeyClient } from "../backup/key-client.js";
import { Nodes } from "../backup/nodes.js";
import { Progress, shownBytes } from "../backup/progress.js";
import { CommandError, EXIT, type ExitCode } from "../exit.js";
import { counted, type Output } from "../output.js";
import { exitNow, type StopSignal, watchStopSignals } from "../stop-signal.js";
import { parseRedisAddress } from "./address.js";
import { ChangeFeed, type FeedSink } from "./change-feed.js";
import { SideComparison } from "./compare-sides.js";
import { KeyCopier } from "./key-copier.js";
import { KeyFinder } from "./key-finder.js";
import type { RedisKeys } from "./redis-keys.js";
import { type Master, RedisServers } from "./redis-servers.js";

const POLL_MS = 100;
/** How often new masters are looked for. */
const MASTERS_MS = 1000;

export interface ImportOptions extends AdminOptions {
  readonly from: string;
  /** Does not follow changes. */
  readonly isOnce: boolean;
  /** Compares both sides. */
  readonly isVerified: boolean;
}

interface Source {
  readonly keys: RedisKeys;
  readonly feed: ChangeFeed | null;
}

export async function importFromRedis(options: ImportOptions, output: Output): Promise<ExitCode> {
  const address = parseRedisAddress(options.from);
  const nodes = await Nodes.of(options);
  const servers = new RedisServers(address, nodes.maxValueBytes);
  const running = new RedisImport(nodes, servers, options, output);
  try {
    return await running.run();
  } finally {
    running.close();
    await servers.close();
    await nodes.close();
  }
}

class RedisImport {
  readonly #servers: RedisServers;
  readonly #options: ImportOptions;
  readonly #output: Output;
  readonly #copier: KeyCopier;
  readonly #comparison: SideComparison;
  /** By id of the master. */
  readonly #sources = new Map<string, Source>();
  readonly #sink: FeedSink;
  readonly #progress: Progress;
  #expected = 0;
  #seen = 0;
  #flushes = 0;
  #lost: string | null = null;

  constructor(nodes: Nodes, servers: RedisServers, options: ImportOptions, output: Output) {
    this.#servers = servers;
    this.#options = options;
    this.#output = output;
    this.#progress = new Progress(output);
    const { onProblem } = this.#progress;
    const client = new KeyClient(nodes, onProblem);
    const copier = new KeyCopier(servers, client);
    const comparison = new SideComparison(nodes, client, servers, onProblem);
    this.#copier = copier;
    this.#comparison = comparison;
    this.#sink = {
      onKey: (database, key) => {
        copier.request(database, key, "changed");
        comparison.note(database, key);
      },
      onFlush: () => {
        this.#flushes++;
      },
      onEnd: (why) => {
        this.#lost ??= why;
      },
      get acceptsMore() {
        return copier.acceptsChanges;
      },
      untilAccepted: () => copier.untilChangesAccepted().catch(() => undefined), // `check` reports the failure
    };
  }

  async run(): Promise<ExitCode> {
    const slots = this.#options.isOnce ? await this.#restingSlots() : null;
    await this.#copyAll();
    if (slots !== null && (await this.#restingSlots()) !== slots) throw movingSlots();
    if (this.#options.isOnce) return await this.#verify(performance.now());
    const signal = watchStopSignals(exitNow);
    try {
      return await this.#follow(signal);
    } finally {
      signal.release();
    }
  }

  close(): void {
    for (const { feed } of this.#sources.values()) feed?.close();
  }

  /**
   * Returns the slots of each master. Throws if slots are moving. Without a stream of changes, the import could then
   * miss a key: the key could move from a master that is not listed yet to a master that is already listed.
   */
  async #restingSlots(): Promise<string> {
    const slots = await this.#servers.slots();
    if (slots === null) throw movingSlots();
    return slots;
  }

  async #copyAll(): Promise<void> {
    const copier = this.#copier;
    const done = () => ({
      share: Math.min(1, this.#seen / Math.max(1, this.#expected)),
      keys: copier.copied,
      bytes: copier.bytes,
    });
    await this.#progress.during("import", done, async () => {
      await this.#copyMasters();
      await copier.drained();
    });
    const { copied: keys, bytes, left } = copier;
    const { seconds } = this.#progress;
    this.#output.event("copied", { keys, bytes, seconds, left: Object.fromEntries(left) });
    this.#output.line(`${counted(keys, "key")} copied (${shownBytes(bytes)}) in ${seconds.toFixed(1)} s`);
    for (const [why, count] of left) this.#output.line(`left out: ${counted(count, "key")} (${why})`);
  }

  /** Requests all keys of each master that is not a source yet. Repeats this until no new master appears. */
  async #copyMasters(): Promise<void> {
    for (;;) {
      const all = await this.#servers.masters();
      const added = all.filter(({ id }) => !this.#sources.has(id));
      if (added.length === 0) return;
      await Promise.all(added.map((master) => this.#copyMaster(master)));
    }
  }

  /** The feed of changes begins before the first key is read, so no change is missed. */
  async #copyMaster({ id, keys }: Master): Promise<void> {
    const finder = await KeyFinder.of(await keys.connect(0));
    const feed = this.#options.isOnce ? null : new ChangeFeed(keys.address, finder, this.#sink);
    this.#sources.set(id, { keys, feed });
    await feed?.begin();
    if (this.#lost !== null) {
      throw new CommandError(EXIT.failed, `${this.#lost}: changes cannot be followed; --once copies without that`);
    }
    const databases = await keys.databases();
    for (const count of databases.values()) this.#expected += count;
    for (const database of databases.keys()) {
      for await (const names of keys.scan(database)) {
        for (const name of names) this.#copier.request(database, name, "first");
        this.#seen += names.length;
        await this.#copier.untilKeysAccepted();
        this.#check();
      }
    }
  }

  async #follow(signal: StopSignal): Promise<ExitCode> {
    this.#output.event("following", {});
    this.#output.line(
      "Following all changes. Stop the writers of the old server, then press Ctrl-C: the rest is copied first.",
    );
    await this.#whileFollowing(signal);
    const startedMs = performance.now();
    await this.#finishCopying();
    const ms = Math.round(performance.now() - startedMs);
    const { leftChanges } = this.#copier;
    this.#output.event("switched", { ms, left: Object.fromEntries(leftChanges), flushes: this.#flushes });
    for (const [why, count] of leftChanges) this.#output.line(`left out: ${counted(count, "change")} of keys (${why})`);
    if (this.#flushes > 0) {
      this.#output.line("FLUSHALL, FLUSHDB or SWAPDB ran meanwhile: keys that it removed can still be in the cluster.");
    }
    this.#output.line(`All changes up to ${ms} ms ago are copied.`);
    const code = await this.#verify(startedMs);
    if (code === EXIT.ok) this.#output.line("The application can use the cluster now.");
    return code;
  }

  /**
   * Follows changes until a stop is requested. With --verify, all keys are compared meanwhile, so that little is left
   * for the end.
   */
  async #whileFollowing(signal: StopSignal): Promise<void> {
    const comparing = this.#options.isVerified ? this.#compareWhile(signal) : null;
    let failure: unknown = null;
    comparing?.catch((error: unknown) => {
      failure = error;
    });
    let mastersMs = performance.now();
    while (!signal.isWanted() && failure === null) {
      this.#check();
      if (performance.now() - mastersMs > MASTERS_MS) {
        await this.#copyMasters();
        mastersMs = performance.now();
      }
      this.#show(`${this.#copier.pending} changed keys wait`);
      await sleep(POLL_MS);
    }
    this.#show("");
    await comparing;
  }

  async #compareWhile(signal: StopSignal): Promise<void> {
    const comparison = this.#comparison;
    while (!signal.isWanted()) {
      const startedMs = performance.now();
      if (comparison.isComplete) await comparison.shrink();
      else {
        await comparison.compareAll(() => signal.isWanted());
        const { compared, isComplete } = comparison;
        if (isComplete) {
          this.#show("");
          this.#output.event("compared", { compared });
          this.#output.line(
            `Compared ${counted(compared, "key")} of both sides. Later changes are compared at the end.`,
          );
        }
      }
      // Pause at least as long as the comparison took, so that it loads both sides at most half of the time.
      const untilMs = 2 * performance.now() - startedMs + POLL_MS;
      while (!signal.isWanted() && performance.now() < untilMs) await sleep(POLL_MS);
    }
  }

  /** Copies everything that changed before this call. */
  async #finishCopying(): Promise<void> {
    await this.#copyMasters();
    const finished = [...this.#sources.values()].map(async ({ keys, feed }) => {
      const end = await keys.offset();
      while ((feed?.offset ?? end) < end) {
        this.#check();
        await sleep(1);
      }
    });
    await Promise.all(finished);
    await this.#copier.drained();
  }

  #check(): void {
    this.#copier.check();
    if (this.#lost === null) return;
    throw new CommandError(EXIT.failed, `${this.#lost}: changes may be missing, so run the import again`);
  }

  /** Compares both sides, with --verify. */
  async #verify(startedMs: number): Promise<ExitCode> {
    if (!this.#options.isVerified) return EXIT.ok;
    const comparison = this.#comparison;
    const done = () => ({ share: comparison.share, keys: comparison.compared, bytes: 0 });
    await this.#progress.during("verify", done, () => comparison.finish());
    const { compared, found } = comparison;
    const ms = Math.round(performance.now() - startedMs);
    this.#output.event("verified", { compared, ...found, flushes: this.#flushes, ms });
    const { different, missing, additional } = found;
    const counts = `${different} different, ${missing} missing, ${additional} only in the cluster`;
    this.#output.line(`Compared ${counted(compared, "key")} of both sides: ${counts}`);
    if (additional > 0) {
      this.#output.line(
        "Keys that are only in the cluster were there before, or the old server has deleted them since.",
      );
    }
    return different + missing + additional === 0 ? EXIT.ok : EXIT.failed;
  }

  /** The changing line on a terminal. */
  #show(text: string): void {
    if (process.stderr.isTTY && !this.#output.json) process.stderr.write(`\r\u001b[K${text}`);
  }
}

function movingSlots(): CommandError {
  return new CommandError(
    EXIT.failed,
    "slots of the Redis Cluster move to other masters, and keys could be missed: repeat this when the move is over, or " +
      "leave out --once to follow moving slots",
  );
}
