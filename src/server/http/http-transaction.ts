/** POST /v1/transaction: conditions on any keys, and the reads and writes for either result, all at one moment. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { z } from "zod";
import { clientBytes, type Key, userKey } from "../../base/key.ts";
import { LimitError } from "../../values/errors.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import type { ServerContext } from "../state/server-context.ts";
import { accessOf, checkHost } from "./access.ts";
import { badRequest, HttpError, refused } from "./http-error.ts";
import { encodeValue, isJson, JSON_TYPE } from "./json-value.ts";
import { KeyOperations } from "./key-operations.ts";
import { readJson } from "./request-body.ts";
import { checkQuery, type RequestTarget } from "./request-target.ts";
import { send, sendError } from "./responses.ts";
import type { UnreadOutput } from "./unread-output.ts";
import { EXPIRY_ADVICE, whyTooEarly } from "../../base/expiry-time.ts";

export const TRANSACTION_PATH = "/v1/transaction";
/** Of the body, and of the values in the answer. */
const MAX_BYTES = 4 << 20;
const MAX_STEPS = 1000;
const COMMAND_OF = { get: "get", put: "set", delete: "del" };

function requestShape(encoding: "utf-8" | "base64") {
  const bytes = z
    .string()
    .refine((text) => Buffer.from(text, encoding).toString(encoding) === text, `not valid ${encoding}`)
    .transform((text) => Buffer.from(text, encoding));
  const key = bytes.transform((name) => userKey(name.toString("latin1")));
  const time = z.int().min(1).optional();
  const expiresAtMs = time.refine(
    (ms) => ms === undefined || whyTooEarly(ms) === null,
    `is too early. ${EXPIRY_ADVICE}`,
  );
  const condition = z
    .strictObject({ key, version: z.int().min(0).optional(), exists: z.boolean().optional(), value: bytes.optional() })
    .refine((given) => Object.keys(given).length > 1, 'a condition needs "version", "exists" or "value"');
  const step = z.discriminatedUnion("op", [
    z.strictObject({ op: z.literal(["get", "delete"]), key }),
    z
      .strictObject({ op: z.literal("put"), key, value: bytes, ttlMs: time, expiresAtMs })
      .refine((put) => put.ttlMs === undefined || put.expiresAtMs === undefined, 'give "ttlMs" or "expiresAtMs"'),
  ]);
  // The length is checked first, so that a long list is refused at once.
  const listOf = <T extends z.ZodType>(one: T) =>
    z
      .custom((list) => !Array.isArray(list) || list.length <= MAX_STEPS, `at most ${MAX_STEPS} are allowed`)
      .pipe(z.array(one))
      .default([]);
  const encodings = z.literal(["utf-8", "base64"]).optional();
  return z.strictObject({
    encoding: encodings,
    conditions: listOf(condition),
    success: listOf(step),
    failure: listOf(step),
  });
}

const [AS_TEXT, AS_BASE64] = [requestShape("utf-8"), requestShape("base64")];
type Request = z.infer<typeof AS_TEXT>;

/** Answers every request, or closes its connection. */
export async function respondTransaction(
  context: ServerContext,
  unread: UnreadOutput,
  target: RequestTarget,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  try {
    checkHost(context, target);
    if (request.method !== "POST") {
      response.setHeader("allow", "POST");
      throw new HttpError(405, "ERR", "this path has the method POST");
    }
    checkQuery(target, []);
    // A page of another site cannot send this type without the server's consent (CORS).
    const type = request.headers["content-type"] ?? "";
    if (!isJson(type) || type.includes(",")) throw new HttpError(415, "ERR", `send Content-Type: ${JSON_TYPE}`);
    const { permit, begin } = await accessOf(context, request);
    await context.restoreHold.confirm();
    const given = parse(await readJson(context, request, response, MAX_BYTES));
    const steps = given.success.concat(given.failure);
    const access = steps.every(({ op }) => op === "get") ? "read" : "write";
    for (const { key } of given.conditions) permit(["get", clientBytes(key)]);
    for (const { op, key } of steps) permit([COMMAND_OF[op], clientBytes(key)]);
    const { refusal } = context.now();
    if (refusal !== null && steps.some((step) => "ttlMs" in step))
      throw refused({ code: "NOQUORUM", message: refusal });
    const keys = [...given.conditions, ...steps].map(({ key }) => key);
    begin("transaction", access, keys);
    const { maxKeyBytes } = context.limits;
    if (keys.some((key) => key.length - 1 > maxKeyBytes))
      throw new HttpError(413, "ERR", `a key has at most ${maxKeyBytes} bytes`);
    const bytes = steps.reduce((sum, step) => sum + (step.op === "put" ? step.value.length : 0), 0);
    if (steps.some(({ op }) => op === "get")) unread.check(MAX_BYTES); // after the commit it is too late to refuse
    const answer = await new KeyOperations(context).call({
      keys,
      access,
      bytes,
      run: (keyspace) => run(given, keyspace),
    });
    const body = Buffer.from(JSON.stringify(answer));
    unread.add(body.length, response);
    send(request, response, 200, JSON_TYPE, body);
  } catch (error) {
    sendError(request, response, error, context.counters);
  }
}

function parse(body: unknown): Request {
  const isBase64 = typeof body === "object" && body !== null && "encoding" in body && body.encoding === "base64";
  const parsed = (isBase64 ? AS_BASE64 : AS_TEXT).safeParse(body);
  if (parsed.success) return parsed.data;
  const { path = [], message = "" } = parsed.error.issues[0] ?? {};
  throw badRequest(`${path.join(".") || "the body"}: ${message.slice(0, 200)}`);
}

function run({ conditions, success, failure }: Request, keyspace: Keyspace): object {
  const versionOf = (key: Key): number => (keyspace.kindOf(key) === null ? 0 : keyspace.stampOf(key));
  const succeeded = conditions.every(({ key, version, exists, value }) => {
    if (exists !== undefined && exists !== (keyspace.kindOf(key) !== null)) return false;
    if (version !== undefined && version !== versionOf(key)) return false;
    const present = value === undefined ? null : keyspace.string(key);
    return value === undefined || (present !== null && value.equals(present));
  });
  let bytes = 0;
  const steps = succeeded ? success : failure;
  const results = steps.map((step) => {
    const { key } = step;
    if (step.op === "put") {
      keyspace.setString(key, step.value);
      keyspace.setExpiry(
        key,
        step.ttlMs === undefined
          ? (step.expiresAtMs ?? NO_EXPIRY)
          : Math.min(keyspace.nowMs + step.ttlMs, Number.MAX_SAFE_INTEGER),
      );
      return {};
    }
    if (step.op === "delete") return { deleted: keyspace.delete(key) };
    const value = keyspace.string(key);
    if (value === null) return { value };
    bytes += value.length;
    if (bytes > MAX_BYTES) throw new LimitError(`a transaction returns at most ${MAX_BYTES} bytes of values`);
    return { ...encodeValue(value), expiresAtMs: keyspace.expiryOf(key) || null };
  });
  keyspace.hold(bytes);
  return { succeeded, results: steps.map(({ key }, at) => ({ ...results[at], version: versionOf(key) })) };
}
