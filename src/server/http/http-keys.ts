/**
 * The key API of the HTTP port, /v1/keys/NAME, for clients without a Redis library. Reads and writes give the same
 * guarantees as on the Redis port. The version of a value is its entity tag: If-Match works like VSET, and
 * If-None-Match: * like SET NX.
 *
 * access.ts says who may use it.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { clientBytes, type Key } from "../../base/key.ts";
import { type Condition, type Expiring, NO_EXPIRY, type Operation, type Step } from "../../values/operation.ts";
import type { ServerContext } from "../state/server-context.ts";
import { accessOf, checkHost, type Access } from "./access.ts";
import { parseRange } from "./byte-range.ts";
import { absent, badRequest, HttpError, refused, valueTooLarge, wrongType } from "./http-error.ts";
import { encodeValue, JSON_TYPE } from "./json-value.ts";
import { KeyOperations, type ReadResult, recovering } from "./key-operations.ts";
import {
  allowsRange,
  failedPrecondition,
  type Preconditions,
  preconditionsOf,
  singleCondition,
} from "./preconditions.ts";
import { readValue } from "./request-body.ts";
import { checkQuery, keyOf, type RequestTarget } from "./request-target.ts";
import { send, sendError, sendJson } from "./responses.ts";
import type { UnreadOutput } from "./unread-output.ts";
import { whyTooEarly } from "../../base/expiry-time.ts";
import { type ByteRanges, rangesOf } from "../../values/structures/paged-string.ts";
import { shownKind } from "../../values/content.ts";
import type { Keyspace } from "../../values/keyspace.ts";

const BYTES_TYPE = "application/octet-stream";
const METHODS = "GET, HEAD, PUT, DELETE";
const QUERY_ADVICE = ". Keys are those of database 0, a condition is the header If-Match, and ? in a key is %3F";
/** Clients that want to wait longer repeat the request. */
const MAX_WAIT_MS = 60_000;
/** The latest date that HTTP can express. Expiry times can be later. */
const LAST_DATE_MS = 8.64e15;
/**
 * A write whose preconditions allow several versions is tried at most this often while other clients change the key.
 */
const MAX_TRIES = 16;

export class HttpKeys {
  readonly #context: ServerContext;
  readonly #operations: KeyOperations;
  readonly #unread: UnreadOutput;

  constructor(context: ServerContext, unread: UnreadOutput) {
    this.#unread = unread;
    this.#context = context;
    this.#operations = new KeyOperations(context);
  }

  /** Answers every request, or closes its connection. */
  async respond(target: RequestTarget, request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      checkHost(this.#context, target);
      const key = keyOf(target, this.#context.limits.maxKeyBytes);
      const access = await accessOf(this.#context, request);
      await this.#context.restoreHold.confirm();
      switch (request.method) {
        case "GET":
        case "HEAD":
          checkQuery(target, ["waitMs="], QUERY_ADVICE);
          await this.#get(key, access, target, request, response);
          return;
        case "PUT":
          checkQuery(target, ["ttlMs=", "expiresAtMs="], QUERY_ADVICE);
          await this.#put(key, access, target, request, response);
          return;
        case "DELETE":
          checkQuery(target, [], QUERY_ADVICE);
          access.permit(["del", clientBytes(key)]);
          access.begin("delete", "write", [key]);
          await this.#delete(key, request, response);
          return;
        default:
          response.setHeader("allow", METHODS);
          throw new HttpError(405, "ERR", `a key has the methods ${METHODS}`);
      }
    } catch (error) {
      sendError(request, response, error, this.#context.counters);
    }
  }

  async #get(
    key: Key,
    { permit, begin }: Access,
    target: RequestTarget,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    permit(["get", clientBytes(key)]);
    begin("get", "read", [key]);
    const preconditions = preconditionsOf(request);
    const found =
      (await this.#waitForChange(key, target, preconditions, response)) ?? (await this.#operations.read(key));
    permit(["get", clientBytes(key)]); // the rules can change during a wait
    // An absent key is 404 whatever the preconditions are (RFC 9110 section 13.2.1).
    if (!found.found) throw absent();
    if (shownKind(found.kind) !== "string") throw wrongType(found.kind);
    const shown =
      found.kind === "paged" ? await this.#readPaged(key, request) : shownOf(request, rangesOf(found.value), found);
    const heldBytes = Math.max(found.value.length, shown.bytes.length);
    this.#unread.check(heldBytes);
    this.#unread.add(heldBytes, response);
    const { version, expiryMs } = shown;
    response.setHeader("etag", `"${version}"`);
    if (expiryMs !== NO_EXPIRY && expiryMs <= LAST_DATE_MS) {
      response.setHeader("expires", new Date(expiryMs).toUTCString());
    }
    const failed = failedPrecondition(preconditions, version);
    if (failed === "if-match") throw preconditionFailed(version);
    if (failed === "if-none-match") send(request, response, 304);
    else if (wantsJson(request)) {
      const expiresAtMs = expiryMs === NO_EXPIRY ? null : expiryMs;
      sendJson(request, response, 200, { ...encodeValue(shown.bytes), version, expiresAtMs });
    } else sendBytes(request, response, shown);
  }

  /** Reads only the pages of the requested range. */
  #readPaged(key: Key, request: IncomingMessage): Promise<Shown> {
    const run = (keyspace: Keyspace): Shown => {
      if (keyspace.kindOf(key) === null) throw absent();
      const text = keyspace.parts(key);
      if (wantsJson(request) && text.length > MAX_JSON_BYTES)
        throw new HttpError(406, "ERR", `a value of more than ${MAX_JSON_BYTES} bytes is only sent as ${BYTES_TYPE}`);
      return shownOf(request, text, { version: keyspace.stampOf(key), expiryMs: keyspace.expiryOf(key) });
    };
    return this.#operations.call({ keys: [key], access: "read", run });
  }

  /**
   * ?waitMs=N with If-None-Match: "VERSION" waits until the key has another version. Null: the request does not ask for
   * this, or nothing changed in time.
   */
  async #waitForChange(
    key: Key,
    { query }: RequestTarget,
    { noneMatch }: Preconditions,
    response: ServerResponse,
  ): Promise<ReadResult | null> {
    const digits = query.get("waitMs");
    if (digits === null) return null;
    const [tag, ...more] = noneMatch === "*" || noneMatch === null ? [] : noneMatch;
    const waitMs = /^\d{1,7}$/.test(digits) ? Number(digits) : 0;
    if (tag === undefined || more.length > 0 || waitMs < 1 || waitMs > MAX_WAIT_MS) {
      throw badRequest(`?waitMs takes 1 to ${MAX_WAIT_MS} and needs If-None-Match: "VERSION" with one version`);
    }
    const { waits } = this.#context.feed;
    if (waits === null) throw recovering();
    if (waits.isFull)
      throw new HttpError(
        503,
        "BUSY",
        `the limit of ${waits.waiting} clients that wait for keys is reached; try again later`,
      );
    const isWanted = (): boolean => !response.destroyed;
    return new Promise((resolve, reject) => {
      waits.add(key, tag.version, waitMs, isWanted, (change) => {
        if (change?.status === "refused") reject(refused(change));
        else resolve(change);
      });
    });
  }

  async #put(
    key: Key,
    { permit, begin }: Access,
    target: RequestTarget,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    permit(["set", clientBytes(key), ""]);
    if (request.headers["content-range"] !== undefined) {
      // Storing the part would delete the rest of the value (RFC 9110 section 14.5).
      throw badRequest(
        "a value can only be replaced as a whole, and is unchanged; send the whole value without Content-Range",
      );
    }
    const preconditions = preconditionsOf(request);
    const expiryNow = expiryOf(target, this.#context);
    const condition = await this.#conditionOf(key, preconditions);
    const value = await readValue(this.#context, request, response);
    permit(["set", clientBytes(key), ""]); // the body can take minutes
    begin("put", "write", [key]);
    const version = await this.#write(key, preconditions, condition, (held) => {
      return { kind: "set", value, ...expiryNow(), condition: held, returnOld: false };
    });
    response.setHeader("etag", `"${version}"`);
    sendJson(request, response, 200, { version });
  }

  async #delete(key: Key, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const preconditions = preconditionsOf(request);
    const condition = await this.#conditionOf(key, preconditions);
    await this.#write(key, preconditions, condition, (held) => ({ kind: "remove", condition: held, returnOld: false }));
    send(request, response, 204);
  }

  /**
   * Combines all preconditions into one condition for the node. If that is impossible, reads the key and checks the
   * preconditions here. The condition is then that the key still has the version that was read.
   */
  async #conditionOf(key: Key, preconditions: Preconditions): Promise<Condition> {
    const condition = singleCondition(preconditions);
    if (condition !== null) return condition;
    const { version } = await this.#operations.read(key);
    if (failedPrecondition(preconditions, version) !== null) throw preconditionFailed(version);
    return { kind: "version", version };
  }

  /**
   * Returns the new version. If another write came first and the preconditions also allow its version, the write is
   * repeated.
   */
  async #write(
    key: Key,
    preconditions: Preconditions,
    first: Condition,
    operationUnder: (condition: Condition) => Operation & Step,
  ): Promise<number> {
    let condition = first;
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      const outcome = await this.#operations.write(key, operationUnder(condition));
      if (outcome.status === "ok") return outcome.version;
      if (outcome.reason === "too-large") throw valueTooLarge(this.#context.limits);
      if (failedPrecondition(preconditions, outcome.version) !== null) throw preconditionFailed(outcome.version);
      if (outcome.reason === "absent") throw absent();
      condition = { kind: "version", version: outcome.version };
    }
    throw new HttpError(503, "BUSY", "other clients change the key continuously; try again later");
  }
}

/** `version`: 0 = the key is absent. */
function preconditionFailed(version: number): HttpError {
  const text = version > 0 ? `the key has version ${version}` : "there is no such key";
  return new HttpError(412, "VERSION", text);
}

/** ?ttlMs=N or ?expiresAtMs=N. A duration counts from the write, because the body can take long to arrive. */
function expiryOf({ query }: RequestTarget, context: ServerContext): () => Expiring {
  const [name, ...more] = [...query.keys()];
  if (name === undefined) return () => ({ expiryMs: NO_EXPIRY });
  const digits = query.get(name) ?? "";
  const count = /^\d{1,19}$/.test(digits) ? Math.min(Number(digits), Number.MAX_SAFE_INTEGER) : 0;
  if (more.length === 0 && count > 0 && name === "ttlMs") {
    const { refusal } = context.now();
    if (refusal !== null) throw refused({ code: "NOQUORUM", message: refusal });
    return () => ({ expiryMs: Math.min(context.now().wallMs + count, Number.MAX_SAFE_INTEGER), ttlMs: count });
  }
  if (more.length === 0 && count > 0 && name === "expiresAtMs") {
    const mistake = whyTooEarly(count);
    if (mistake !== null) throw badRequest(mistake);
    return () => ({ expiryMs: count });
  }
  throw badRequest("the query of a PUT is ?ttlMs=MILLISECONDS or ?expiresAtMs=MILLISECONDS-SINCE-1970");
}

/** Sends the whole value, or the part that Range requests. */
/** JSON is made in one piece, and can be six times as long as the value. */
const MAX_JSON_BYTES = 16 << 20;

type Versioned = Pick<ReadResult, "version" | "expiryMs">;

interface Shown extends Versioned {
  /** Of the whole value. */
  readonly length: number;
  readonly range: ReturnType<typeof parseRange>;
  readonly bytes: Uint8Array;
}

function wantsJson({ headers }: IncomingMessage): boolean {
  return (headers.accept ?? "").toLowerCase().includes(JSON_TYPE);
}

function shownOf(request: IncomingMessage, text: ByteRanges, { version, expiryMs }: Versioned): Shown {
  const { length } = text;
  // Range is defined for GET alone (RFC 9110 section 14.2).
  const isRangeRequest =
    request.method === "GET" && !wantsJson(request) && allowsRange(request.headers["if-range"], version);
  const range = isRangeRequest ? parseRange(request.headers.range, length) : null;
  const bytes = range === "unsatisfiable" ? text.read(0, 0) : text.read(range?.start ?? 0, range?.end ?? length);
  return { version, expiryMs, length, range, bytes };
}

function sendBytes(request: IncomingMessage, response: ServerResponse, { length, range, bytes }: Shown): void {
  const body = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  response.setHeader("accept-ranges", "bytes");
  if (range === null) {
    send(request, response, 200, BYTES_TYPE, body);
  } else if (range === "unsatisfiable") {
    response.setHeader("content-range", `bytes */${length}`);
    throw new HttpError(416, "ERR", `the value has ${length} bytes, and the range begins behind them`);
  } else {
    response.setHeader("content-range", `bytes ${range.start}-${range.end - 1}/${length}`);
    send(request, response, 206, BYTES_TYPE, body);
  }
}
