// A small HTTP key-value server that links plogdb into its own process. Each process has one replica, or is a client without
// data, and each answers all requests. See README.md.
import { once } from "node:events";
import { createServer } from "node:http";
import { pipeline } from "node:stream/promises";
import { parseArgs } from "node:util";
import { connect, openNode, PlogError } from "plogdb";
import { censusAt } from "./census.mjs";
import { documentsAt, RESERVED } from "./documents.mjs";

const MAX_BODY_BYTES = 1 << 20;
/** The keys of clients are UTF-8, which never has this first byte. So no request can overwrite the list. */
const TRANSFERS = Buffer.from("\xfftransfers", "latin1");
const KEPT_TRANSFERS = 100;
const STATUSES = { INVALID: 400, NOT_INTEGER: 400, OVERFLOW: 400, WRONG_TYPE: 400, TOO_LARGE: 413, DISKFULL: 507 };

const { values } = parseArgs({
  options: {
    node: { type: "string" },
    nodes: { type: "string" },
    data: { type: "string" },
    http: { type: "string", default: "8001" },
    admin: { type: "string" },
    size: { type: "string", default: "1GiB" },
  },
});

/** n1=127.0.0.1:8101,n2=... as a map. */
function nodesFrom(text) {
  return Object.fromEntries(text.split(",").map((part) => part.split("=", 2)));
}

class HttpError extends Error {
  constructor(status, message, headers = {}) {
    super(message);
    Object.assign(this, { status, headers });
  }
}

async function bodyOf(request) {
  const chunks = [];
  let bytes = 0;
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length;
    if (bytes > MAX_BODY_BYTES) throw new HttpError(413, "the body is too large", { connection: "close" });
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function integerOf(name, text) {
  if (!/^-?\d{1,18}$/.test(text)) throw new HttpError(400, `${name} is a whole number`);
  return BigInt(text);
}

// ---- Conditions (RFC 9110, section 13). The version of a key is its entity tag, and 0 means that it is absent.

const isConditional = ({ headers }) => "if-match" in headers || "if-none-match" in headers;

function tagsOf(field) {
  const tags = field.split(",").map((tag) => tag.trim());
  if (field === "*" || tags.every((tag) => /^(W\/)?"[^"]*"$/.test(tag))) return tags;
  throw new HttpError(400, 'a condition is * or a list of tags, such as "1", "2"');
}

function checkConditions({ method, headers }, version) {
  const { "if-match": match, "if-none-match": noneMatch } = headers;
  const etag = `"${version}"`;
  const names = (field, ...forms) => tagsOf(field).some((tag) => version > 0 && ["*", ...forms].includes(tag));
  if (match !== undefined && !names(match, etag)) throw new HttpError(412, "the version differs");
  if (noneMatch !== undefined && names(noneMatch, etag, `W/${etag}`))
    throw new HttpError(["GET", "HEAD"].includes(method) ? 304 : 412, "the key exists", { etag });
}

/** Checks the conditions and makes the change as one step. `change` gets a node or a transaction. */
function conditionally(node, request, key, change) {
  if (!isConditional(request)) return change(node);
  return node.transaction(async (tx) => {
    checkConditions(request, await tx.version(key));
    return change(tx);
  });
}

// ---- Routes. Each returns the status, body and headers of its response.

async function get(node, request, key) {
  const found = await node.getWithVersion(key);
  if (found === null) throw new HttpError(404, "not found");
  checkConditions(request, found.version);
  return [200, found.value, { etag: `"${found.version}"`, "content-type": "application/octet-stream" }];
}

async function put(node, request, key, { ttlMs }) {
  const value = await bodyOf(request);
  const options = ttlMs === undefined ? {} : { ttlMs: Number(integerOf("ttlMs", ttlMs)) };
  let version = isConditional(request) ? null : await node.set(key, value, options);
  // Null again: another writer came between the read and the write. Its version may meet the conditions too.
  while (version === null) {
    const present = (await node.getWithVersion(key))?.version ?? 0;
    checkConditions(request, present);
    version = await node.compareAndSet(key, value, present, options);
  }
  return [204, "", { etag: `"${version}"` }];
}

async function remove(node, request, key) {
  return [(await conditionally(node, request, key, (keys) => keys.delete(key))) ? 204 : 404];
}

async function increment(node, request, key, { by = "1" }) {
  const amount = integerOf("by", by);
  return [200, `${await conditionally(node, request, key, (keys) => keys.increment(key, amount))}\n`];
}

/** Both counters and the list change together, or not at all. The function can run several times. */
async function transfer(node, _request, _key, { from, to, amount }) {
  const moved = integerOf("amount", amount);
  if (!from || !to || moved <= 0n) throw new HttpError(400, "name from, to, and an amount above 0");
  await node.transaction(async (tx) => {
    if ((await tx.increment(from, -moved)) < 0n) throw new HttpError(409, "not enough");
    await tx.increment(to, moved);
    await tx.list(TRANSFERS).push(JSON.stringify({ from, to, amount }));
    await tx.list(TRANSFERS).trim(-KEPT_TRANSFERS);
  });
  return [204];
}

async function transfers(node) {
  return json((await node.list(TRANSFERS).slice()).map((bytes) => JSON.parse(Buffer.from(bytes))));
}

async function getDocument(node, _request, id) {
  const document = await documentsAt(node).get(id);
  return document === null ? [404] : json(document);
}

async function putDocument(node, request, id) {
  const document = JSON.parse(await bodyOf(request));
  const isTags = (tags = []) =>
    Array.isArray(tags) && tags.length <= 100 && tags.every((tag) => typeof tag === "string");
  if (typeof document !== "object" || document === null || !isTags(document.tags))
    throw new HttpError(400, "a document is an object, whose tags are at most 100 texts");
  await documentsAt(node).put(id, document);
  return [204];
}

async function deleteDocument(node, _request, id) {
  await documentsAt(node).put(id, null);
  return [204];
}

async function pageOfDocuments(node, _request, _key, { tag, cursor, limit = "20" }) {
  if (!/^[1-9]\d?$/.test(limit)) throw new HttpError(400, "limit is 1 to 99");
  const documents = documentsAt(node);
  return json({ ...(await documents.page({ tag, cursor, limit: Number(limit) })), stored: await documents.count() });
}

function changes(node, request) {
  const left = new AbortController();
  request.socket.once("close", () => left.abort());
  async function* lines() {
    for await (const change of documentsAt(node).changes(left.signal)) yield `${JSON.stringify(change)}\n`;
  }
  return [200, lines, { "content-type": "application/x-ndjson" }];
}

const json = (value) => [200, `${JSON.stringify(value)}\n`, { "content-type": "application/json" }];

/** Method, path, function, and the names in the query. The key is the whole rest of the path, with its slashes. */
const ROUTES = [
  ["GET", /^\/kv\/(.+)$/, get],
  ["HEAD", /^\/kv\/(.+)$/, get],
  ["PUT", /^\/kv\/(.+)$/, put, "ttlMs"],
  ["DELETE", /^\/kv\/(.+)$/, remove],
  ["POST", /^\/kv\/(.+)\/increment$/, increment, "by"],
  ["POST", /^\/transfers$/, transfer, "from", "to", "amount"],
  ["GET", /^\/transfers$/, transfers],
  ["GET", /^\/docs\/(.+)$/, getDocument],
  ["PUT", /^\/docs\/(.+)$/, putDocument],
  ["DELETE", /^\/docs\/(.+)$/, deleteDocument],
  ["GET", /^\/docs$/, pageOfDocuments, "tag", "cursor", "limit"],
  ["GET", /^\/changes$/, changes],
  ["GET", /^\/census$/, async (node) => json(await censusAt(node).report())],
  ["GET", /^\/stats$/, async (node) => json(node.stats?.() ?? (await node.status()))],
];

async function handle(node, request) {
  // Not `new URL`, which would make one key of "a/../b" and "b".
  const [path, search = ""] = request.url.split(/\?(.*)/);
  const routes = ROUTES.filter(([, pattern]) => pattern.test(path));
  if (routes.length === 0) throw new HttpError(404, "try /kv/KEY, /docs, /changes, /transfers, /census or /stats");
  const [, pattern, run, ...names] = routes.find(([method]) => method === request.method) ?? [];
  if (run === undefined)
    throw new HttpError(405, "wrong method", { allow: routes.map(([method]) => method).join(", ") });
  decodeURIComponent(search); // throws for bytes that are no text, which URLSearchParams would replace
  const query = new URLSearchParams(search);
  if ([...query.keys()].some((name) => !names.includes(name) || query.getAll(name).length > 1))
    throw new HttpError(400, "a parameter is unknown or repeated; write a ? in a key as %3F");
  const key = decodeURIComponent(pattern.exec(path)[1] ?? "");
  if ([key, ...query.values()].some((name) => name.startsWith(RESERVED)))
    throw new HttpError(400, "names that begin with %00 are reserved");
  return run(node, request, key, Object.fromEntries(query));
}

/** The response to an error. It tells the client whether its write was applied. */
function failure(error) {
  const text = `${error.message}\n`;
  if (error instanceof HttpError) return [error.status, text, error.headers];
  if (!(error instanceof PlogError))
    return [error instanceof URIError || error instanceof SyntaxError ? 400 : 500, text];
  const headers = { "x-plogdb-code": error.code, ...(error.outcome && { "x-plogdb-outcome": error.outcome }) };
  return [error.retryable ? 503 : (STATUSES[error.code] ?? 500), text, headers];
}

/** With `data`, this process is one of the nodes. Without, it is their client. All other code is the same for both. */
function open({ node, nodes, data, admin, size }) {
  if (!node || !nodes)
    throw new Error("usage: server.mjs --node NAME --nodes n1=HOST:PORT,... [--data DIR] --http PORT");
  const [all, common] = [nodesFrom(nodes), { cluster: "kv-example", secret: process.env.PLOGDB_SECRET }];
  if (data)
    return openNode({ ...common, node, nodes: all, data, storage: { size }, http: admin && `127.0.0.1:${admin}` });
  if (node in all) throw new Error(`${node} is one of the nodes, and needs --data`);
  return connect({ ...common, nodes: Object.values(all) });
}

async function main() {
  const { node: name, http } = values;
  const node = await open(values);
  const server = createServer(async (request, response) => {
    const [status, body, headers] = await handle(node, request).catch(failure);
    response.writeHead(status, { "content-type": "text/plain", "x-content-type-options": "nosniff", ...headers });
    if (typeof body !== "function") return response.end(body);
    response.flushHeaders();
    await pipeline(body, response).catch(() => undefined); // it has broken the connection, so the client begins anew
  });
  const stop = async (exitCode) => {
    server.close();
    await node.close(); // completes the calls under way; a second call waits for the first
    process.exit(exitCode);
  };
  // Not "once": npm passes Ctrl-C on to a process that already got it from the terminal.
  process.on("SIGTERM", () => stop(0));
  process.on("SIGINT", () => stop(0));
  void node.failed.then((error) => {
    console.error(`${name} has failed: ${error.message}`);
    void stop(1);
  });
  await once(server.listen(Number(http), "127.0.0.1"), "listening");
  console.log(`${name} waits for the other nodes`);
  node.ready.then(
    () => console.log(`${name} serves http://127.0.0.1:${server.address().port}/kv/KEY`),
    () => undefined, // the node is being stopped
  );
  await censusAt(node)
    .run(name)
    .catch((error) => {
      if (error.code !== "FAILED") console.error(`${name} takes no more part in the census: ${error.message}`);
    });
}

main().catch((error) => {
  console.error(error.message);
  process.exit(1);
});
