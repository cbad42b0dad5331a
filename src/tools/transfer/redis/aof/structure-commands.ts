/**
 * Replays commands on structures and HyperLogLogs through the handlers of the server. What newer releases of Redis have
 * added is translated first. If that is not possible, the key is left out.
 */
import { clientBytes, type Key } from "../../../../base/key.ts";
import { CommandRunner, dataCommandTable } from "../../../../redis/calls/command-runner.ts";
import { limitsFrom } from "../../../../redis/limits.ts";
import { StoredArguments } from "../../../../redis/resp/stored-arguments.ts";
import type { ShownKind, StructureKind } from "../../../../values/content.ts";
import { LimitError, WrongKind } from "../../../../values/errors.ts";
import type { Keyspace } from "../../../../values/keyspace.ts";
import type { Tree } from "../../../../values/structures/tree.ts";
import { PRODUCERS_LOST } from "../../../../redis/rdb/stream.ts";
import { BadCommand, type LoggedCommand } from "./command-reader.ts";
import { allowsExpiry, TIMES, timeOf } from "./expiry.ts";
import { type Entry, type ReplayedKeys, valueOf } from "./keyspace.ts";
import { SourceStructure } from "../../../../redis/rdb/source-structure.ts";

/** SPOP is missing: it chooses at random, so servers log SREM in its place. */
const OF_ONE_KEY = new Set(
  `hset hmset hsetnx hincrby hincrbyfloat hdel hsetex hpersist hpexpireat lpush rpush lpushx rpushx linsert lpop rpop lrem
  lset ltrim sadd srem zadd zincrby zpopmax zpopmin zrem zremrangebylex zremrangebyrank zremrangebyscore geoadd pfadd xadd
  xack xclaim xdel xsetid xtrim xackdel xdelex xnack xcfgset xidmprecord hgetdel`.split(/\s+/),
);
const OF_FURTHER_KEYS = new Set(
  `lmove rpoplpush lmpop sort smove sdiffstore sinterstore sunionstore zmpop zdiffstore zinterstore zunionstore zrangestore
  geosearchstore georadius georadiusbymember pfcount pfmerge xgroup`.split(/\s+/),
);
/** The number of words in each option of XADD and XTRIM. */
const STREAM_OPTIONS = new Map(
  Object.entries({
    nomkstream: 1,
    keepref: 1,
    delref: 1,
    acked: 1,
    maxlen: 2,
    minid: 2,
    limit: 2,
    idmpauto: 2,
    idmp: 3,
  }),
);
export const NEWER_STREAM = "stream that commands of Redis 8 have changed; import the file of a SAVE";

const REDIS_VALUE_BYTES = 512 << 20;
const LIMITS = limitsFrom({
  storage: { maxValueBytes: REDIS_VALUE_BYTES },
  limits: { maxClients: 1, maxPending: 1, maxOutputBytes: REDIS_VALUE_BYTES },
});
const RUNNER = new CommandRunner(() => LIMITS);

export function isStructureCommand(name: string): boolean {
  return OF_ONE_KEY.has(name) || OF_FURTHER_KEYS.has(name);
}

export function usesOnlyFirstKey(name: string): boolean {
  return OF_ONE_KEY.has(name);
}

/** Returns null if the command was applied, and otherwise why its key is left out. Throws BadCommand. */
export function replayOnStructure(space: ReplayedKeys, command: LoggedCommand): string | null {
  const { name } = command;
  const key = command.key(name === "xgroup" ? 2 : 1);
  const before = space.keys().get(key);
  if (before?.kind === "opaque" && (OF_ONE_KEY.has(name) || name === "xgroup")) return before.why;
  const words = translated(command);
  if (words === null) {
    space.keys().set(key, { kind: "opaque", why: NEWER_STREAM, expiryMs: before?.expiryMs ?? 0 });
    return NEWER_STREAM;
  }
  if (words.length > 0) run(space, words);
  const after = space.keys().get(key);
  if (after?.kind !== "structure") return null;
  if (name.startsWith("h")) noteFieldExpiries(after.structure, command, space.nowMs);
  if (name === "xidmprecord" || (name === "xadd" && namesProducer(command))) {
    after.structure.losses.add(PRODUCERS_LOST);
  }
  return null;
}

/** The command in the words of Redis 7.2. Empty: it changes no element. Null: there are no such words. */
function translated(command: LoggedCommand): readonly Buffer[] | null {
  const { name, words } = command;
  if (["hpersist", "hpexpireat", "xcfgset", "xidmprecord"].includes(name)) return [];
  if (["xackdel", "xdelex", "xnack"].includes(name)) return null;
  if (name === "hgetdel") return [Buffer.from("hdel"), command.bytes(1), ...fieldsOf(command, 1).words];
  if (name === "hsetex") return [Buffer.from("hset"), command.bytes(1), ...fieldsOf(command, 2).words];
  if (name !== "xadd" && name !== "xtrim") return words;
  const { options, end } = streamOptionsOf(command);
  if (options.has("delref") || options.has("acked")) return null;
  // A server logs an approximate threshold as the exact one that it has reached. LIMIT stays, and has no effect then.
  const isApproximate = String((options.get("maxlen") ?? options.get("minid"))?.[1]) === "~";
  const kept = ["nomkstream", "maxlen", "minid", ...(isApproximate ? ["limit"] : [])];
  return [words.slice(0, 2), ...kept.map((option) => options.get(option) ?? []), words.slice(end)].flat();
}

/** The words of each option of XADD or XTRIM, and where the options end. */
function streamOptionsOf(command: LoggedCommand): { options: ReadonlyMap<string, readonly Buffer[]>; end: number } {
  const options = new Map<string, readonly Buffer[]>();
  let end = 2;
  while (end < command.words.length) {
    const [from, name] = [end, command.option(end)];
    const length = STREAM_OPTIONS.get(name);
    if (length === undefined) break;
    const hasSign = (name === "maxlen" || name === "minid") && ["=", "~"].includes(command.option(from + 1));
    end += length + (hasSign ? 1 : 0);
    options.set(name, command.words.slice(from, end));
  }
  return { options, end };
}

function namesProducer(xadd: LoggedCommand): boolean {
  const { options } = streamOptionsOf(xadd);
  return options.has("idmp") || options.has("idmpauto");
}

/** The words after FIELDS and their count, and the command without them. */
function fieldsOf(command: LoggedCommand, wordsPerField: number): { words: readonly Buffer[]; rest: LoggedCommand } {
  const at = command.words.findIndex((_, i) => i > 1 && command.option(i) === "fields");
  const count = command.index(at + 1) * wordsPerField;
  return { words: command.words.slice(at + 2, at + 2 + count), rest: command.without(at, count + 2) };
}

/** A cluster keeps no expiry times of fields. They are followed to leave out the fields that have expired. */
function noteFieldExpiries({ fieldExpiries }: SourceStructure, command: LoggedCommand, nowMs: number): void {
  const { name } = command;
  const change = (words: readonly Buffer[], step: number, next: (oldMs: number) => number): void => {
    for (let at = 0; at < words.length; at += step) {
      const field = words[at]?.toString("latin1") ?? "";
      const expiryMs = next(fieldExpiries.get(field) ?? 0);
      if (expiryMs === 0) fieldExpiries.delete(field);
      else fieldExpiries.set(field, expiryMs);
    }
  };
  if (name === "hset" || name === "hmset" || name === "hdel")
    change(command.words.slice(2), name === "hdel" ? 1 : 2, () => 0);
  else if (name === "hpersist" || name === "hgetdel") change(fieldsOf(command, 1).words, 1, () => 0);
  else if (name === "hpexpireat") {
    const { words, rest } = fieldsOf(command, 1);
    const [ms, options] = [timeOf("pxat", rest.integer(2), nowMs), rest.options(3, ["nx", "xx", "gt", "lt"])];
    change(words, 1, (oldMs) => (allowsExpiry(options, oldMs, ms) ? ms : oldMs));
  } else if (name === "hsetex") {
    const { words, rest } = fieldsOf(command, 2);
    const options = rest.options(2, ["nx", "xx", "fnx", "fxx", "keepttl"], TIMES);
    const time = [...options].find(([option]) => TIMES.includes(option));
    if (!options.has("keepttl"))
      change(words, 2, () => (time === undefined ? 0 : timeOf(time[0], rest.integer(time[1]), nowMs)));
  }
}

function run(space: ReplayedKeys, words: readonly Buffer[]): void {
  const [args, keys] = [new StoredArguments(words), new CommandKeys(space)];
  const command = dataCommandTable().resolve(args);
  if (command === null) throw new BadCommand("has an unknown subcommand");
  if (!command.takes(args.argc)) throw new BadCommand("has a wrong number of arguments");
  try {
    const reply = RUNNER.run(RUNNER.plan(command, args, { database: 0 }, { wallMs: keys.nowMs, refusal: null }), keys, {
      resp3: false,
    });
    if (typeof reply !== "string") throw new BadCommand(`fails (${reply.error})`);
  } catch (error) {
    throw error instanceof LimitError ? new BadCommand(`fails (${error.message})`) : error;
  }
  keys.endCommand();
}

function unused(): never {
  throw new BadCommand("has an unknown effect");
}

/** The selected database as one command sees it. Unlike the executor's workspace, it has no limits and no expiry. */
class CommandKeys implements Keyspace {
  readonly nowMs: number;
  readonly maxValueBytes = REDIS_VALUE_BYTES;
  readonly #space: ReplayedKeys;
  readonly #opened = new Set<Key>();
  readonly random = unused;
  readonly apply = unused;
  readonly copy = unused;
  readonly lists = unused;
  readonly parts = unused;
  readonly perform = unused;
  readonly isLong = (): boolean => false;
  readonly spend = (): void => undefined;
  readonly stampOf = unused;
  readonly isUnchanged = unused;
  readonly notify = (): void => undefined;
  readonly hold = (): void => undefined;

  constructor(space: ReplayedKeys) {
    this.nowMs = space.nowMs;
    this.#space = space;
  }

  kindOf(key: Key): ShownKind | null {
    const entry = this.#entry(key);
    if (entry?.kind === "opaque") throw new BadCommand("reads a key that is left out");
    if (entry?.kind === "structure") return entry.structure.exists ? entry.structure.kind : null;
    return entry?.kind === "string" ? "string" : null;
  }

  tree(key: Key, kind: StructureKind): Tree {
    if ((this.kindOf(key) ?? kind) !== kind) throw new WrongKind();
    const entry = this.#entry(key);
    this.#opened.add(key);
    return entry?.kind === "structure" && entry.structure.kind === kind ? entry.structure.tree : this.create(key, kind);
  }

  create(key: Key, kind: StructureKind): Tree {
    const structure = new SourceStructure(kind === "log" || kind === "paged" ? unused() : kind);
    this.#space.keys().set(clientBytes(key), { kind: "structure", structure, expiryMs: 0 });
    this.#opened.add(key);
    return structure.tree;
  }

  string(key: Key): Uint8Array | null {
    if ((this.kindOf(key) ?? "string") !== "string") throw new WrongKind();
    const entry = this.#entry(key);
    return entry?.kind === "string" ? valueOf(entry) : null;
  }

  setString(key: Key, value: Uint8Array): void {
    this.#space.set(clientBytes(key), value, this.expiryOf(key));
  }

  delete(key: Key): boolean {
    return this.#space.keys().delete(clientBytes(key));
  }

  expiryOf(key: Key): number {
    return this.#entry(key)?.expiryMs ?? 0;
  }

  setExpiry(key: Key, expiryMs: number): void {
    const entry = this.#entry(key);
    if (entry !== undefined) entry.expiryMs = expiryMs;
  }

  endCommand(): void {
    for (const key of this.#opened) if (this.kindOf(key) === null) this.delete(key);
  }

  #entry(key: Key): Entry | undefined {
    return this.#space.keys().get(clientBytes(key));
  }
}
