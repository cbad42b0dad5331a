/**
 * `plogdb import redis://...`: copies the keys of a running Redis or Valkey server with their expiry times, and then
 * follows its changes until the application has switched over (docs/operate/import.md). A Redis Cluster is copied from
 * all of its masters at once; masters that join it meanwhile are copied too.
 */
import { formatSize } from "../../../config/units.ts";
import { setTimeout as sleep } from "node:timers/promises";
import { readAllKeys } from "../backup/all-keys.ts";
import { KeyClient } from "../backup/key-client.ts";
import { Nodes } from "../backup/nodes.ts";
import { Progress } from "../backup/progress.ts";
import { CommandError, EXIT, type ExitCode } from "../../common/exit.ts";
import { counted, type Output } from "../../common/output.ts";
import { exitNow, type StopSignal, watchStopSignals } from "../../common/stop-signal.ts";
import { nameOf, parseRedisAddress, userOf } from "./address.ts";
import { ChangeFeed, type FeedSink } from "./change-feed.ts";
import { SideComparison } from "./compare-sides.ts";
import { Differences } from "./differences.ts";
import { ImportMark } from "./import-mark.ts";
import { acceptsOmissions, type ImportOptions, ImportTarget } from "./import-target.ts";
import { KeyCopier, type Reason } from "./key-copier.ts";
import { KeyFinder } from "./key-finder.ts";
import type { RedisKeys } from "./redis-keys.ts";
import { type Master, RedisServers } from "./redis-servers.ts";
import type { KeyPlace } from "./tally.ts";
import { hasAllUsers, listUsers, usersOfMasters } from "./users.ts";
import { currentState, MasterUnknown } from "./server-state.ts";
import { MAX_STRING_BYTES } from "../../../values/structures/paged-string.ts";
import { aclCallsOf, copyLibraries, functionCallsOf, type Libraries, listLibraries } from "../backup/libraries.ts";

const POLL_MS = 100;
/** How often the servers are checked, and new masters are looked for. */
const MASTERS_MS = 1000;
/** A stream of changes that is behind its server and brings nothing for this long counts as lost. */
const STALLED_MS = 30_000;
/** The commands by which a server reports that keys, or fields of a hash, have expired. They need no writer. */
const EXPIRIES: ReadonlySet<string> = new Set(["del", "unlink", "hdel"]);

interface Source {
  readonly keys: RedisKeys;
  readonly feed: ChangeFeed | null;
}

export async function importFromRedis(options: ImportOptions, output: Output): Promise<ExitCode> {
  const address = parseRedisAddress(options.from, options);
  const nodes = await Nodes.withTime(options);
  const servers = new RedisServers(address, MAX_STRING_BYTES, () => nodes.nowMs());
  const running = new RedisImport(nodes, servers, options, output);
  try {
    return await running.run(nameOf(address));
  } finally {
    running.close();
    await servers.close();
    await nodes.close();
  }
}

class RedisImport {
  readonly #nodes: Nodes;
  readonly #servers: RedisServers;
  readonly #job: string;
  readonly #target: ImportTarget;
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
  /** Number of commands that changed keys without naming them, such as FLUSHALL. */
  #flushes = 0;
  /** The databases that must be copied again after such commands. */
  readonly #outdated = new Set<number | "all">();
  /** Number of writes after the request to stop. Null: before it. */
  #lateWrites: number | null = null;
  #lost: string | null = null;
  /** Null until they are loaded for the first time. */
  #libraries: Libraries | null = null;
  /** The source is a replica that may be behind. */
  #mayBeStale = false;
  #hasUsers = false;
  #isResumed = false;

  constructor(nodes: Nodes, servers: RedisServers, options: ImportOptions, output: Output) {
    this.#nodes = nodes;
    this.#servers = servers;
    this.#options = options;
    this.#output = output;
    this.#progress = new Progress(output);
    const { onProblem } = this.#progress;
    const client = new KeyClient(nodes, onProblem);
    this.#job = client.job;
    this.#target = new ImportTarget(client);
    const copier = new KeyCopier(servers, this.#target);
    const comparison = new SideComparison(nodes, client, servers, new Differences(this.#target.omitted), onProblem);
    this.#copier = copier;
    this.#comparison = comparison;
    this.#sink = {
      onKey: (database, key, command) => {
        if (this.#countIfLate(command)) return;
        copier.request(database, key, "changed");
        comparison.note(database, key);
      },
      onDatabases: (databases, command) => {
        if (this.#countIfLate(command)) return;
        this.#flushes++;
        for (const database of databases ?? ["all" as const]) this.#outdated.add(database);
        copier.repeatActive(databases);
        comparison.abandon();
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

  async run(source: string): Promise<ExitCode> {
    const mark = await ImportMark.open(this.#nodes, source, this.#job, this.#options.startedMs);
    for (const { keys } of await this.#servers.masters()) await keys.state();
    await mark.begin(this.#options.replace === true, this.#output);
    this.#isResumed = mark.isResumed;
    const code = await this.#copyAndFollow(mark);
    await mark.end(code);
    if (code === EXIT.ok && !this.#options.isOnce) this.#output.line("The application can use the cluster now.");
    return code;
  }

  /** What is missing ends it early, and not only when the application has been stopped. */
  async #copyAndFollow(mark: ImportMark): Promise<ExitCode> {
    const slots = this.#options.isOnce ? await this.#restingSlots() : null;
    this.#hasUsers = await this.#checkUsers();
    if (!((await this.#copyLibraries()) && this.#hasUsers) && this.#options.allowMissing !== true)
      return this.#codeFor(false);
    await this.#copyAll(mark);
    if (slots !== null && (await this.#restingSlots()) !== slots) throw movingSlots();
    if (this.#options.isOnce) {
      const code = await this.#verify(performance.now());
      for (const { keys } of this.#sources.values()) await keys.state();
      return code;
    }
    if (!this.#target.isExact && this.#options.allowMissing !== true) {
      this.#target.report(this.#output);
      return this.#codeFor(false);
    }
    const signal = watchStopSignals(exitNow);
    try {
      return await this.#follow(signal);
    } finally {
      signal.stop("the import has ended"); // also ends a comparison that is still running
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

  async #copyAll(mark: ImportMark): Promise<void> {
    const copier = this.#copier;
    const done = () => ({
      share: Math.min(1, this.#seen / Math.max(1, this.#expected)),
      keys: this.#target.keys,
      bytes: this.#target.bytes,
    });
    await this.#progress.during("import", done, async () => {
      await this.#copyMasters();
      await copier.untilPresentCopied();
      if (!mark.isResumed) return;
      await this.#requestPresent(
        ({ database, key }) => !this.#target.written.has(database, key),
        () => mark.checkOwnsAll(),
      );
      await copier.untilPresentCopied();
    });
    const { keys, bytes } = this.#target;
    const { seconds } = this.#progress;
    this.#output.event("copied", { keys, bytes, seconds, left: copier.left.counts });
    this.#output.line(`${counted(keys, "key")} copied (${formatSize(bytes)}) in ${seconds.toFixed(1)} s`);
    copier.left.print(this.#output, "left out");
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
    await this.#checkSource(keys);
    const finder = this.#options.isOnce ? null : await KeyFinder.of(await keys.connect(0));
    const feed = finder === null ? null : new ChangeFeed(keys.address, finder, this.#sink);
    this.#sources.set(id, { keys, feed });
    await feed?.begin();
    if (this.#lost !== null) {
      throw new CommandError(EXIT.failed, `${this.#lost}: changes cannot be followed; --once copies without that`);
    }
    const databases = await keys.databases();
    for (const count of databases.values()) this.#expected += count;
    await this.#requestAll(keys, [...databases.keys()], "first");
  }

  /** Throws if the server cannot provide what the import is going to claim. */
  async #checkSource(keys: RedisKeys): Promise<void> {
    const { isOnce, isVerified } = this.#options;
    const name = nameOf(keys.address);
    const { evictionPolicy, evictedKeys } = await keys.state();
    if (evictionPolicy !== null || evictedKeys > 0) {
      const facts = `${evictionPolicy ?? "no longer"}; ${counted(evictedKeys, "key")} so far`;
      const fix = "give the keys of a cache an expiry time, and plan storage.size for all of them";
      this.#warn(`${name} evicts keys (${facts}). plogdb evicts nothing, and refuses writes when it is full: ${fix}`);
    }
    try {
      const { isWritableReplica, needsReplicas } = await currentState(keys);
      if (isOnce) return;
      if (isWritableReplica) {
        const text = `${name} is a replica that accepts writes, and it does not report them`;
        throw new CommandError(EXIT.failed, `${text}: name its master, or use --once`);
      }
      if (needsReplicas) this.#warn(`${name} counts this import for min-replicas-to-write: raise that by 1 meanwhile`);
    } catch (error) {
      if (!(error instanceof MasterUnknown) || !isOnce || isVerified) throw error;
      this.#warn(error.message);
      this.#mayBeStale = true;
    }
  }

  #warn(message: string): void {
    this.#output.event("warning", { message });
    this.#output.line(`warning: ${message}`);
  }

  /** Requests the keys that the outdated databases have now, and those that this import has copied from them before. */
  async #copyOutdated(): Promise<void> {
    if (this.#outdated.size === 0) return;
    const outdated = new Set(this.#outdated);
    this.#outdated.clear();
    const isOutdated = (database: number): boolean => outdated.has("all") || outdated.has(database);
    await this.#requestPresent(({ database, key }) => isOutdated(database) && this.#target.written.has(database, key));
    for (const { keys } of this.#sources.values()) {
      await this.#requestAll(keys, [...(await keys.databases()).keys()].filter(isOutdated), "changed");
    }
  }

  /** Requests keys that the cluster has. Those that the source lacks are then deleted, unless `check` throws. */
  #requestPresent(isWanted: (place: KeyPlace) => boolean, check?: () => Promise<void>): Promise<void> {
    return readAllKeys(this.#nodes, {
      take: async (items) => {
        const wanted = items.filter(isWanted);
        if (wanted.length > 0) await check?.();
        for (const { database, key } of wanted) this.#copier.request(database, key, "changed");
        await this.#copier.untilKeysAccepted();
      },
      onShare: () => undefined,
      onProblem: this.#progress.onProblem,
      isOver: () => false,
    });
  }

  async #requestAll(keys: RedisKeys, databases: readonly number[], reason: Reason): Promise<void> {
    for (const database of databases) {
      for await (const names of keys.scan(database)) {
        for (const name of names) this.#copier.request(database, name, reason);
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
    this.#output.event("switched", { ms, left: leftChanges.counts, flushes: this.#flushes });
    leftChanges.print(this.#output, "left out", "change");
    if (this.#flushes > 0) {
      const commands = counted(this.#flushes, "command");
      this.#output.line(`Databases were copied again after ${commands} without names of keys, such as FLUSHALL.`);
    }
    this.#output.line(`All changes up to ${ms} ms ago are copied.`);
    const code = await this.#verify(startedMs);
    await this.#readFeeds();
    await this.#copier.drained();
    if (this.#lateWrites !== 0) {
      const text = `the old server is still being written, and the cluster lacks ${counted(this.#lateWrites ?? 0, "change")}`;
      throw new CommandError(EXIT.failed, `${text}: run the import again, and stop all writers before you end it`);
    }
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
        for (const { keys } of this.#sources.values()) await keys.state();
        await this.#copyMasters();
        await this.#copyOutdated();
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
    await this.#readFeeds();
    this.#lateWrites = 0;
    await this.#copyOutdated();
    await this.#copier.drained();
  }

  /** Resolves when the feeds have reported every change before this call. */
  async #readFeeds(): Promise<void> {
    const finished = [...this.#sources.values()].map(async ({ keys, feed }) => {
      const { offset: end } = await currentState(keys);
      for (let movedMs = performance.now(); feed !== null && !(feed.offset >= end);) {
        if (performance.now() - movedMs > STALLED_MS)
          this.#lost ??= `${nameOf(keys.address)}: its changes do not arrive`;
        this.#check();
        const { offset } = feed;
        await sleep(1);
        if (feed.offset > offset || !this.#copier.acceptsChanges) movedMs = performance.now();
      }
    });
    await Promise.all(finished);
  }

  /** True for a write after the request to stop. It is not copied, because the import would never end. */
  #countIfLate(command: string): boolean {
    if (this.#lateWrites === null || EXPIRIES.has(command)) return false;
    this.#lateWrites++;
    return true;
  }

  #check(): void {
    this.#copier.check();
    if (this.#lost === null) return;
    throw new CommandError(EXIT.failed, `${this.#lost}: changes may be missing, so run the import again`);
  }

  /** At the start, and when the writers have stopped. Each master of a Redis Cluster has its own. False: some are missing. */
  async #copyLibraries(): Promise<boolean> {
    const all = new Map<string, string>();
    let [areListed, areEqual] = [true, true];
    for (const { keys } of await this.#servers.masters()) {
      const own = await listLibraries((...words) => keys.call(0, ["FUNCTION", ...words], false));
      areListed &&= !(own instanceof Error);
      if (own instanceof Error)
        this.#warn(`${nameOf(keys.address)} does not list its functions, so none is copied: ${own.message}`);
      for (const [name, code] of own instanceof Error ? [] : own) {
        areEqual &&= (all.get(name) ?? code) === code;
        all.set(name, code);
      }
    }
    if (!areEqual) this.#warn("the masters have different libraries of the same name: load the right ones yourself");
    const call = functionCallsOf(this.#nodes, this.#job);
    const before = this.#libraries;
    for (const name of areListed ? (before?.keys() ?? []) : []) if (!all.has(name)) await call("DELETE", name);
    const replaces = this.#options.replace === true || this.#isResumed || before !== null;
    const areThere = await copyLibraries(call, all, replaces ? "replace" : "missing", this.#output);
    if (areThere) this.#libraries = all;
    return areThere && areListed && areEqual;
  }

  /** False: the cluster lacks users of the source. */
  async #checkUsers(): Promise<boolean> {
    const [master] = await this.#servers.masters();
    const sources = await usersOfMasters(this.#servers);
    const own = await listUsers(aclCallsOf(this.#nodes));
    return hasAllUsers(sources, [own], master && userOf(master.keys.address), this.#output);
  }

  #codeFor(isComplete: boolean): ExitCode {
    return isComplete || acceptsOmissions(this.#options, this.#output) ? EXIT.ok : EXIT.failed;
  }

  /** Reports what is missing. With --verify, compares both sides. */
  async #verify(startedMs: number): Promise<ExitCode> {
    this.#target.report(this.#output);
    const isExact = this.#target.isExact && this.#hasUsers && !this.#mayBeStale;
    const code = this.#codeFor((await this.#copyLibraries()) && isExact);
    if (!this.#options.isVerified) return code;
    const comparison = this.#comparison;
    const done = () => ({ share: comparison.share, keys: comparison.compared, bytes: 0 });
    await this.#progress.during("verify", done, () => comparison.finish());
    const { compared, found } = comparison;
    const ms = Math.round(performance.now() - startedMs);
    return found.report(this.#output, compared, { flushes: this.#flushes, ms }) ? code : EXIT.failed;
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
