/** CLIENT: name and reply mode of this connection; describing and closing any connection. */
import { type ErrorPlan, error } from "../../redis/plans/data-plan.ts";
import { type AnyClient, type AnyClientFacts, speaksRedis } from "../state/client.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import { BAD_NAME, cString, digitsAt, isPlain, NOT_INTEGER, SYNTAX_ERROR } from "../../redis/plans/arguments.ts";
import { ADMIN, ANY_TIME, flags, help, VARYING } from "../../redis/plans/command-entry.ts";
import {
  awaiting,
  change,
  type Handler,
  OK,
  reply,
  type ServerFacts,
  type ServerState,
  keylessEntries,
} from "../calls/plan.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import { describeClient } from "../state/client-lines.ts";
import { type KillFilter, matchesAll } from "../state/cluster-clients.ts";
import { PAUSE_ENTRIES } from "./client-pause.ts";
import { TRACKING_ENTRIES } from "./client-tracking.ts";

/** Reads the name only for the reply, because an earlier command of the same transaction can change it. */
const getName: Handler = (_args, client) =>
  reply((out) => {
    const { name } = client;
    if (name === "") out.null();
    else out.bulk(Buffer.from(name, "latin1"));
  });

const getId: Handler = (_args, { id }) => reply((out) => out.integer(id));

const setName: Handler = (args) => {
  const name = args.latin1(2);
  if (!isPlain(name)) return BAD_NAME;
  return change((out, client) => {
    client.name = name;
    out.simple("OK");
  });
};

const setInfo: Handler = (args) => {
  const value = args.latin1(3);
  const isName = args.is(2, "lib-name");
  if (!isName && !args.is(2, "lib-ver")) return error(`ERR Unrecognized option '${cString(args.latin1(2))}'`);
  if (!isPlain(value)) {
    const option = isName ? "lib-name" : "lib-ver";
    return error(`ERR ${option} cannot contain spaces, newlines or special characters.`);
  }
  return change((out, client) => {
    if (isName) client.libName = value;
    else client.libVersion = value;
    out.simple("OK");
  });
};

/** No connection is ever evicted and no access times are kept, so NO-EVICT and NO-TOUCH change nothing. */
const switchNothing: Handler = (args) => (args.is(2, "on") || args.is(2, "off") ? OK : SYNTAX_ERROR);

const setReply: Handler = (args) => {
  const mode = (["on", "off", "skip"] as const).find((word) => args.is(2, word));
  if (mode === undefined) return SYNTAX_ERROR;
  return change((out, client) => {
    if (mode !== "skip" || client.replyMode !== "off") client.replyMode = mode;
    if (mode === "on") out.simple("OK");
  });
};

const setOrder: Handler = (args) => {
  const order = (["connection", "key", "declared"] as const).find((word) => args.is(2, word));
  if (order === undefined) return SYNTAX_ERROR;
  return change((out, client) => {
    client.chosenOrder = order;
    out.simple("OK");
  });
};

const info: Handler = (_args, client) => reply((out) => out.verbatim(describeClient(client)));

type Filter = (one: AnyClientFacts) => boolean;

/** Client types as Redis names them. A client here is a subscriber ("pubsub") or "normal". */
const TYPES: ReadonlySet<string> = new Set(["normal", "master", "replica", "slave", "pubsub"]);

function typeFilter(name: string): KillFilter | ErrorPlan {
  const type = name.toLowerCase();
  if (!TYPES.has(type)) return error(`ERR Unknown client type '${cString(name)}'`);
  return ["type", type];
}

/** CLIENT LIST [TYPE type | ID id ...]. */
const list: Handler = (args) => {
  const filter = listFilter(args);
  if (typeof filter !== "function") return filter;
  return reply((out, { clients }) => out.verbatim([...clients].filter(filter).map(describeClient).join("")));
};

function listFilter(args: Arguments): Filter | ErrorPlan {
  if (args.argc === 2) return () => true;
  if (args.argc === 4 && args.is(2, "type")) {
    const type = typeFilter(args.latin1(3));
    return "kind" in type ? type : (one) => matchesAll(one, [type]);
  }
  if (args.argc === 3 || !args.is(2, "id")) return SYNTAX_ERROR;
  const ids = new Set<number>();
  for (let at = 3; at < args.argc; at++) {
    const digits = digitsAt(args, at);
    if (digits === null) return error("ERR Invalid client ID");
    ids.add(Number(digits));
  }
  return ({ id }) => ids.has(id);
}

/** CLIENT KILL address, or CLIENT KILL with filters, which returns the number of closed connections. */
const kill: Handler = (args, self, server) => {
  if (args.argc === 3) {
    const address = args.latin1(2);
    return change((out, client, { clients }) => {
      const found = [...clients].filter((one) => one.remoteAddress === address);
      if (found.length === 0) out.error("ERR No such client");
      else out.simple("OK");
      closeAll(found, client);
    });
  }
  const parsed = killFilters(args, server);
  if ("kind" in parsed) return parsed;
  const { filters, skipsSelf } = parsed;
  const closeHere = ({ clients }: ServerState): number => {
    const found = [...clients].filter((one) => !(skipsSelf && one.id === self.id) && matchesAll(one, filters));
    // This is the last step of changing a password, which must leave no write without its reply.
    if (filters.some(([field]) => field === "user")) for (const one of found) one.dismiss();
    else closeAll(found, self);
    return found.length;
  };
  // Users belong to the cluster. The other filters alone select at this node, as its CLIENT LIST shows them.
  const isShared = filters.some(([field]) => field === "user") && server.service !== null;
  if (!isShared) return change((out, _client, state) => out.integer(closeHere(state)));
  const atOnce = (out: ReplyWriter, state: ServerState): void => {
    void state.clusterClients.killElsewhere(filters);
    out.integer(closeHere(state));
  };
  const everywhere = async (state: ServerState): Promise<number> =>
    closeHere(state) + (await state.clusterClients.killElsewhere(filters));
  return { ...awaiting(everywhere, (out, closed) => out.integer(closed)), atOnce };
};

/** If the client that sent the command is among `found`, it gets its reply before its connection closes. */
function closeAll(found: readonly AnyClient[], self: AnyClientFacts): void {
  for (const client of found) {
    if (client === self && speaksRedis(client)) client.quit();
    else client.destroy();
  }
}

function killFilters(args: Arguments, server: ServerFacts): { filters: KillFilter[]; skipsSelf: boolean } | ErrorPlan {
  const filters: KillFilter[] = [];
  let skipsSelf = true;
  for (let at = 2; at < args.argc; at += 2) {
    if (at + 1 >= args.argc) return SYNTAX_ERROR;
    if (args.is(at, "skipme") && (args.is(at + 1, "yes") || args.is(at + 1, "no"))) {
      skipsSelf = args.is(at + 1, "yes");
      continue;
    }
    const filter = killFilter(args, at, server);
    if ("kind" in filter) return filter;
    filters.push(filter);
  }
  return { filters, skipsSelf };
}

function killFilter(args: Arguments, at: number, { users }: ServerFacts): KillFilter | ErrorPlan {
  const value = args.latin1(at + 1);
  if (args.is(at, "id"))
    return Number(digitsAt(args, at + 1) ?? 0) >= 1 ? ["id", value] : error("ERR client-id should be greater than 0");
  if (args.is(at, "addr")) return ["addr", value];
  if (args.is(at, "laddr")) return ["laddr", value];
  if (args.is(at, "type")) return typeFilter(value);
  if (!args.is(at, "user")) return SYNTAX_ERROR;
  return users.find(value) === null ? error(`ERR No such user '${cString(value)}'`) : ["user", value];
}

/** CLIENT UNBLOCK id [TIMEOUT | ERROR]. */
const unblock: Handler = (args) => {
  if (args.argc > 4) return SYNTAX_ERROR;
  const how = args.argc === 3 ? "timeout" : (["timeout", "error"] as const).find((word) => args.is(3, word));
  if (how === undefined) return error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const digits = digitsAt(args, 2);
  if (digits === null) return NOT_INTEGER;
  return change((out, _client, { clients }) => {
    const found = [...clients.redis].find(({ id, isBlocked }) => id === Number(digits) && isBlocked);
    found?.unblock(how);
    out.integer(found === undefined ? 0 : 1);
  });
};

const CLIENT = [
  ...TRACKING_ENTRIES,
  ...PAUSE_ENTRIES,
  ...keylessEntries("connection", flags("noscript", "loading", "stale"), [
    ["client|getname", 2, "2.6.9", "Returns the name of the connection.", getName],
    ["client|id", 2, "5.0.0", "Returns the number of the connection.", getId],
    ["client|info", 2, "6.2.0", "Describes the connection.", info, VARYING],
    ["client|order", 3, "0.4.0", "Keeps the order of commands on all keys, or only for each key.", setOrder],
    ["client|reply", 3, "3.2.0", "Switches replies on or off, or skips one.", setReply],
    ["client|setinfo", 4, "7.2.0", "Sets name and version of the client library.", setInfo],
    ["client|setname", 3, "2.6.9", "Names the connection.", setName],
    ["client|no-touch", 3, "7.2.0", "Accepted without effect: no access times are kept.", switchNothing],
  ]),
  ...keylessEntries("connection", ADMIN, [
    ["client|kill", -3, "2.4.0", "Closes connections.", kill],
    ["client|list", -2, "2.4.0", "Describes the open connections.", list, VARYING],
    ["client|unblock", -3, "5.0.0", "Ends the blocking command of a connection at this node.", unblock],
    ["client|no-evict", 3, "7.0.0", "Accepted without effect: no connection is ever evicted.", switchNothing],
  ]),
  ...keylessEntries("connection", ANY_TIME, [help("client", "5.0.0")]),
];

export const CLIENT_COMMANDS = keylessEntries("connection", flags(), [
  ["client", -2, "2.4.0", "Commands about client connections.", null, { subcommands: CLIENT }],
]);
