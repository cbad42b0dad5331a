/**
 * Where an export writes: a Redis server or a file. Both get keys and values with their lengths, so
 * no content can become a command.
 */
import { hash, randomBytes } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { type FileHandle, open, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { flushDirectory } from "../../../backup/files.ts";
import { ByteWriter } from "../../../base/cursor.ts";
import { type KeyValue, writeKeyValue } from "../../../codec/key-value.ts";
import { itemsOfPage } from "../backup/all-keys.ts";
import { CLOCK_MS, isExpired, isSameExpiry } from "../../../backup/restore/key-writer.ts";
import type { Progress } from "../backup/progress.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { counted, type Output } from "../../common/output.ts";
import { ReplyError } from "../../common/reply-parser.ts";
import { exitNow, type StopSignal, watchStopSignals } from "../../common/stop-signal.ts";
import { nameOf, type RedisAddress } from "./address.ts";
import { RedisServers } from "./redis-servers.ts";
import { digestOfStructure } from "./key-commands.ts";
import type { SourceKey } from "./source-key.ts";
import { Tally } from "./tally.ts";
import { type UserNames, usersOfMasters } from "./users.ts";
import { CommandFormat, commandsOf, type ExportedKey, type FileFormat, RdbFormat } from "./export-formats.ts";
import { copyLibraries, type SubcommandCall, type Libraries } from "../backup/libraries.ts";

const DIGEST_BYTES = 12;
const COMMANDS_AT_ONCE = 64;
/** The keys of a page are read back together. */
const PAGE_BYTES = 2048;
const FLUSH_BYTES = 1 << 20;
/** Errors that concern the whole server, so that further keys would fail too. */
const FATAL: ReadonlySet<string> = new Set(["READONLY", "LOADING", "MISCONF", "NOREPLICAS", "CLUSTERDOWN", "BUSY"]);

export interface ExportTarget {
  /** Resolves when the keys are no longer needed. Calls can overlap. */
  write(items: readonly ExportedKey[]): Promise<void>;
  /** Called once, after the keys. */
  writeLibraries(libraries: Libraries, output: Output): Promise<void> | void;
  /** The users of each of its servers. */
  listUsers(): Promise<readonly UserNames[]>;
  /** Called after the last write. */
  finish(progress: Progress): Promise<void>;
  /** Says what the target has kept. True: all. */
  report(output: Output): boolean;
  close(): Promise<void>;
}

/** A server can acknowledge a key and evict it a moment later, so all keys are read back at the end. */
export class ServerTarget implements ExportTarget {
  readonly #servers: RedisServers;
  /** Pages of the acknowledged items, with digests in place of their values. */
  readonly #written: Buffer[] = [];
  readonly #replaces: boolean;
  readonly #nowMs: () => number;
  readonly #lost = new Tally();
  #kept = 0;
  #expired = 0;
  #evictedBefore = 0;
  #evicted = 0;
  #lacksLibrary = false;

  private constructor(address: RedisAddress, replaces: boolean, nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#replaces = replaces;
    this.#servers = new RedisServers(address, Number.POSITIVE_INFINITY, nowMs);
  }

  /** `nowMs`: the time of the cluster. */
  static async open(address: RedisAddress, replaces: boolean, nowMs: () => number): Promise<ServerTarget> {
    const target = new ServerTarget(address, replaces, nowMs);
    try {
      target.#evictedBefore = await target.#checkMasters();
      if (!replaces) await target.#refuseKeys();
      return target;
    } catch (error) {
      await target.close();
      throw error;
    }
  }

  /** Throws unless all servers are masters. Returns how many keys they have evicted since their start. */
  async #checkMasters(): Promise<number> {
    let evicted = 0;
    for (const { keys } of await this.#servers.masters()) {
      const { master, evictedKeys } = await keys.state();
      if (master !== null) {
        const text = `${nameOf(keys.address)} is a replica, which does not keep keys of its own`;
        throw new CommandError(EXIT.failed, `${text}: name the master, redis://${nameOf(master)}`);
      }
      evicted += evictedKeys;
    }
    return evicted;
  }

  async #refuseKeys(): Promise<void> {
    for (const { keys } of await this.#servers.masters()) {
      if (await keys.isEmpty()) continue;
      const text = `nothing was exported: ${nameOf(keys.address)} has keys, which may be newer`;
      throw new CommandError(EXIT.usage, `${text}; --replace overwrites those that the cluster has too`);
    }
  }

  async write(items: readonly ExportedKey[]): Promise<void> {
    const page = new ByteWriter();
    const written = items.map(async (item) => {
      try {
        await this.#send(item);
        writeKeyValue(page, { ...item, bucket: 0, version: 0, value: digestOf(item) });
      } catch (error) {
        if (!(error instanceof ReplyError) || FATAL.has(error.code)) throw error;
        this.#lost.add(`refused: ${error.message}`, item);
        // No part of a structure stays behind, if the server allows that.
        if (item.kind !== "string")
          await this.#servers.call(item.database, item.key, ["DEL", item.key]).catch(() => null);
      }
    });
    await Promise.all(written);
    const small = (this.#written.at(-1)?.length ?? PAGE_BYTES) < PAGE_BYTES ? this.#written.splice(-1) : [];
    this.#written.push(Buffer.concat([...small, page.view()]));
  }

  /** In a Redis Cluster, one command at a time: redirections could change their order. */
  async #send(item: ExportedKey): Promise<void> {
    const sent: Promise<unknown>[] = [];
    for (const command of commandsOf(item)) {
      sent.push(this.#servers.call(item.database, item.key, command));
      if (this.#servers.isCluster || command[0] === "DEL" || sent.length === COMMANDS_AT_ONCE)
        await Promise.all(sent.splice(0));
    }
    await Promise.all(sent);
  }

  async writeLibraries(libraries: Libraries, output: Output): Promise<void> {
    if (libraries.size === 0) return;
    for (const { keys } of await this.#servers.masters()) {
      const call: SubcommandCall = (...words) => keys.call(0, ["FUNCTION", ...words], false);
      if (!(await copyLibraries(call, libraries, this.#replaces ? "replace" : "missing", output)))
        this.#lacksLibrary = true;
    }
  }

  listUsers(): Promise<readonly UserNames[]> {
    return usersOfMasters(this.#servers);
  }

  async finish(progress: Progress): Promise<void> {
    let pages = 0;
    const done = () => ({ share: pages / this.#written.length, keys: this.#kept, bytes: 0 });
    await progress.during("verify", done, async () => {
      for (const page of this.#written) {
        await Promise.all(itemsOfPage(page).map((item) => this.#readBack(item)));
        pages++;
      }
    });
    this.#evicted = (await this.#checkMasters()) - this.#evictedBefore;
  }

  async #readBack(item: KeyValue): Promise<void> {
    const found = await this.#servers.find(item.database, item.key);
    const isKept =
      found.kind === "value" &&
      found.item.kind === item.kind &&
      isSameExpiry(found.item.expiryMs, item.expiryMs, this.#servers.deadlineMs) &&
      Buffer.compare(digestOf(found.item), item.value) === 0;
    if (isKept) this.#kept++;
    else if (found.kind === "refused") this.#lost.add(found.why, item);
    else if (found.kind === "value" && "load" in found.item && found.item.load().isTooLarge)
      this.#lost.add("written, but too large to read back", item);
    else if (found.kind !== "absent") this.#lost.add("changed at the server", item);
    else if (isExpired(item, this.#nowMs() + CLOCK_MS)) this.#expired++;
    else this.#lost.add("evicted or deleted at the server", item);
  }

  report(output: Output): boolean {
    const [kept, expired, evicted, lost] = [this.#kept, this.#expired, this.#evicted, this.#lost];
    output.event("verified", { kept, expired, evicted, lost: lost.counts });
    const rest = expired === 0 ? "" : `; expired meanwhile: ${expired}`;
    output.line(`Read back from the server: ${counted(kept, "key")} with the right value and deadline${rest}`);
    lost.print(output, "not kept");
    if (evicted > 0) {
      output.line(
        `The server has evicted ${counted(evicted, "key")} meanwhile: raise its maxmemory, and export again.`,
      );
    }
    return lost.total === 0 && evicted <= 0 && !this.#lacksLibrary;
  }

  close(): Promise<void> {
    return this.#servers.close();
  }
}

function digestOf(item: ExportedKey | SourceKey): Uint8Array {
  if (item.kind !== "string") {
    return digestOfStructure(item.kind, "tree" in item ? item.tree : item.load().tree).subarray(0, DIGEST_BYTES);
  }
  const { value } = item;
  return value.length < DIGEST_BYTES ? value : hash("sha256", value, "buffer").subarray(0, DIGEST_BYTES);
}

/** The file gets its name when it is complete and durable. Ctrl-C removes the incomplete one. */
export class FileTarget implements ExportTarget {
  readonly #path: string;
  readonly #partial: string;
  readonly #file: FileHandle;
  readonly #stop: StopSignal;
  readonly #format: FileFormat;
  readonly #unwritten = new ByteWriter();
  readonly #remove = (): void => rmSync(this.#partial, { force: true });
  #lastWrite = Promise.resolve();
  #selected = 0;

  private constructor(path: string, partial: string, file: FileHandle, stop: StopSignal) {
    this.#path = path;
    this.#partial = partial;
    this.#file = file;
    this.#stop = stop;
    this.#format = /\.rdb$/i.test(path) ? new RdbFormat() : new CommandFormat();
    this.#unwritten.bytes(this.#format.begin());
    process.once("exit", this.#remove);
    void stop.wanted.then(exitNow);
  }

  static async open(path: string): Promise<FileTarget> {
    refuseExisting(path);
    // Always a new file: an existing one can belong to another export, or be readable for others.
    const partial = `${path}.${randomBytes(4).toString("hex")}.partial`;
    const stop = watchStopSignals(exitNow);
    try {
      return new FileTarget(path, partial, await open(partial, "wx", 0o600), stop);
    } catch (error) {
      stop.release();
      throw error;
    }
  }

  /** One at a time, because each selects its database. */
  write(items: readonly ExportedKey[]): Promise<void> {
    this.#lastWrite = this.#lastWrite.then(() => this.#append(items));
    return this.#lastWrite;
  }

  async #append(items: readonly ExportedKey[]): Promise<void> {
    const out = this.#unwritten;
    for (const item of items.toSorted((a, b) => a.database - b.database)) {
      if (item.database !== this.#selected) out.bytes(this.#format.select(item.database));
      this.#selected = item.database;
      for (const piece of this.#format.encode(item)) {
        out.bytes(piece);
        if (out.length < FLUSH_BYTES) continue;
        await this.#file.appendFile(out.view());
        out.reset();
      }
    }
  }

  writeLibraries(libraries: Libraries): void {
    for (const code of libraries.values()) this.#unwritten.bytes(this.#format.library(code));
  }

  /** The files of Redis hold none. */
  listUsers(): Promise<readonly UserNames[]> {
    return Promise.resolve([[]]);
  }

  async finish(): Promise<void> {
    this.#unwritten.bytes(this.#format.end());
    await this.#file.appendFile(this.#unwritten.view());
    await this.#file.sync();
    refuseExisting(this.#path);
    await rename(this.#partial, this.#path);
    await flushDirectory(dirname(this.#path));
  }

  report(output: Output): boolean {
    output.line(`They are in the file ${this.#path}, for ${this.#format.readers}.`);
    this.#format.unfit?.report(output, "unfit");
    return (this.#format.unfit?.total ?? 0) === 0;
  }

  async close(): Promise<void> {
    await this.#file.close();
    this.#remove();
    process.off("exit", this.#remove);
    this.#stop.release();
  }
}

function refuseExisting(path: string): void {
  if (existsSync(path)) throw new CommandError(EXIT.usage, `${path} exists already: name a new file`);
}
