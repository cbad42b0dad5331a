/** The commands on streams, as in Redis 7.2. */
import { ANY_TIME, entries, flags, help, keysBehind, oneKey, VARYING } from "../../plans/command-entry.ts";
import { xadd, xdel, xlen, xrange, xsetid, xtrim } from "./entries.ts";
import { create, createConsumer, deleteConsumer, destroy, setid } from "./groups.ts";
import { describeConsumers, describeGroups, describeStream } from "./info.ts";
import { xack, xautoclaim, xclaim, xpending } from "./pending.ts";
import { reading } from "./read.ts";
import { onStream } from "./stream-call.ts";

const READ = oneKey("RO access");
const UPDATED = oneKey("RW update");
const REDUCED = oneKey("RW delete");
const second = (access: string) => oneKey(access, 2);
const listedFrom = (first: number) => keysBehind("streams", first, "half", "RO access");

const XGROUP = [
  ...entries("stream", flags("write", "denyoom"), [
    ["xgroup|create", -5, "5.0.0", "Adds a consumer group.", onStream(create, 2), second("RW insert")],
    ["xgroup|createconsumer", 5, "6.2.0", "Adds a consumer.", onStream(createConsumer, 2), second("RW insert")],
  ]),
  ...entries("stream", flags("write"), [
    ["xgroup|delconsumer", 5, "5.0.0", "Removes a consumer.", onStream(deleteConsumer, 2), second("RW delete")],
    ["xgroup|destroy", 4, "5.0.0", "Removes a consumer group.", onStream(destroy, 2), second("RW delete")],
    ["xgroup|setid", -5, "5.0.0", "Sets where a group continues.", onStream(setid, 2), second("RW update")],
  ]),
  ...entries("stream", ANY_TIME, [help("xgroup", "5.0.0")]),
];

const SHOWN = second("RO access");

const XINFO = [
  ...entries("stream", flags("readonly"), [
    ["xinfo|consumers", 4, "5.0.0", "Describes consumers.", onStream(describeConsumers, 2), { ...SHOWN, ...VARYING }],
    ["xinfo|groups", 3, "5.0.0", "Describes the consumer groups.", onStream(describeGroups, 2), SHOWN],
    ["xinfo|stream", -3, "5.0.0", "Describes the stream.", onStream(describeStream, 2), SHOWN],
  ]),
  ...entries("stream", ANY_TIME, [help("xinfo", "5.0.0")]),
];

export const STREAM_COMMANDS = [
  ...entries("stream", flags("write", "denyoom", "fast"), [
    ["xadd", -5, "5.0.0", "Appends an entry.", onStream(xadd), { ...UPDATED, ...VARYING }],
    ["xsetid", -3, "5.0.0", "Sets the last id and the counters of the stream.", onStream(xsetid), UPDATED],
  ]),
  ...entries("stream", flags("write", "fast"), [
    ["xack", -4, "5.0.0", "Acknowledges pending entries.", onStream(xack), UPDATED],
    ["xautoclaim", -6, "6.2.0", "Takes over idle pending entries.", onStream(xautoclaim), { ...REDUCED, ...VARYING }],
    ["xclaim", -6, "5.0.0", "Takes over the given pending entries.", onStream(xclaim), { ...UPDATED, ...VARYING }],
    ["xdel", -3, "5.0.0", "Deletes entries.", onStream(xdel), REDUCED],
  ]),
  ...entries("stream", flags("write"), [
    ["xtrim", -4, "5.0.0", "Removes the oldest entries.", onStream(xtrim), { ...REDUCED, ...VARYING }],
  ]),
  ...entries("stream", flags("readonly", "fast"), [
    ["xlen", 2, "5.0.0", "Counts the entries.", onStream(xlen), oneKey("RO")],
  ]),
  ...entries("stream", flags("readonly"), [
    ["xpending", -3, "5.0.0", "Lists the pending entries of a group.", onStream(xpending), { ...READ, ...VARYING }],
    ["xrange", -4, "5.0.0", "Returns entries, oldest first.", onStream(xrange("rising")), READ],
    ["xrevrange", -4, "5.0.0", "Returns entries, newest first.", onStream(xrange("falling")), READ],
  ]),
  ...entries("stream", flags("readonly", "blocking", "movablekeys"), [
    ["xread", -4, "5.0.0", "Returns or awaits the entries after given ids.", reading("xread"), listedFrom(1)],
  ]),
  ...entries("stream", flags("write", "blocking", "movablekeys"), [
    ["xreadgroup", -7, "5.0.0", "Delivers entries to a consumer of a group.", reading("xreadgroup"), listedFrom(4)],
  ]),
  ...entries("stream", flags(), [
    ["xgroup", -2, "5.0.0", "Commands that change consumer groups.", null, { subcommands: XGROUP }],
    ["xinfo", -2, "5.0.0", "Commands that describe a stream.", null, { subcommands: XINFO }],
  ]),
];
