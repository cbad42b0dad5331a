/** Each member keeps a copy of a database by a watch. In the end, each copy must equal what single reads find. */
import { databaseKey, type Key } from "../../../../src/base/key.ts";
import { runTask } from "../../../../src/base/task.ts";
import { PrefixWatch, type PrefixWatchHost } from "../../../../src/services/keys/prefix-watch.ts";
import { type KeyVersion, readRange, spanOfPrefix } from "../../../../src/services/keys/ranges.ts";
import type { Services } from "../../../../src/services/services.ts";
import type { Host } from "../../../../src/sim/nodes.ts";
import { IGNORE_REPLIES } from "../../../../src/values/keys.ts";
import type { ReadOutcome } from "../../../../src/values/operation.ts";
import { oneOf } from "../../draw.ts";
import type { World } from "../profile.ts";

interface Database {
  readonly number: number;
  /** All that were ever written. */
  readonly keys: ReadonlyMap<string, unknown>;
}

const textOf = (version: number, value: Uint8Array): string => `${Buffer.from(value).toString()}, version ${version}`;

class Copy {
  readonly node: Services;
  readonly values = new Map<Key, string>();
  readonly database: Database;
  hasFailed = false;
  readonly #world: World;
  readonly #watch: PrefixWatch;
  readonly #versions = new Map<Key, number>();

  /** It begins with the present values, or lists them itself when the watch is ready. */
  constructor(world: World, node: Services, database: Database) {
    const [{ clock, commits, changeStreams }, { random }] = [node, world];
    const [prefix, initial, limit] = [
      databaseKey(database.number, ""),
      random.chance(0.6),
      oneOf(random, [2, 7, 1000]),
    ];
    let isListed = initial;
    const list = (span = spanOfPrefix(prefix)): void => {
      isListed = true;
      runTask(clock, readRange(node, { span, limit, wants: "values" }), (page) => {
        if ("code" in page) return this.#end();
        // As the library does. No later listing could show a key that came and went within a gap (L8).
        for (const { key, version } of page.entries) this.#watch.onShown(key, version);
        this.#apply(page.entries);
        if (page.rest === null) this.#take();
        else list(page.rest);
      });
    };
    const host: PrefixWatchHost = {
      clock,
      memory: { freeBytes: Infinity },
      list: (query, done) => runTask(clock, readRange(node, { ...query, limit }), done),
      read: (keys, done) => commits.load(keys.slice(0, limit), "strong", done),
      onBegun: () => undefined,
      onReady: () => (isListed ? undefined : list()),
      onFailed: () => this.#end(),
    };
    [this.#world, this.node, this.database] = [world, node, database];
    this.#watch = new PrefixWatch(host, prefix, { initial });
    changeStreams.follow(this.#watch, () => undefined);
    if (initial) this.#take();
  }

  #end(): void {
    this.hasFailed = true;
    this.#watch.close();
    this.node.changeStreams.stop(this.#watch);
  }

  #take(): void {
    this.#watch.take((states) => {
      this.#apply(states);
      this.node.clock.after(oneOf(this.#world.random, [1, 1, 1, 40]), () => this.#take());
    });
  }

  #apply(states: readonly KeyVersion[]): void {
    for (const { key, version, content } of states) {
      this.#world.count(content === null ? "watched deletions" : "watched values");
      if (content === null) this.values.delete(key);
      else if (version < (this.#versions.get(key) ?? 0)) this.#world.report("watches", `${key} goes back in time`);
      else {
        this.values.set(key, textOf(version, content.value));
        this.#versions.set(key, version);
      }
    }
  }
}

export class WatchedCopies {
  readonly #world: World;
  readonly #databases: readonly Database[];
  readonly #copies = new Map<Host, Copy>();
  readonly #final = new Map<Key, string | undefined>();
  readonly #reading = new Set<Key>();

  constructor(world: World, databases: readonly Database[]) {
    this.#world = world;
    this.#databases = databases;
  }

  keepAt(host: Host, node: Services): void {
    const copy = this.#copies.get(host);
    if ((copy?.node === node && !copy.hasFailed) || !node.layout.isMember(host.id)) return;
    this.#copies.set(host, new Copy(this.#world, node, oneOf(this.#world.random, this.#databases)));
  }

  /** A key that differs is read again, because a write of unknown outcome can take effect late. */
  difference(): string | null {
    let found: string | null = null;
    for (const host of this.#world.cluster.members) {
      const copy = this.#copies.get(host);
      if (copy === undefined) return `${host.id} has no watch`;
      for (const name of copy.database.keys.keys()) {
        const key = databaseKey(copy.database.number, name);
        const [watched, final] = [copy.values.get(key), this.#final.get(key)];
        if (this.#final.has(key) && watched === final) continue;
        found ??= `the copy at ${host.id} has ${JSON.stringify(key)} as ${watched}, and not as ${final}`;
        this.#read(host, key);
      }
    }
    return found;
  }

  #read(host: Host, key: Key): void {
    const onRead = (_tag: number, read: ReadOutcome): void => {
      this.#reading.delete(key);
      if (read.status === "ok")
        this.#final.set(key, read.found && read.kind === "string" ? textOf(read.version, read.value) : undefined);
    };
    if (this.#reading.has(key)) return;
    if (this.#world.cluster.enter(host, (node) => node.read(key, { ...IGNORE_REPLIES, onRead }, 0)))
      this.#reading.add(key);
  }
}
