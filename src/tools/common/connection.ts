/**
 * A connection to a Redis port for many commands: replies come in the order of the commands, and keep their bytes. After
 * a failure every call is rejected, and the owner connects again.
 */
import type { Socket } from "node:net";
import { CommandWriter, type Word } from "./command-writer.ts";
import { ReplyParser, type Reply, ReplyError } from "./reply-parser.ts";

/** A reply that takes longer means a node that hangs. */
const SILENCE_MS = 30_000;
/** A server that works accepts a connection and a password in this time. */
const LOGIN_MS = 5000;
const CHECK_MS = 1000;

/** Finished calls are removed from `#calls` together, when this many have accumulated. */
const KEPT_CALLS = 1000;

interface Call {
  /** Gets each of its replies. Returns true after the last one. */
  readonly take: (reply: Reply) => boolean;
  readonly reject: (error: Error) => void;
}

/** No reply: the connection failed, and a command that was sent may have been applied. */
export class ConnectionLost extends Error {
  override readonly name = "ConnectionLost";
  readonly why: string;

  constructor(other: string, why: string) {
    super(`${other}: ${why.replace(/ \S+:\d+$/, "")}`); // without the address, which is in front already
    this.why = why;
  }
}

export class Connection {
  readonly #socket: Socket;
  readonly #name: string;
  readonly #parser = new ReplyParser();
  readonly #calls: Call[] = [];
  #first = 0;
  #lost: ConnectionLost | null = null;
  /** Counted in checks, so that a long computation of this process does not count as silence of the other side. */
  #silentMs = 0;
  readonly #timer: NodeJS.Timeout;
  readonly #out = new CommandWriter();

  /** The socket may still be connecting. */
  constructor(socket: Socket, name: string) {
    this.#socket = socket;
    this.#name = name;
    socket.setNoDelay(true);
    this.#timer = setInterval(() => {
      this.#silentMs = this.pending === 0 ? 0 : this.#silentMs + CHECK_MS;
      if (this.#silentMs > SILENCE_MS) this.close(`no reply in ${SILENCE_MS / 1000} s`);
    }, CHECK_MS);
    socket.on("error", (error) => this.close(reasonOf(error)));
    socket.on("close", () => this.close());
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
  }

  /** Resolves after the first command, `login`. Rejects with ConnectionLost, or with the node's ReplyError. */
  static async over(socket: Socket, name: string, login: readonly Word[]): Promise<Connection> {
    const connection = new Connection(socket, name);
    const timer = setTimeout(() => connection.close(`no reply in ${LOGIN_MS / 1000} s`), LOGIN_MS);
    try {
      await connection.call(...login);
    } catch (error) {
      const refusal = error instanceof ReplyError ? loginRefusal(error.message) : undefined;
      if (refusal === null) return connection;
      connection.close();
      throw refusal === undefined ? error : new ReplyError(refusal);
    } finally {
      clearTimeout(timer);
    }
    return connection;
  }

  get isLost(): boolean {
    return this.#lost !== null;
  }

  /** Number of calls that wait for a reply. */
  get pending(): number {
    return this.#calls.length - this.#first;
  }

  /** Rejects with ReplyError for an error reply, and with ConnectionLost. */
  call(...words: readonly Word[]): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const take = (reply: Reply): boolean => {
        if (reply instanceof ReplyError) reject(reply);
        else resolve(reply);
        return true;
      };
      this.#send([words], { take, reject });
    });
  }

  /** Much cheaper than a `call` for each command. Error replies are among the results. Rejects with ConnectionLost. */
  callAll(commands: readonly (readonly Word[])[]): Promise<readonly Reply[]> {
    return new Promise((resolve, reject) => {
      const replies: Reply[] = [];
      const take = (reply: Reply): boolean => {
        if (replies.push(reply) < commands.length) return false;
        resolve(replies);
        return true;
      };
      if (commands.length === 0) resolve(replies);
      else this.#send(commands, { take, reject });
    });
  }

  /**
   * All commands of one turn of the event loop leave together: with a packet for each command, sending would dominate
   * the run time.
   */
  #send(commands: readonly (readonly Word[])[], call: Call): void {
    if (this.#lost !== null) {
      call.reject(this.#lost);
      return;
    }
    if (this.#out.isEmpty) setImmediate(() => this.#flush());
    this.#calls.push(call);
    for (const words of commands) this.#out.add(words);
  }

  #flush(): void {
    const all = this.#out.take();
    if (this.#lost === null) this.#socket.write(all);
  }

  #receive(chunk: Buffer): void {
    this.#silentMs = 0;
    this.#parser.add(chunk);
    try {
      for (let reply = this.#parser.next(); reply !== undefined; reply = this.#parser.next()) {
        if (this.#calls[this.#first]?.take(reply) === true) this.#first++;
      }
    } catch (error) {
      this.close(error instanceof Error ? error.message : String(error));
      return;
    }
    if (this.#first < this.#calls.length && this.#first < KEPT_CALLS) return;
    this.#calls.splice(0, this.#first);
    this.#first = 0;
  }

  /** Rejects all calls that wait for a reply, and all later calls. */
  close(why = "the connection was closed"): void {
    if (this.#lost !== null) return;
    this.#lost = new ConnectionLost(this.#name, why);
    clearInterval(this.#timer);
    this.#socket.destroy();
    for (const { reject } of this.#calls.splice(this.#first)) reject(this.#lost);
    this.#calls.length = 0;
    this.#first = 0;
  }
}

/**
 * What may be shown of the error reply to a login: a server without AUTH repeats the password. Null: the server needs no
 * password, so the connection can be used.
 */
export function loginRefusal(error: string): string | null {
  if (/without any password configured|no password is set/.test(error)) return null;
  return error.replace(/, with args beginning with.*/s, "");
}

/** If all addresses of a host name fail, Node.js reports an AggregateError without a message. */
export function reasonOf(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(reasonOf).join("; ");
  return error instanceof Error && error.message !== "" ? error.message : String(error);
}

/** Open connections by name. While a connection is being opened, further calls of `get` for its name wait for it. */
export class ConnectionPool {
  readonly #opening = new Map<string, Promise<Connection>>();

  /** Returns the connection of that name, or the result of `open`. */
  async get(name: string, open: () => Promise<Connection>): Promise<Connection> {
    for (;;) {
      const opening = this.#opening.get(name) ?? this.#open(name, open);
      const connection = await opening;
      if (!connection.isLost) return connection;
      if (this.#opening.get(name) === opening) this.#opening.delete(name);
    }
  }

  #open(name: string, open: () => Promise<Connection>): Promise<Connection> {
    const opening = open();
    this.#opening.set(name, opening);
    opening.catch(() => this.#opening.delete(name));
    return opening;
  }

  async close(): Promise<void> {
    for (const result of await Promise.allSettled(this.#opening.values())) {
      if (result.status === "fulfilled") result.value.close();
    }
  }
}
