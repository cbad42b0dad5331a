/**
 * Runs usual commands through the code that serves clients, so that V8 compiles it (S6). The connections belong to a server
 * state of their own, so no client sees them or their figures. Their keys are hidden, and stay with tiny values.
 */
import { Socket } from "node:net";
import { encodeCall } from "../../backup/cluster/calls.ts";
import { FORMAT } from "../../backup/manifest.ts";
import { HIDDEN_DATABASE, settingKey, WARM_UP_PREFIX } from "../../base/key.ts";
import { ByteStream } from "../../net/byte-stream.ts";
import { CommandTable } from "../../redis/plans/command-table.ts";
import { shaOf } from "../../redis/scripts/script-cache.ts";
import type { Services } from "../../services/services.ts";
import { COMMANDS } from "../commands/commands.ts";
import { Dispatcher } from "../commands/dispatch.ts";
import { Connection } from "../connection/connection.ts";
import { ServerContext } from "../state/server-context.ts";
import { Users } from "../state/users.ts";

type Words = readonly string[];

/** No server knows this user, so nobody can try the password. */
const USER = {
  name: "warm-up",
  role: "admin",
  password: { cost: 2, blockSize: 1, parallelization: 1, salt: Buffer.alloc(1), hash: Buffer.alloc(1) },
} as const;
const CONNECTIONS = 32;
/** As large as the ids of clients, which V8 stores as floating-point numbers. */
const FIRST_ID = 2 ** 32;
/** Names that are tried for a key of this node's own groups. */
const MOST_NAMES = 256;
const VISIT = { ms: 100, replyBytes: 100_000 } as const;
const VALUE = "v".repeat(100);
const LIFE = "3600";
const SCRIPT =
  "local n = redis.call('incr', KEYS[1]) redis.call('expire', KEYS[1], ARGV[1]) return {n, redis.call('pttl', KEYS[1])}";

function encode(commands: readonly Words[]): Buffer {
  const bulk = (word: string): string => `$${Buffer.byteLength(word)}\r\n${word}\r\n`;
  return Buffer.from(commands.map((words) => `*${words.length}\r\n${words.map(bulk).join("")}`).join(""));
}

/**
 * Each item is sent at once. All connections meet at the key `shared`. Calls use keys under `near`, because a script that
 * travels would stay in its host's cache.
 */
function requestsOf(shared: string, any: string, near: string): { readonly all: Buffer[]; readonly last: Buffer[] } {
  const [read, written, counter, hash] = [`${any}r`, `${any}w`, `${near}c`, `${near}h`];
  const plain = [[["SET", written, VALUE]], ...new Array<Words[]>(3).fill([["GET", read]])];
  const script = ["EVALSHA", shaOf(Buffer.from(SCRIPT)), "1", counter, LIFE];
  const others: Words[][] = [
    [["SET", read, VALUE, "EX", LIFE]],
    [["SET", shared, VALUE]],
    [["EVAL", SCRIPT, "1", counter, LIFE]],
    [["GET", shared]],
    [["MULTI"], ["HINCRBY", hash, "field", "1"], ["EXPIRE", hash, LIFE], ["INCR", counter], ["EXEC"]],
    [["DEL", written]],
    [script, ["GET", read], ["EXPIRE", written, LIFE], script],
    [["HGETALL", hash]],
    [["GET", `${any}absent`]],
    [["PING"]],
  ];
  return {
    all: others.flatMap((one) => [one, ...plain]).map(encode),
    // The next warm-up uses the same keys, so each keeps its type.
    last: [...[shared, read, written, counter].map((key) => ["SET", key, "0"]), ["PERSIST", hash]].map((words) =>
      encode([words]),
    ),
  };
}

/** It is connected to nothing, and drops the replies. */
class NoSocket extends Socket {
  override _write(_reply: unknown, _encoding: string, done: () => void): void {
    done();
  }

  override _writev(_replies: unknown, done: () => void): void {
    done();
  }
}

interface PrivateClient {
  readonly connection: Connection;
  readonly stream: ByteStream;
}

function privateServer(
  real: ServerContext,
  node: Services,
): { readonly context: ServerContext; readonly open: (id: number) => PrivateClient } {
  const commands = new CommandTable(COMMANDS);
  const context = new ServerContext(real.config, real.limits, commands, null, real.vitals.platform);
  const dispatcher = new Dispatcher(context, commands);
  // V8 compiles for the cases that it has seen, so the kind of user is that of real clients.
  const user = real.users.initial?.role === "admin" ? real.users.initial : new Users([USER], commands).find(USER.name);
  context.users = real.users;
  context.node = node;
  context.layout = real.layout;
  context.scriptRuns = real.scriptRuns;
  const open = (id: number): PrivateClient => {
    const stream = ByteStream.over(new NoSocket());
    const connection = new Connection(FIRST_ID + id, "single", stream, context, dispatcher, () => undefined);
    connection.authenticateAs(user);
    connection.database = HIDDEN_DATABASE;
    return { connection, stream };
  };
  return { context, open };
}

/**
 * A client comes, asks for the map and for a page of a backup, gets a long reply, and leaves (S7). Otherwise the first such
 * client would make V8 discard the code of all connections. It changes nothing.
 */
export function rehearseVisit(real: ServerContext, node: Services): void {
  const { stream } = privateServer(real, node).open(0);
  const page = { cursor: "0", isCurrent: true };
  const request = encodeCall({ call: "buckets", format: FORMAT, group: 0, first: 0, end: 1, page }).toString();
  const commands = [
    ["REPLICA", "MAP"],
    ["REPLICA", "BACKUP", request],
    ["ECHO", "v".repeat(VISIT.replyBytes)],
  ];
  stream.onBytes(encode(commands), true);
  node.clock.after(VISIT.ms, () => {
    stream.onEnd();
    stream.socket.destroy();
  });
}

interface Line extends PrivateClient {
  readonly requests: ReturnType<typeof requestsOf>;
  sent: number;
}

export class Rehearsal {
  /** Requests that were sent. */
  sent = 0;
  readonly #context: ServerContext;
  readonly #lines: readonly Line[];
  #next = 0;

  constructor(real: ServerContext, node: Services) {
    const { context, open } = privateServer(real, node);
    this.#context = context;
    const name = WARM_UP_PREFIX + real.config.nodeId;
    let tag = 0;
    while (tag < MOST_NAMES && !node.service.holds(settingKey(`{${tag}}`))) tag++;
    this.#lines = Array.from({ length: CONNECTIONS }, (_, id): Line => {
      const { connection, stream } = open(id);
      const any = `${name} ${id} `;
      return { connection, stream, requests: requestsOf(name, any, `${any}{${tag}}`), sent: 0 };
    });
  }

  get hasFailed(): boolean {
    const { refused, unknown } = this.#context.vitals.countFailures();
    return refused + unknown > 0;
  }

  /** Sends up to `count` requests, on the connections that have all their replies. */
  send(count: number): void {
    const until = this.sent + count;
    for (let left = CONNECTIONS; left > 0 && this.sent < until; left--) {
      const line = this.#lines[this.#next++ % CONNECTIONS];
      const request = line?.requests.all[line.sent % line.requests.all.length];
      if (line === undefined || request === undefined || line.connection.hasWork) continue;
      line.sent++;
      this.sent++;
      line.stream.onBytes(request, true);
    }
  }

  /** Continues with shrinking the keys. Deleted ones would count as dead keys, and start collections. Returns true when that is done. */
  cleanUp(): boolean {
    for (const { stream, requests, connection } of this.#lines) {
      const request = connection.hasWork ? undefined : requests.last.pop();
      if (request !== undefined) stream.onBytes(request, true);
    }
    return this.#lines.every(({ requests, connection }) => requests.last.length === 0 && !connection.hasWork);
  }
}
