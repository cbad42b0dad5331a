/**
 * XREAD and XREADGROUP. A blocked call runs again at each change of its streams. Such a run changes nothing unless it
 * delivers entries, or waiting consumers would wake each other without end.
 */
import { clientBytes, databaseKey, type Key } from "../../../base/key.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import type { ConsumerGroup } from "../../../values/structures/stream-group.ts";
import { ID_BYTES, idAt, idBytes, idText, MAX_ID, type StreamId } from "../../../values/structures/stream-id.ts";
import { blockingCall, call, type DataHandler, type DataPlan } from "../../plans/data-plan.ts";
import { type ReplyData, writeData } from "../../plans/reply-data.ts";
import { textOfRefusal, refuse, integerOf, readOptions, refuseSyntax, command } from "../../plans/words.ts";
import type { ReplyWriter } from "../../resp/reply-writer.ts";
import { checkPending, ReplySize } from "./limits.ts";
import { entryReply, NULL_ARRAY, StreamKey } from "./stream-call.ts";
import { amountOf, groupOf, idOf } from "./words.ts";

type Name = "xread" | "xreadgroup";

interface Member {
  readonly group: string;
  readonly consumer: string;
}

interface Request {
  keys: readonly Key[];
  ids: readonly string[];
  count: number;
  /** Null: the call does not block. */
  timeoutMs: number | null;
  member: Member | null;
  needsAck: boolean;
}

/** The streams to reply with. If there are none, the next run gets `note`. */
interface Found {
  readonly streams: (readonly [key: Key, entries: readonly ReplyData[]])[];
  note: string;
}

export function reading(name: Name): DataHandler {
  return command((words) => planOf(requestOf(name, words.texts(1), words.database)));
}

function requestOf(name: Name, words: readonly string[], database: number): Request {
  const request: Request = { keys: [], ids: [], count: Infinity, timeoutMs: null, member: null, needsAck: true };
  const onlyInGroup = (option: string): void => {
    if (name === "xread") refuse(`ERR The ${option} option is only supported by XREADGROUP. You called XREAD instead.`);
  };
  const end = readOptions(words, 0, {
    block: (word) => (request.timeoutMs = timeoutOf(word)),
    count: (word) => (request.count = amountOf(word) || Infinity),
    group: (group, consumer) => {
      onlyInGroup("GROUP");
      request.member = { group, consumer };
    },
    noack: () => {
      onlyInGroup("NOACK");
      request.needsAck = false;
    },
  });
  const listed = words.slice(end + 1);
  if (words[end]?.toLowerCase() !== "streams" || listed.length === 0) refuseSyntax();
  if (listed.length % 2 !== 0) {
    const newest = name === "xread" ? "$" : ">";
    refuse(`ERR Unbalanced '${name}' list of streams: for each stream key an ID or '${newest}' must be specified.`);
  }
  if (name === "xreadgroup" && request.member === null) refuse("ERR Missing GROUP option for XREADGROUP");
  request.keys = listed.slice(0, listed.length / 2).map((key) => databaseKey(database, key));
  request.ids = listed.slice(listed.length / 2);
  return request;
}

/** The deadline has to fit into 63 bits. 2^41 ms stands for the present time. */
const MAX_TIMEOUT_MS = 2n ** 63n - 2n ** 41n;

function timeoutOf(word: string): number {
  const ms = integerOf(word, "ERR timeout is not an integer or out of range");
  if (ms < 0n) refuse("ERR timeout is negative");
  return ms > MAX_TIMEOUT_MS ? refuse("ERR timeout is out of range") : Number(ms);
}

function planOf(request: Request): DataPlan {
  const { keys, timeoutMs, member } = request;
  const run = (keyspace: Keyspace, out: ReplyWriter, note: string | null): string | undefined => {
    try {
      const found = member === null ? readAlone(keyspace, request, note) : readInGroup(keyspace, request, member, note);
      if (found.streams.length === 0) return found.note;
      writeStreams(out, found);
    } catch (thrown) {
      out.error(textOfRefusal(thrown));
    }
    return undefined;
  };
  if (timeoutMs !== null) return blockingCall(keys, { timeoutMs, onTimeout: NULL_ARRAY }, run);
  return call(keys, (keyspace, out) => {
    if (run(keyspace, out, null) !== undefined) out.nullArray();
  });
}

function writeStreams(out: ReplyWriter, { streams }: Found): void {
  if (out.resp3) out.map(streams.length);
  else out.array(streams.length);
  for (const [key, entries] of streams) {
    if (!out.resp3) out.array(2);
    out.latin1(clientBytes(key));
    writeData(out, entries, "latin1");
  }
}

const NEEDS_GROUP =
  "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.";
const NEEDS_NO_GROUP =
  "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
  "specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.";

/** The note holds the ids of the first run, so "$" keeps its meaning. */
function readAlone(keyspace: Keyspace, { keys, ids, count }: Request, note: string | null): Found {
  const found: Found = { streams: [], note: note ?? "" };
  const size = new ReplySize();
  for (const [index, key] of keys.entries()) {
    if (note !== null && keyspace.kindOf(key) !== "stream") continue;
    const stream = new StreamKey(keyspace, key).open();
    const word = ids[index];
    if (word === ">") refuse(NEEDS_GROUP);
    const given = word === "$" ? stream.lastId : idOf(word);
    if (note === null) found.note += idBytes(given);
    const after = note === null ? given : idAt(note, index * ID_BYTES);
    const entries = stream.range(after + 1n, MAX_ID, count).map(entryReply);
    size.add(entries);
    if (entries.length > 0) found.streams.push([key, entries]);
  }
  return found;
}

interface Source {
  readonly at: StreamKey;
  readonly group: ConsumerGroup;
  /** MAX_ID asks for new entries. */
  readonly after: StreamId;
}

function readInGroup(keyspace: Keyspace, request: Request, member: Member, note: string | null): Found {
  const sources = request.keys.map((key, index): Source => {
    if (note !== null && keyspace.kindOf(key) !== "stream") refuse("UNBLOCKED the stream key no longer exists");
    const at = new StreamKey(keyspace, key);
    const group = groupOf(at, member.group, " in XREADGROUP with GROUP option");
    const word = request.ids[index];
    if (word === "$") refuse(NEEDS_NO_GROUP);
    return { at, group, after: word === ">" ? MAX_ID : idOf(word) };
  });
  const found: Found = { streams: [], note: "" };
  const size = new ReplySize();
  for (const source of sources) {
    const { at, group, after } = source;
    const wantsNew = after === MAX_ID;
    const entries = (wantsNew ? deliverNew : deliverAgain)(source, member.consumer, request);
    size.add(entries);
    if (entries.length > 0 || !wantsNew) found.streams.push([at.key, entries]);
    const gained = wantsNew && request.needsAck ? entries.length : 0;
    if (entries.length > 0 || note === null) at.noteRequest(group, member.consumer, gained);
  }
  return found;
}

function deliverNew({ at, group }: Source, consumer: string, { count, needsAck }: Request): ReplyData[] {
  const stream = at.open();
  const { position } = group;
  const entries = stream.range(position.lastId + 1n, MAX_ID, count);
  if (entries.length === 0) return [];
  if (needsAck) checkPending(entries.length, group.name, consumer);
  group.position = stream.advance(position, entries);
  if (needsAck) group.setPending(entries.map(({ id }) => ({ id, consumer, deliveredMs: at.nowMs, deliveries: 1n })));
  return entries.map(entryReply);
}

function deliverAgain({ at, group, after }: Source, consumer: string, { count }: Request): ReplyData[] {
  const pending = group.pending(after + 1n, MAX_ID, count, consumer);
  checkPending(pending.length, group.name, consumer);
  const fields = at.open().fieldsOf(pending.map(({ id }) => id));
  const existing = pending.filter((_, index) => fields[index] !== null);
  group.setPending(existing.map((one) => ({ ...one, deliveredMs: at.nowMs, deliveries: one.deliveries + 1n })));
  return pending.map(({ id }, index) => [idText(id), fields[index] ?? NULL_ARRAY]);
}
