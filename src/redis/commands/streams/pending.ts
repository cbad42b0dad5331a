/** Commands on the pending entries of a consumer group: XACK, XPENDING, XCLAIM and XAUTOCLAIM. */
import type { ConsumerGroup, PendingEntry } from "../../../values/structures/stream-group.ts";
import { idText, MAX_ID, parseId, type StreamId } from "../../../values/structures/stream-id.ts";
import { cString } from "../../plans/arguments.ts";
import type { ReplyData } from "../../plans/reply-data.ts";
import { refuse, integerOf, readAllOptions, readOptions, refuseSyntax } from "../../plans/words.ts";
import { checkPending } from "./limits.ts";
import { entryReply, NULL_ARRAY, type StreamCommand, type StreamKey } from "./stream-call.ts";
import { amountOf, firstOf, groupOf, idOf, lastOf } from "./words.ts";

export const xack: StreamCommand = (at, [name = "", ...ids]) => {
  const group = at.open().group(name);
  checkPending(ids.length, name);
  return group === null ? 0 : group.acknowledge(ids.map((word) => idOf(word)));
};

export const xpending: StreamCommand = (at, [name = "", ...words]) => {
  if (words.length === 0) return summaryOf(groupOf(at, name));
  if (words.length < 3 || words.length > 6) refuseSyntax();
  const hasIdle = words[0]?.toLowerCase() === "idle";
  const minIdleMs = hasIdle ? amountOf(words[1]) : 0;
  const [low, high, countWord, consumer] = words.slice(hasIdle ? 2 : 0);
  const count = amountOf(countWord ?? refuseSyntax());
  const [first, last] = [firstOf(low), lastOf(high)];
  const group = groupOf(at, name);
  // Each miss of pages repeats the run, so the search widens quickly.
  for (let width = count; ; width *= 8) {
    const examined = group.pending(first, last, width, consumer);
    const idle = examined.filter(({ deliveredMs }) => at.msSince(deliveredMs) >= minIdleMs).slice(0, count);
    if (idle.length < count && examined.length === width) continue;
    return idle.map((one) => [idText(one.id), one.consumer, at.msSince(one.deliveredMs), one.deliveries]);
  }
};

function summaryOf(group: ConsumerGroup): ReplyData {
  const total = group.countPending();
  if (total === 0) return [0, null, null, NULL_ARRAY];
  const busy = group.workloads().filter(({ pendingCount }) => pendingCount > 0);
  return [
    total,
    ...group.pendingBounds().map(idText),
    busy.map(({ name, pendingCount }) => [name, String(pendingCount)]),
  ];
}

/** Collects the pending entries that one command gives to a consumer, or drops because their entries are gone. */
class Takeover {
  deliveredMs: number;
  /** Replaces the number of deliveries, unless it is negative. */
  deliveries = -1n;
  showsOnlyIds = false;
  readonly replies: ReplyData[] = [];
  readonly dropped: StreamId[] = [];
  readonly #taken = new Map<string, PendingEntry>();
  readonly #at: StreamKey;
  readonly #consumer: string;
  readonly #minIdleMs: number;

  constructor(at: StreamKey, consumer: string, minIdleMs: number) {
    this.deliveredMs = at.nowMs;
    this.#at = at;
    this.#consumer = consumer;
    this.#minIdleMs = minIdleMs;
  }

  consider(stored: PendingEntry, fields: readonly string[] | null): void {
    const { id } = stored;
    const text = idText(id);
    const pending = this.#taken.get(text) ?? stored;
    if (fields === null) this.dropped.push(id);
    else if (this.#at.msSince(pending.deliveredMs) >= this.#minIdleMs) {
      const deliveries = this.deliveries < 0n ? pending.deliveries + (this.showsOnlyIds ? 0n : 1n) : this.deliveries;
      this.#taken.set(text, { id, consumer: this.#consumer, deliveredMs: this.deliveredMs, deliveries });
      this.replies.push(this.showsOnlyIds ? text : entryReply({ id, fields }));
    }
  }

  store(group: ConsumerGroup): void {
    checkPending(this.#taken.size + this.dropped.length, group.name, this.#consumer);
    this.#at.noteRequest(group, this.#consumer, this.#taken.size);
    group.acknowledge(this.dropped);
    group.setPending([...this.#taken.values()]);
  }
}

export const xclaim: StreamCommand = (at, [name = "", consumer = "", minIdle, ...words]) => {
  const invalid = (what: string): string => `ERR Invalid ${what} argument for XCLAIM`;
  const group = groupOf(at, name);
  const takeover = new Takeover(at, consumer, amountOf(minIdle, invalid("min-idle-time")));
  const firstOption = words.findIndex((word) => parseId(word) === null);
  const ids = (firstOption < 0 ? words : words.slice(0, firstOption)).map((word) => idOf(word));
  let [isForced, lastId, timeMs] = [false, 0n, at.nowMs];
  const end = readOptions(words, ids.length, {
    force: () => (isForced = true),
    justid: () => (takeover.showsOnlyIds = true),
    idle: (word) => (timeMs = at.nowMs - Number(integerOf(word, invalid("IDLE option")))),
    time: (word) => (timeMs = Number(integerOf(word, invalid("TIME option")))),
    retrycount: (word) => (takeover.deliveries = integerOf(word, invalid("RETRYCOUNT option"))),
    lastid: (word) => (lastId = idOf(word)),
  });
  if (end < words.length) refuse(`ERR Unrecognized XCLAIM option '${cString(words[end] ?? "")}'`);
  if (timeMs >= 0 && timeMs < at.nowMs) takeover.deliveredMs = timeMs;

  checkPending(ids.length, name);
  if (lastId > group.position.lastId) group.position = { ...group.position, lastId };
  const fields = at.open().fieldsOf(ids);
  const stored = new Map(group.findPending(ids).map((pending) => [idText(pending.id), pending]));
  for (const [index, id] of ids.entries()) {
    const pending =
      stored.get(idText(id)) ?? (isForced ? { id, consumer, deliveredMs: -Infinity, deliveries: 1n } : null);
    if (pending !== null) takeover.consider(pending, fields[index] ?? null);
  }
  takeover.store(group);
  return takeover.replies;
};

/** XAUTOCLAIM examines at most this many pending entries for each one that it may claim. */
const EXAMINED_PER_CLAIM = 10;
const BAD_COUNT = "ERR COUNT must be > 0";

export const xautoclaim: StreamCommand = (at, [name = "", consumer = "", minIdle, start, ...words]) => {
  const takeover = new Takeover(at, consumer, amountOf(minIdle, "ERR Invalid min-idle-time argument for XAUTOCLAIM"));
  const first = firstOf(start);
  let count = 100;
  readAllOptions(words, 0, {
    justid: () => (takeover.showsOnlyIds = true),
    count: (word) => {
      const given = integerOf(word, BAD_COUNT);
      count = given < 1n || given >= 2n ** 59n ? refuse(BAD_COUNT) : Number(given);
    },
  });
  const group = groupOf(at, name);
  const mostExamined = count * EXAMINED_PER_CLAIM;
  const candidates = group.pending(first, MAX_ID, mostExamined + 1);
  const end = Math.min(mostExamined, candidates.length);
  const isFull = (): boolean => takeover.replies.length + takeover.dropped.length === count;
  let examined = 0;
  while (examined < end && !isFull()) {
    const some = candidates.slice(examined, Math.min(end, examined + count));
    const fields = at.open().fieldsOf(some.map(({ id }) => id));
    for (const [index, pending] of some.entries()) {
      if (isFull()) break;
      takeover.consider(pending, fields[index] ?? null);
      examined++;
    }
  }
  takeover.store(group);
  return [idText(candidates[examined]?.id ?? 0n), takeover.replies, takeover.dropped.map(idText)];
};
