/** Parses the target of a request: host, path, query, and the key in the path. */
import type { IncomingMessage } from "node:http";
import { databaseKey, type Key } from "../../base/key.js";
import { badRequest, HttpError } from "./http-error.js";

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
 * The key in the path: everything after `prefix`, including slashes and dots. Throws an HttpError. The path without a
 * key is invalid, so that a script with an unset variable in its URL neither reads nor deletes anything.
 */
export function keyOf({ path }: RequestTarget, maxKeyBytes: number, prefix = KEYS_PATH, database = 0): Key {
  const text = path.slice(prefix.length);
  if (!/^(?:[!-$&-~]|%[0-9A-Fa-f]{2})+$/.test(text)) {
    throw badRequest(`the path names no key; write the key's bytes percent-encoded, as in ${prefix}user%3A1`);
  }
  const bytes = text.replace(/%(..)/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 16)));
  if (bytes.length <= maxKeyBytes) return databaseKey(database, bytes);
  throw new HttpError(414, "ERR", `the key has ${bytes.length} bytes; at most ${maxKeyBytes} are allowed`);
}
