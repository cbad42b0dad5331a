/**
 * Reports the keys that change at a Redis server, in order and without gaps. The feed connects as a replica (PSYNC) and
 * reads the names of the keys from the stream of commands. The server first sends a snapshot. The feed asks for one
 * without data, and reads only the selected database from it.
 */
import type { Socket } from "node:net";
import { CommandWriter } from "../../common/command-writer.ts";
import { loginRefusal } from "../../common/connection.ts";
import { listOf, type Reply, ReplyParser } from "../../common/reply-parser.ts";
import { dialRedis, nameOf, type RedisAddress } from "./address.ts";
import { type KeyFinder, textOf } from "./key-finder.ts";
import { streamDatabaseOf } from "./rdb-file.ts";

const ACK_MS = 1000;
/** The fields about replication are within this many bytes at the beginning of a snapshot. */
const HEAD_BYTES = 4096;
const MARK_BYTES = 40;
const END_MARK = "$EOF:";
/** A hint for the error message: the server ends the connection of a replica for which too many changes wait. */
const OVERFLOW =
  ". Changes came faster than they could be copied: import while less is written, or raise the server's " +
  "client-output-buffer-limit for replicas";

export interface FeedSink {
  /** The command may have changed the key. */
  onKey(database: number, key: string, command: string): void;
  /** The command may have changed any key of these databases; null = of all databases. */
  onDatabases(databases: readonly number[] | null, command: string): void;
  /** False: the feed must pause until `untilAccepted` resolves. */
  readonly acceptsMore: boolean;
  untilAccepted(): Promise<void>;
  /** The stream has ended. All changes before its end were reported. */
  onEnd(why: string): void;
}

/** What the server sends. handshake: reply lines. snapshot: data that are skipped. stream: replicated commands. */
type Phase = "handshake" | "snapshot" | "stream";

export class ChangeFeed {
  readonly #commands = new CommandWriter();
  readonly #socket: Socket;
  readonly #address: RedisAddress;
  readonly #finder: KeyFinder;
  readonly #sink: FeedSink;
  readonly #steps: string[][];
  readonly #parser = new ReplyParser();
  #phase: Phase = "handshake";
  #rest = Buffer.alloc(0);
  /** Bytes of the snapshot that are left, or the mark at its end. */
  #left: number | Buffer = 0;
  /** Bytes of the stream before the present position, as the server counts them. */
  offset = -1;
  #head = Buffer.alloc(0);
  /** The selected database; null = unknown. A replica passes on its master's stream, which begins without SELECT. */
  #database: number | null = null;
  /** The command of the handshake that waits for its reply. */
  #step: readonly string[] = [];
  #ready: (() => void) | null = null;
  #timer: NodeJS.Timeout | null = null;
  #isOver = false;
  #hasWaited = false;

  constructor(address: RedisAddress, finder: KeyFinder, sink: FeedSink) {
    this.#address = address;
    this.#finder = finder;
    this.#sink = sink;
    this.#steps = [
      [...address.login],
      ["REPLCONF", "capa", "eof", "capa", "psync2"],
      ["REPLCONF", "rdb-filter-only", ""], // older servers refuse this and send all data, which are skipped
      ["PSYNC", "?", "-1"],
    ];
    this.#socket = dialRedis(address);
    this.#socket.on("error", (error) => this.#end(error.message));
    this.#socket.on("close", () => this.#end("the connection was closed"));
    this.#socket.on("data", (chunk: Buffer) => this.#receive(chunk));
  }

  /** Resolves when every later change will be reported, or when the feed has ended. */
  begin(): Promise<void> {
    return new Promise((resolve) => {
      this.#ready = resolve;
      if (this.#isOver) resolve();
      else this.#next();
    });
  }

  close(): void {
    this.#isOver = true;
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#socket.destroy();
  }

  #end(why: string): void {
    if (this.#isOver) return;
    this.close();
    this.#sink.onEnd(`${nameOf(this.#address)}: ${why}${this.#hasWaited ? OVERFLOW : ""}`);
    this.#ready?.();
  }

  #send(words: readonly string[]): void {
    this.#commands.add(words);
    this.#socket.write(this.#commands.take());
  }

  #next(): void {
    this.#step = this.#steps.shift() ?? [];
    if (this.#step.length > 0) this.#send(this.#step);
  }

  #receive(chunk: Buffer): void {
    if (this.#phase === "stream") {
      this.#read(chunk);
      return;
    }
    if (this.#phase === "snapshot" && this.#head.length < HEAD_BYTES) this.#head = Buffer.concat([this.#head, chunk]);
    this.#rest = Buffer.concat([this.#rest, chunk]);
    while (!this.#isOver && this.#phase === "handshake" && this.#readLine());
    if (this.#phase === "snapshot") this.#skip();
  }

  /** False: the line is not complete. */
  #readLine(): boolean {
    const end = this.#rest.indexOf("\n");
    if (end < 0) return false;
    const line = this.#rest.toString("latin1", 0, end).trimEnd();
    this.#rest = this.#rest.subarray(end + 1);
    if (line === "") return true; // only keeps the connection alive
    if (line.startsWith("+FULLRESYNC")) {
      this.offset = Number(line.split(" ")[2]);
    } else if (line.startsWith("$") && this.offset >= 0) {
      this.#left = line.startsWith(END_MARK)
        ? Buffer.from(line.slice(END_MARK.length), "latin1")
        : Number(line.slice(1));
      this.#phase = "snapshot";
      this.#head = this.#rest;
    } else {
      const isOptional = this.#step[1] === "rdb-filter-only" || /unrecognized REPLCONF/i.test(line);
      const refusal = line.startsWith("-") && !isOptional ? loginRefusal(line.slice(1)) : null;
      if (refusal === null) this.#next();
      else this.#end(refusal);
    }
    return true;
  }

  #skip(): void {
    const rest = this.#rest;
    let end: number;
    if (typeof this.#left === "number") {
      end = Math.min(rest.length, this.#left);
      this.#left -= end;
      if (this.#left > 0) {
        this.#rest = rest.subarray(end);
        return;
      }
    } else {
      const at = rest.indexOf(this.#left);
      if (at < 0) {
        this.#rest = rest.subarray(Math.max(0, rest.length - MARK_BYTES)); // the end mark can span two chunks
        return;
      }
      end = at + MARK_BYTES;
    }
    this.#phase = "stream";
    this.#database = streamDatabaseOf(this.#head);
    this.#rest = Buffer.alloc(0);
    this.#timer = setInterval(() => this.#acknowledge(), ACK_MS);
    this.#acknowledge();
    this.#ready?.();
    this.#read(rest.subarray(end));
  }

  /** Keeps the connection open. It confirms no byte, because WAIT and FAILOVER would take the import for a replica. */
  #acknowledge(): void {
    this.#send(["REPLCONF", "ACK", "0"]);
  }

  #read(chunk: Buffer): void {
    this.#parser.add(chunk);
    try {
      for (let reply = this.#parser.next(); reply !== undefined; reply = this.#parser.next()) this.#take(reply);
    } catch (error) {
      this.#end(error instanceof Error ? error.message : String(error));
      return;
    }
    this.offset += chunk.length;
    if (!this.#sink.acceptsMore) void this.#wait();
  }

  /** Stops reading until the sink accepts more. The server buffers further changes meanwhile. */
  async #wait(): Promise<void> {
    this.#hasWaited = true;
    this.#socket.pause();
    await this.#sink.untilAccepted();
    this.#socket.resume();
  }

  #take(command: Reply): void {
    if (!Array.isArray(command)) return; // only keeps the connection alive
    const words = listOf(command).map((word) => (Buffer.isBuffer(word) ? word : Buffer.alloc(0)));
    const name = textOf(words[0]);
    const selected = this.#database;
    if (name === "select") this.#database = Number(textOf(words[1]));
    else if (name === "replconf") this.#acknowledge();
    else if (name === "swapdb") this.#sink.onDatabases(words.slice(1).map(textOf).map(Number), name);
    else if (name === "flushdb" && selected !== null) this.#sink.onDatabases([selected], name);
    else {
      const keys = this.#finder.keysOf(name, words);
      if (keys?.length === 0) return;
      if (keys === null || selected === null) this.#sink.onDatabases(null, name);
      else {
        for (const [database, key] of placesOf(name, words, keys, selected)) {
          this.#sink.onKey(database, key.toString("latin1"), name);
        }
      }
    }
  }
}

/** The keys with their databases. Only MOVE and COPY can write to another one than the selected. */
function placesOf(
  name: string,
  words: readonly Buffer[],
  keys: readonly Buffer[],
  selected: number,
): [number, Buffer][] {
  const within = (database: number): [number, Buffer][] => keys.map((key) => [database, key]);
  if (name === "move") return [...within(selected), ...within(Number(textOf(words[2])))];
  if (name !== "copy") return within(selected);
  const at = words.findLastIndex((word, i) => i > 2 && textOf(word) === "db");
  return within(at < 0 ? selected : Number(textOf(words[at + 1]))).slice(1);
}
