/** Parses the target of a request: host, path, query, and the key in the path. */
import type { IncomingMessage } from "node:http";
import { databaseKey, type Key } from "../../base/key.ts";
import { badRequest, HttpError } from "./http-error.ts";

export interface RequestTarget {
  readonly host: string;
  readonly path: string;
  readonly query: URLSearchParams;
}

export const KEYS_PATH = "/v1/keys/";

/**
 * Also accepts a target in absolute form (http://host/path), as HTTP requires. The host in such a target replaces the
 * Host field (RFC 9112 section 3.2.2).
 */
export function targetOf({ url = "", headers }: IncomingMessage): RequestTarget {
  const [, host = headers.host ?? "", path = "", query = ""] =
    /^(?:https?:\/\/([^/?]*))?([^?]*)(?:\?(.*))?$/i.exec(url) ?? [];
  return { host, path, query: new URLSearchParams(query) };
}

/**
 * What is wrong with the query, or null. `known` has parameters, as in "database=", and flags, as in "read". The request
 * would otherwise run without the condition or the database that its client has named.
 */
export function mistakeInQuery({ query }: RequestTarget, known: readonly string[]): string | null {
  for (const [name, value] of query) {
    const shown = `?${name.slice(0, 100)}`;
    if (known.includes(name) && !name.endsWith("=")) {
      if (!["", "1", "true"].includes(value)) return `${shown} takes no value; leave it out to turn it off`;
    } else if (!known.includes(`${name}=`)) {
      const takes = known.length === 0 ? "no query" : `only ${known.map((one) => `?${one}`).join(", ")}`;
      return `${shown} is unknown; this request takes ${takes}`;
    }
    if (query.getAll(name).length > 1) return `${shown} is given twice`;
  }
  return null;
}

/** /livez is missing: no query changes its answer, and a refusal would make a supervisor restart a healthy node. */
const CHECK_QUERIES = new Map([
  ["/readyz", ["verbose", "settled"]],
  ["/metrics", ["prefixes"]],
]);

/** Like `mistakeInQuery`, for the paths of monitoring. */
export function mistakeInCheck(target: RequestTarget): string | null {
  const known = CHECK_QUERIES.get(target.path);
  return known === undefined ? null : mistakeInQuery(target, known);
}

/** Throws an HttpError. */
export function checkQuery(target: RequestTarget, known: readonly string[], advice = ""): void {
  const mistake = mistakeInQuery(target, known);
  if (mistake !== null) throw badRequest(mistake + advice);
}

/**
 * The key in the path: everything after `prefix`, including slashes and dots. Throws an HttpError. The path without a
 * key is invalid, so that a script with an unset variable in its URL neither reads nor deletes anything.
 */
export function keyOf({ path }: RequestTarget, maxKeyBytes: number, prefix = KEYS_PATH, database = 0): Key {
  const text = path.slice(prefix.length);
  if (!/^(?:[!-$&-~]|%[0-9A-Fa-f]{2})+$/.test(text)) {
    throw badRequest(`the path names no key; write the key's bytes percent-encoded, as in ${prefix}user%3A1`);
  }
  const bytes = text.replace(/%(..)/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 16)));
  return checkedKey(bytes, maxKeyBytes, database);
}

/** Like `keyOf`, but `?hex=` can take the place of the name. Browsers remove the names . and .. from a path. */
export function namedKeyOf(target: RequestTarget, maxKeyBytes: number, prefix: string, database: number): Key {
  const hex = target.query.get("hex");
  if (hex === null) return keyOf(target, maxKeyBytes, prefix, database);
  if (target.path !== prefix || !/^(?:[0-9a-f]{2})*$/i.test(hex))
    throw badRequest(`?hex takes the key's bytes in place of a name in the path, as in ${prefix}?hex=2e2e`);
  return checkedKey(Buffer.from(hex, "hex").toString("latin1"), maxKeyBytes, database);
}

function checkedKey(bytes: string, maxKeyBytes: number, database: number): Key {
  if (bytes.length <= maxKeyBytes) return databaseKey(database, bytes);
  throw new HttpError(414, "ERR", `the key has ${bytes.length} bytes; at most ${maxKeyBytes} are allowed`);
}
