/**
 * The keys that Redis would have after loading an RDB file or an append-only file. Both are a snapshot followed by
 * commands, and either part can be absent. Only keys that commands touch are held in memory; the others are read from
 * the snapshot each time. The files stay open, so a server can replace them meanwhile.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { getHeapStatistics } from "node:v8";
import { Hash } from "../../../values/structures/hash.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { BadCommand, commandsOf, CutOff, type LoggedCommand } from "./aof/command-reader.ts";
import { ReplayedKeys } from "./aof/keyspace.ts";
import { filesOfSource } from "./aof/manifest.ts";
import { possibleKeys, replay } from "./aof/replay.ts";
import { KeySet } from "../backup/key-set.ts";
import { type ByteSource, RdbBytes } from "../../../redis/rdb/bytes.ts";
import { beginsWithSnapshot, type FileItem, itemsOfRdb } from "./rdb-file.ts";
import { Tally } from "./tally.ts";
import { STRUCTURE_TOO_LARGE } from "../../../redis/rdb/source-structure.ts";
import { type Libraries, librariesOf } from "../backup/libraries.ts";

/** The share of the JavaScript heap that the touched keys may fill. */
const MOST_HEAP = 0.7;
const STEPS_PER_PAUSE = 10_000;
/** `redis-cli --rdb -` leaves the mark with which the server ends its transfer. Other tools fill up a block or a line. */
const PADDING = /^([0-9a-f]{40})?[\0\r\n]*$/;
const MOST_PADDING_BYTES = 1 << 20;
const WAY_OUT = "load the file with Redis, and import from that server or from the file of its SAVE";

interface OpenFile extends ByteSource {
  readonly descriptor: number;
  /** Where the commands begin. */
  commandsAt: number;
}

export class SourceFiles {
  readonly #path: string;
  readonly #files: readonly OpenFile[];
  readonly #space: ReplayedKeys;
  /** The names that commands use, all as keys of database 0, because commands move keys between databases. */
  readonly #touched = new KeySet();
  #touchesAll = false;
  /** Fields that expire later are part of every pass over the keys. */
  readonly #openedMs: number;
  #reader: RdbBytes | null = null;
  /** Contents of the snapshot that are no keys. */
  readonly skippedParts = new Tally();
  readonly skippedCommands = new Tally();
  commands = 0;
  /** Describes bytes at the end that Redis ignores too, but that can stand for lost changes. */
  unreadEnd: string | null = null;

  /** `nowMs`: the time of the cluster. Throws a CommandError. */
  constructor(path: string, maxValueBytes: number, nowMs: number) {
    this.#openedMs = nowMs;
    this.#path = path;
    this.#files = filesOfSource(path).map(openFile);
    this.#space = new ReplayedKeys(maxValueBytes, nowMs);
  }

  close(): void {
    for (const { descriptor } of this.#files) closeSync(descriptor);
  }

  /** How much of the present file has been read, from 0 to 1. */
  get share(): number {
    const { position = 0, remaining = 0 } = this.#reader ?? {};
    return position / Math.max(1, position + remaining);
  }

  /** True if a server has logged further commands since the files were opened. */
  hasGrown(): boolean {
    const isLonger = this.#files.some(({ descriptor, size }) => fstatSync(descriptor).size !== size);
    return isLonger || (this.#files.length > 1 && filesOfSource(this.#path).at(-1) !== this.#files.at(-1)?.name);
  }

  /** Checks every byte, and replays the commands. It awaits `pause` regularly. Throws a CommandError. */
  async load(pause: () => Promise<void>): Promise<void> {
    const each = async <T>(all: Iterable<T>, step: (one: T) => void): Promise<void> => {
      let count = 0;
      for (const one of all) {
        step(one);
        if (++count % STEPS_PER_PAUSE !== 0) continue;
        this.#checkMemory();
        await pause();
      }
    };
    const codes: string[] = [];
    await each(this.#snapshot(this.skippedParts, codes), () => undefined);
    for (const [name, code] of librariesOf(codes)) this.#space.libraries.set(name, code);
    if (this.#files.every(({ commandsAt, size }) => commandsAt === size)) return;
    if (this.#files[0]?.commandsAt !== 0) {
      await each(this.#commands(), (command) => {
        const keys = possibleKeys(command);
        this.#touchesAll ||= keys === null;
        for (const key of keys ?? []) this.#touched.add(0, key.toString("latin1"));
      });
      await each(this.#snapshot(), (item) => {
        if (!this.#touchesAll && !this.#touched.has(0, item.key)) return;
        this.#space.load(item);
        if ("load" in item) this.#checkMemory();
      });
    }
    await each(this.#commands(), (command) => this.#replay(command));
  }

  /** Call `load` first. */
  get libraries(): Libraries {
    return this.#space.libraries;
  }

  /** Every key once. Call `load` first. */
  *items(): Generator<FileItem> {
    for (const item of this.#touchesAll ? [] : this.#snapshot()) {
      const database = this.#space.placeOfSnapshot(item.database);
      if (database === null || this.#touched.has(0, item.key)) continue;
      yield this.#present(database === item.database ? item : { ...item, database });
    }
    for (const item of this.#space.items()) yield this.#present(item);
  }

  /** Removes the fields that have expired. */
  #present(item: FileItem): FileItem {
    if (!("load" in item)) return item;
    const structure = item.load();
    if (structure.flaw !== null) return { ...item, why: structure.flaw, isOdd: true };
    if (structure.isTooLarge) return { ...item, why: STRUCTURE_TOO_LARGE };
    for (const [field, expiryMs] of structure.fieldExpiries) {
      if (expiryMs > this.#openedMs) continue;
      structure.fieldExpiries.delete(field);
      new Hash(structure.tree).delete(field);
    }
    return structure.exists ? item : { ...item, why: "expired" };
  }

  *#snapshot(skipped?: Tally, libraries?: string[]): Generator<FileItem> {
    const [file] = this.#files;
    if (file === undefined) return;
    const reader = new RdbBytes(file);
    this.#reader = reader;
    if (beginsWithSnapshot(file)) {
      yield* itemsOfRdb(reader, skipped, libraries);
      file.commandsAt = this.#commandsAfter(reader, file);
    } else if (file.size === 0) {
      // Only the first part of several can be empty, if it consists of commands.
      if (this.#files.length === 1 || file.name.endsWith(".rdb"))
        throw new CommandError(EXIT.data, `${file.name} is empty`);
    } else if (!"*#".includes(reader.take(1).toString())) {
      throw new CommandError(EXIT.data, `${file.name} is not an RDB file, and not an append-only file`);
    }
  }

  /** Where the commands after a snapshot begin. Redis ignores all that follows the snapshot of an RDB file. */
  #commandsAfter(reader: RdbBytes, { name, size }: OpenFile): number {
    const { position, remaining } = reader;
    const rest = reader.take(Math.min(remaining, MOST_PADDING_BYTES)).toString("latin1");
    if (/^[*#]/.test(rest) || name.endsWith(".aof") || this.#files.length > 1) return position;
    if (remaining > rest.length || !PADDING.test(rest))
      this.unreadEnd = `${name} has ${remaining} bytes after its snapshot that are no commands`;
    return size;
  }

  *#commands(): Generator<LoggedCommand> {
    for (const file of this.#files) {
      this.#space.selected = 0;
      this.#reader = new RdbBytes(file, file.commandsAt);
      try {
        yield* commandsOf(this.#reader);
      } catch (error) {
        if (!(error instanceof CutOff) || file !== this.#files.at(-1)) throw error;
        this.unreadEnd = `${file.name} is cut off: its last ${file.size - error.position} bytes are an incomplete command or transaction`;
      }
    }
  }

  #replay(command: LoggedCommand): void {
    try {
      const concern = replay(this.#space, command);
      if (concern !== null) this.skippedCommands.add(concern);
      this.commands++;
    } catch (error) {
      if (!(error instanceof BadCommand) || this.#reader === null) throw error;
      const { message } = this.#reader.damaged(`the command ${command.name.toUpperCase()} ${error.message}`);
      throw new CommandError(EXIT.data, `${message}. Nothing was imported: ${WAY_OUT}`);
    }
  }

  #checkMemory(): void {
    const { used_heap_size: used, heap_size_limit: limit } = getHeapStatistics();
    if (used < limit * MOST_HEAP) return;
    const text = `the commands in ${this.#path} touch more keys than fit in Node's heap of ${Math.round(limit / 2 ** 20)} MiB`;
    throw new CommandError(EXIT.failed, `${text}. Nothing was imported: ${WAY_OUT}`);
  }
}

function openFile(name: string): OpenFile {
  const descriptor = openSync(name, "r");
  const read = (into: Buffer, position: number): number => readSync(descriptor, into, 0, into.length, position);
  return { name, descriptor, size: fstatSync(descriptor).size, commandsAt: 0, read };
}
