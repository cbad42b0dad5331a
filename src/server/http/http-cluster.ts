/**
 * The state of the cluster as JSON, for the console and for programs: all nodes, hot keys, and one key on every replica.
 * Any node answers for all. The changes that an operator can make here are those of `plogdb cluster drain` and
 * `plogdb verify`. access.ts says who may use it.
 */
import { DELIMITERS } from "../../services/keys/usage.ts";
import type { IncomingMessage, ServerResponse } from "node:http";
import { clientBytes, DATABASES, databaseKey, databaseOf } from "../../base/key.ts";
import { formatAddress } from "../../config/index.ts";
import { mapAfter, readKey } from "../../node/promises.ts";
import { SLOTS } from "../../map/index.ts";
import { MapError } from "../../node/cluster-map-service.ts";
import { members, slotsServed } from "../state/cluster-view.ts";
import type {
  ClusterReport,
  ContentsReport,
  HotKeysReport,
  UsageReport,
  PlogReport,
  ScanReport,
} from "../../services/monitoring/cluster-report.ts";
import type { ClusterQueries } from "../../services/monitoring/cluster-queries.ts";
import { leastCopies } from "../../services/monitoring/copies.ts";
import { problemsOfCluster } from "../../services/monitoring/problems.ts";
import { readableName } from "../monitoring/readable-name.ts";
import { LOAD_COMMAND, loadReport } from "../monitoring/shown-load.ts";
import type { ServerContext } from "../state/server-context.ts";
import type { User } from "../state/users.ts";
import { accessOf, checkHost, type Permit } from "./access.ts";
import { absent, badRequest, HttpError } from "./http-error.ts";
import { clientsReport, eventsReport, slowReport, usersReport } from "./http-operators.ts";
import { encodeValue } from "./json-value.ts";
import { contentsOf } from "./key-contents.ts";
import { KeyOperations, recovering } from "./key-operations.ts";
import { checkQuery, namedKeyOf, type RequestTarget } from "./request-target.ts";
import { send, sendError, sendJson } from "./responses.ts";
import { cursorOfRank, rankOfCursor } from "../../values/key-lists.ts";

const PLOG_PATH = "/v1/plog/";
const CONTENTS_PATH = "/v1/contents/";
const DRAINED_PATH = "/v1/cluster/drained/";
/** Index entries that one request of /v1/scan examines. */
const SCAN_COUNT = 1000;

interface Call {
  readonly context: ServerContext;
  readonly queries: ClusterQueries;
  readonly target: RequestTarget;
  readonly user: User;
  readonly permit: Permit;
}

interface Route {
  /** The exact path. If it ends with a slash, it matches all paths with this prefix. */
  readonly path: string;
  readonly methods: readonly string[];
  /** The command that its user must be allowed. Without one, `run` checks the key or database. */
  readonly needs?: string;
  /** See `mistakeInQuery`. Default: none. */
  readonly query?: readonly string[];
  /** Returns null if there is nothing to report. */
  readonly run: (call: Call, method: string) => Promise<object | null>;
}

const READING = ["GET", "HEAD"];

const ROUTES: readonly Route[] = [
  { path: "/v1/cluster", methods: READING, query: ["history"], run: clusterReport },
  { path: "/v1/clients", methods: READING, needs: "client|list", run: clientsReport },
  { path: "/v1/events", methods: READING, run: eventsReport },
  { path: "/v1/users", methods: READING, needs: "acl|list", run: usersReport },
  { path: "/v1/slowlog", methods: READING, needs: "slowlog|get", run: slowReport },
  {
    path: "/v1/load",
    methods: READING,
    needs: LOAD_COMMAND,
    run: (call) => loadReport(call.queries, call.user.rights),
  },
  { path: "/v1/hotkeys", methods: READING, needs: "hotkeys", run: hotKeysReport },
  { path: "/v1/usage", methods: READING, query: ["prefix=", "database="], run: usageReport },
  { path: "/v1/scan", methods: READING, query: ["match=", "database=", "cursor="], run: scanReport },
  { path: CONTENTS_PATH, methods: READING, query: ["database=", "hex=", "from=", "long"], run: contentsReport },
  { path: PLOG_PATH, methods: READING, query: ["database=", "hex=", "read"], run: plogReport },
  { path: "/v1/cluster/verification", methods: ["PUT"], needs: "replica|verify", run: verify },
  { path: DRAINED_PATH, methods: ["PUT", "DELETE"], needs: "replica|drain", run: drain },
];

/** The command that reads a whole value of each type. */
const READ_BY: Readonly<Record<string, string>> = {
  hash: "hgetall",
  list: "lrange",
  set: "smembers",
  zset: "zrange",
  stream: "xrange",
};

/** Null: the path belongs to none of these routes. */
export function clusterRoute(path: string): Route | null {
  return ROUTES.find((route) => (route.path.endsWith("/") ? path.startsWith(route.path) : path === route.path)) ?? null;
}

/** Answers every request, or closes its connection. */
export async function respondCluster(
  context: ServerContext,
  { path, methods, needs, query = [], run }: Route,
  target: RequestTarget,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  try {
    checkHost(context, target);
    const method = request.method ?? "";
    if (!methods.includes(method)) {
      const allowed = methods.join(", ");
      response.setHeader("allow", allowed);
      throw new HttpError(405, "ERR", `this path has the methods ${allowed}`);
    }
    checkQuery(target, query);
    const { user, permit, noteUse } = await accessOf(context, request);
    noteUse(path.split("/")[2] ?? "");
    if (needs !== undefined) permit(needs.split("|"));
    const queries = context.node?.queries;
    if (queries === undefined) throw recovering();
    const answer = await run({ context, queries, target, user, permit }, method);
    if (answer === null) send(request, response, 204);
    else sendJson(request, response, 200, answer);
  } catch (error) {
    sendError(request, response, error, context.counters);
  }
}

async function clusterReport({ context, queries, target, user }: Call): Promise<ClusterReport> {
  const { clusterId, nodeId } = context.config;
  const reports = await (target.query.has("history") ? queries.reportsWithHistory() : queries.reports());
  const all = members(context);
  const nodes = context.layout.nodes
    .filter(({ id }) => id === nodeId || context.layout.isMember(id))
    .map(({ id, zone, client }) => ({
      id,
      zone,
      client: formatAddress(client),
      reachable: id === nodeId || all.get(id)?.health === "online",
      drained: context.node?.map.isDrained(id) === true,
      report: reports.get(id) ?? null,
    }));
  const learners = [...reports].flatMap(([id, { mode }]) => (mode === "voter" ? [] : [id]));
  return {
    cluster: clusterId,
    node: nodeId,
    atMs: Date.now(),
    user: {
      name: readableName(user.name),
      role: user.role,
      may: ROUTES.flatMap(({ needs }) => needs ?? []).filter((name) => context.users.mayRun(user, name)),
    },
    slots: { served: slotsServed(context, all, learners), total: SLOTS },
    copies: leastCopies(context.layout, reports),
    maxKeyBytes: context.limits.maxKeyBytes,
    nodes,
    problems: problemsOfCluster(nodes, Date.now()),
  };
}

async function hotKeysReport({ queries, user }: Call): Promise<HotKeysReport> {
  const keys = (await queries.hotKeys()).filter(({ key }) => user.rights.mayRead(key));
  return {
    keys: keys.map(({ key, count, excess }) => {
      return { name: encodeValue(Buffer.from(clientBytes(key), "latin1")), database: databaseOf(key), count, excess };
    }),
  };
}

async function usageReport({ context, target, user, permit }: Call): Promise<UsageReport> {
  const database = databaseIn(target);
  permit(["scan", "0"], database);
  if (user.rights.visibleKeys(database) !== undefined)
    throw new HttpError(403, "NOPERM", "only a user who may read all keys sees their sizes");
  if (context.node === null) throw recovering();
  const prefix = databaseKey(database, Buffer.from(target.query.get("prefix") ?? "").toString("latin1"));
  const rows = await context.node.usage.ofAll({ prefix, delimiters: DELIMITERS });
  if ("code" in rows) throw new HttpError(rows.code === "ERR" ? 400 : 503, rows.code, rows.message);
  return {
    prefixes: rows.map(([name, keys, bytes]) => ({
      name: encodeValue(Buffer.from(clientBytes(name), "latin1")),
      keys,
      bytes,
    })),
  };
}

function databaseIn({ query }: RequestTarget): number {
  const digits = query.get("database") ?? "0";
  const database = /^\d{1,2}$/.test(digits) ? Number(digits) : DATABASES;
  if (database >= DATABASES) throw badRequest(`?database takes 0 to ${DATABASES - 1}`);
  return database;
}

async function scanReport({ context: { node }, target, user, permit }: Call): Promise<ScanReport> {
  permit(["scan"], databaseIn(target));
  if (node === null) throw recovering();
  const { clusterKeys } = node;
  const cursor = target.query.get("cursor") ?? "0";
  if (!/^\d{1,20}$/.test(cursor)) {
    throw badRequest("?cursor takes 0, or the cursor of the last answer");
  }
  const pattern = Buffer.from(target.query.get("match") ?? "*").toString("latin1");
  const filter = { database: databaseIn(target), pattern };
  const page = await clusterKeys.readPage(filter, rankOfCursor(BigInt(cursor)), SCAN_COUNT);
  if ("code" in page)
    throw page.code === "ERR" ? badRequest(page.message) : new HttpError(503, page.code, page.message);
  return {
    keys: page.keys
      .filter((key) => user.rights.mayRead(key))
      .map((key) => encodeValue(Buffer.from(clientBytes(key), "latin1"))),
    cursor: cursorOfRank(page.next),
  };
}

async function plogReport({ context: { limits, service }, queries, target, permit }: Call): Promise<PlogReport> {
  const key = namedKeyOf(target, limits.maxKeyBytes, PLOG_PATH, databaseIn(target));
  permit(["plog", clientBytes(key)], databaseOf(key));
  const report = await queries.plog(key);
  if (report === null) throw new HttpError(503, "NOQUORUM", "no node that holds the key answers; try again later");
  if (!target.query.has("read") || service === null) return report;
  const outcome = await readKey(service, key);
  const read =
    outcome.status === "ok" ? { exists: outcome.found, version: outcome.version } : { refusal: outcome.message };
  return { ...report, read };
}

async function contentsReport({ context, target, user, permit }: Call): Promise<ContentsReport> {
  const key = namedKeyOf(target, context.limits.maxKeyBytes, CONTENTS_PATH, databaseIn(target));
  permit(["type", clientBytes(key)], databaseOf(key));
  const from = target.query.get("from") ?? "0";
  if (!/^\d{1,14}$/.test(from)) throw badRequest("?from takes the number of rows to skip");
  const contents = await new KeyOperations(context).call({
    keys: [key],
    access: "read",
    isInspection: true,
    run: (keyspace) => contentsOf(keyspace, key, Number(from), target.query.has("long") ? "long" : "short"),
  });
  if (contents === null) throw absent();
  permit([READ_BY[contents.type] ?? "get", clientBytes(key)], databaseOf(key));
  return context.users.mayRun(user, "xinfo|groups") ? contents : { ...contents, groups: undefined };
}

async function verify({ queries }: Call): Promise<object> {
  return { started: await queries.verify() };
}

async function drain({ context, target }: Call, method: string): Promise<null> {
  const id = target.path.slice(DRAINED_PATH.length);
  if (!context.layout.nodes.some((node) => node.id === id)) {
    throw new HttpError(404, "ABSENT", "there is no such node");
  }
  if (context.node === null) throw recovering();
  const { map } = context.node;
  try {
    await mapAfter((done) => map.drain(id, method === "PUT", done));
  } catch (error) {
    if (!(error instanceof MapError)) throw error;
    if (error.isElsewhere) throw new HttpError(421, "ELSEWHERE", error.message);
    throw new HttpError(503, "FAILED", error.message, "unknown");
  }
  return null;
}
