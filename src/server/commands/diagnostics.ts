/**
 * For operators: SLOWLOG, LATENCY, HOTKEYS and MONITOR. What they keep and what they send is bounded, so none of them
 * slows clients noticeably.
 */
import { clientBytes } from "../../base/key.ts";
import { error } from "../../redis/plans/data-plan.ts";
import { LATENCY_KINDS } from "../state/latency-events.ts";
import { type SlowEntry, visibleWords } from "../state/slow-log.ts";
import { cString, digitsAt, NOT_INTEGER, SYNTAX_ERROR, wordsFrom } from "../../redis/plans/arguments.ts";
import {
  ADMIN,
  ANY_TIME,
  FILTERED,
  ORDERED,
  flags,
  type Flags,
  help,
  ON_ALL_NODES,
  tips,
  VARYING,
} from "../../redis/plans/command-entry.ts";
import { change, type Handler, reply, keylessEntries } from "../calls/plan.ts";
import { type ReplyData, writeData } from "../../redis/plans/reply-data.ts";

const USUAL_ENTRIES = 10;
const USUAL_HOT_KEYS = 16;

const getSlowLog: Handler = (args, { user }) => {
  if (args.argc > 3) {
    const shown = cString(args.latin1(1)).slice(0, 128);
    return error(`ERR unknown subcommand or wrong number of arguments for '${shown}'. Try SLOWLOG HELP.`);
  }
  const wanted = args.argc > 2 ? Number(digitsAt(args, 2) ?? -2) : USUAL_ENTRIES;
  if (wanted < -1) return error("ERR count should be greater than or equal to -1");
  return reply((out, { slowLog }) => {
    const shown = wanted === -1 ? slowLog.entries : slowLog.entries.slice(0, wanted);
    const entry = (one: SlowEntry): ReplyData => {
      const { id, atSeconds, durationUs, address, clientName } = one;
      const words = visibleWords(one, user);
      return [id, atSeconds, durationUs, words.map((word) => Buffer.from(word, "latin1")), address, clientName];
    };
    writeData(out, shown.map(entry));
  });
};

const slowLogLength = reply((out, { slowLog }) => out.integer(slowLog.entries.length));

const resetSlowLog = change((out, _client, { slowLog }) => {
  slowLog.trim(0);
  out.simple("OK");
});

const latest = reply((out, { latencyEvents }) => {
  const listed = latencyEvents.all.map(([kind, { moments, maxMs }]) => {
    const last = moments.at(-1);
    return [kind, last?.atSeconds ?? 0, last?.durationMs ?? 0, maxMs];
  });
  writeData(out, listed);
});

const latencyHistory: Handler = (args) =>
  reply((out, { latencyEvents }) => {
    const moments = latencyEvents.all.find(([kind]) => args.is(2, kind))?.[1].moments ?? [];
    writeData(
      out,
      moments.map(({ atSeconds, durationMs }) => [atSeconds, durationMs]),
    );
  });

const resetLatency: Handler = (args) =>
  change((out, _client, { latencyEvents }) => {
    const named = wordsFrom(args, 2).map((word) => word.toLowerCase());
    const kinds = LATENCY_KINDS.filter((kind) => named.length === 0 || named.includes(kind));
    out.integer(kinds.filter((kind) => latencyEvents.forget(kind)).length);
  });

/** HOTKEYS [COUNT n]: name, approximate number of recent operations, and by how much that may be too high. */
const hotkeys: Handler = (args, { user }) => {
  const hasCount = args.argc === 3 && args.is(1, "count");
  if (args.argc > 1 && !hasCount) return SYNTAX_ERROR;
  const most = hasCount ? Number(digitsAt(args, 2) ?? 0) : USUAL_HOT_KEYS;
  if (most < 1) return NOT_INTEGER;
  return reply((out, context) => {
    const top = context.vitals.hotKeys.top(most).filter(({ key }) => user?.rights.mayRead(key));
    const listed = top.map(({ key, count, excess }) => [Buffer.from(clientBytes(key), "latin1"), count, excess]);
    writeData(out, listed);
  });
};

const monitor = change((out, client, { monitors }) => {
  monitors.add(client);
  out.simple("OK");
});

const ADMIN_ANYWHERE: Flags = ["admin", "loading", "stale"];

const OF_EVERY_NODE = tips("nondeterministic_output", "request_policy:all_nodes", "response_policy:special");
const HOT = { ...VARYING, ...FILTERED };
const SLOWLOG_OF_NODES = { ...tips("request_policy:all_nodes", "nondeterministic_output"), ...FILTERED };
const SUM_OF_NODES = tips("request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output");

const SLOWLOG = [
  ...keylessEntries("server", ADMIN_ANYWHERE, [
    ["slowlog|get", -2, "2.2.12", "Returns the latest slow commands.", getSlowLog, SLOWLOG_OF_NODES],
    ["slowlog|len", 2, "2.2.12", "Returns the length of the slow log.", () => slowLogLength, SUM_OF_NODES],
    ["slowlog|reset", 2, "2.2.12", "Clears the slow log.", () => resetSlowLog, ON_ALL_NODES],
  ]),
  ...keylessEntries("server", ANY_TIME, [help("slowlog", "6.2.0")]),
];

const LATENCY = [
  ...keylessEntries("server", ADMIN, [
    ["latency|history", 3, "2.8.13", "Returns the latency events of one kind.", latencyHistory, OF_EVERY_NODE],
    ["latency|latest", 2, "2.8.13", "Returns the latest latency event of every kind.", () => latest, OF_EVERY_NODE],
    ["latency|reset", -2, "2.8.13", "Clears latency events.", resetLatency, ON_ALL_NODES],
  ]),
  ...keylessEntries("server", ANY_TIME, [help("latency", "2.8.13")]),
];

export const DIAGNOSTIC_COMMANDS = [
  ...keylessEntries("server", flags(), [
    ["latency", -2, "2.8.13", "Commands about latency events.", null, { subcommands: LATENCY }],
    ["slowlog", -2, "2.2.12", "Commands about slow commands.", null, { subcommands: SLOWLOG }],
  ]),
  ...keylessEntries("server", ADMIN, [
    ["hotkeys", -1, "0.1.0", "Returns the most used keys of this node, with approximate counts.", hotkeys, HOT],
  ]),
  ...keylessEntries("server", flags(...ADMIN, "no_multi"), [
    ["monitor", 1, "1.0.0", "Streams the received commands.", () => monitor, { ...FILTERED, ...ORDERED }],
  ]),
];
