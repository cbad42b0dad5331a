/** The subcommands of XINFO. */
import type { Stream } from "../../../values/structures/stream.ts";
import type { ConsumerGroup } from "../../../values/structures/stream-group.ts";
import { idText, MAX_ID } from "../../../values/structures/stream-id.ts";
import type { ReplyData } from "../../plans/reply-data.ts";
import { integerOf } from "../../plans/words.ts";
import { entryReply, type StreamCommand } from "./stream-call.ts";
import { refuseGroup, refuseSubcommand } from "./words.ts";

const DEFAULT_COUNT = 10;

export const describeConsumers: StreamCommand = (at, [groupName = ""]) => {
  const group = at.openExisting().group(groupName) ?? refuseGroup(at, groupName);
  return group.workloads().map(({ name, pendingCount, seenMs, activeMs }) => ({
    name,
    pending: pendingCount,
    idle: at.msSince(seenMs),
    inactive: activeMs === null ? -1 : at.msSince(activeMs),
  }));
};

export const describeGroups: StreamCommand = (at) => {
  const stream = at.openExisting();
  return stream.groups().map((group) => ({
    name: group.name,
    consumers: group.consumers().length,
    pending: group.countPending(),
    ...progressOf(stream, group),
  }));
};

export const describeStream: StreamCommand = (at, words, subcommand) => {
  const stream = at.openExisting();
  const { length } = stream;
  const common = {
    length,
    // There is no radix tree, but clients expect these fields.
    "radix-tree-keys": 0,
    "radix-tree-nodes": 0,
    "last-generated-id": idText(stream.lastId),
    "max-deleted-entry-id": idText(stream.maxDeletedId),
    "entries-added": stream.entriesAdded,
    "recorded-first-entry-id": idText(stream.firstId),
  };
  if (words.length === 0) {
    const entryAt = (rank: number): ReplyData => stream.slice(rank, rank + 1).map(entryReply)[0] ?? null;
    return { ...common, groups: stream.groups().length, "first-entry": entryAt(0), "last-entry": entryAt(length - 1) };
  }
  const count = countOfFull(words) ?? refuseSubcommand("XINFO", subcommand);
  const groups = stream.groups().map((group) => fullGroup(stream, group, count));
  return { ...common, entries: stream.slice(0, count).map(entryReply), groups };
};

/** FULL [COUNT count]. Null: the words are something else. */
function countOfFull(words: readonly string[]): number | null {
  if (words[0]?.toLowerCase() !== "full") return null;
  if (words.length === 1) return DEFAULT_COUNT;
  if (words.length !== 3 || words[1]?.toLowerCase() !== "count") return null;
  const count = Number(integerOf(words[2]));
  return count < 0 ? DEFAULT_COUNT : count || Infinity;
}

function progressOf(stream: Stream, { position }: ConsumerGroup): Record<string, ReplyData> {
  return {
    "last-delivered-id": idText(position.lastId),
    "entries-read": position.entriesRead,
    lag: stream.lagOf(position),
  };
}

function fullGroup(stream: Stream, group: ConsumerGroup, count: number): ReplyData {
  return {
    name: group.name,
    ...progressOf(stream, group),
    "pel-count": group.countPending(),
    pending: group
      .pending(0n, MAX_ID, count)
      .map((one) => [idText(one.id), one.consumer, one.deliveredMs, one.deliveries]),
    consumers: group.workloads().map(({ name, seenMs, activeMs, pendingCount }) => ({
      name,
      "seen-time": seenMs,
      "active-time": activeMs ?? -1,
      "pel-count": pendingCount,
      pending: group.pending(0n, MAX_ID, count, name).map((one) => [idText(one.id), one.deliveredMs, one.deliveries]),
    })),
  };
}
