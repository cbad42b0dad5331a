/** The forms in which an export writes keys: as commands, or as an RDB file. */
import { Checksum } from "../../../redis/rdb/checksum.ts";
import { rdbLength, rdbString } from "../../../redis/rdb/payload.ts";
import type { RedisKind } from "../../../redis/rdb/source-structure.ts";
import { hasDisputedSize, littleEndian, rdbStructure, rdbType, VERSIONS } from "../../../redis/rdb/writer.ts";
import { CommandWriter, type Word } from "../../common/command-writer.ts";
import type { WholeKey } from "../../../backup/restore/key-writer.ts";
import { structureCommands } from "./key-commands.ts";
import { END, EXPIRY_MS, SELECT } from "./rdb-file.ts";
import { Tally } from "./tally.ts";
import { libraryEntry } from "../../../redis/rdb/libraries.ts";

export type ExportedKey = WholeKey & { readonly kind: RedisKind | "string" };

/** The caller writes all results to the file, in the order of its calls. */
export interface FileFormat {
  /** What reads such a file. */
  readonly readers: string;
  /** The keys that some of these readers cannot take. */
  readonly unfit?: Tally;
  begin(): Uint8Array;
  select(database: number): Uint8Array;
  encode(item: ExportedKey): Iterable<Uint8Array>;
  library(code: string): Uint8Array;
  end(): Uint8Array;
}

export function* commandsOf(item: ExportedKey): Generator<readonly Word[]> {
  const { key, expiryMs } = item;
  if (item.kind === "string") yield ["SET", key, item.value, ...(expiryMs === 0 ? [] : ["PXAT", String(expiryMs)])];
  else {
    yield ["DEL", key];
    yield* structureCommands(key, item.kind, item.tree, "insertion");
    if (expiryMs !== 0) yield ["PEXPIREAT", key, String(expiryMs)];
  }
}

export class CommandFormat implements FileFormat {
  readonly readers = "redis-cli --pipe or plogdb import";
  readonly begin = (): Uint8Array => new Uint8Array(0);
  readonly end = this.begin;
  readonly #commands = new CommandWriter();

  select(database: number): Uint8Array {
    return this.#bytesOf(["SELECT", String(database)]);
  }

  *encode(item: ExportedKey): Generator<Uint8Array> {
    for (const command of commandsOf(item)) yield this.#bytesOf(command);
  }

  library(code: string): Uint8Array {
    return this.#bytesOf(["FUNCTION", "LOAD", "REPLACE", code]);
  }

  #bytesOf(command: readonly Word[]): Uint8Array {
    this.#commands.add(command);
    return this.#commands.take();
  }
}

const VERSION = VERSIONS.functions;
const CRASHES_NEWER = "Redis 8.8, Valkey 9.1 and later crash on these streams; export to such a server directly";
const byte = String.fromCharCode;

export class RdbFormat implements FileFormat {
  readonly readers = "Redis 7.0 or later, Valkey or plogdb import";
  readonly unfit = new Tally(100);
  readonly #checksum = new Checksum();

  begin(): Uint8Array {
    return this.#counted(`REDIS${String(VERSION).padStart(4, "0")}${byte(SELECT, 0)}`);
  }

  select(database: number): Uint8Array {
    return this.#counted(byte(SELECT) + rdbLength(database));
  }

  *encode(item: ExportedKey): Generator<Uint8Array> {
    if (item.kind === "stream" && hasDisputedSize(item.tree)) this.unfit.add(CRASHES_NEWER, item);
    const expiry = item.expiryMs === 0 ? "" : byte(EXPIRY_MS) + littleEndian(item.expiryMs);
    yield this.#counted(expiry + rdbType(item.kind, VERSION) + rdbString(item.key));
    const pieces =
      item.kind === "string" ? [rdbLength(item.value.length), item.value] : rdbStructure(item.kind, item.tree, VERSION);
    for (const piece of pieces) yield this.#counted(piece);
  }

  library(code: string): Uint8Array {
    return this.#counted(libraryEntry(code));
  }

  end(): Uint8Array {
    return Buffer.concat([this.#counted(byte(END)), this.#checksum.bytes()]);
  }

  #counted(piece: string | Uint8Array): Uint8Array {
    const bytes = typeof piece === "string" ? Buffer.from(piece, "latin1") : piece;
    this.#checksum.add(bytes);
    return bytes;
  }
}
