/**
 * Preconditions of a request (RFC 9110 section 13). The entity tag of a value is its version, so If-Match and If-None-Match
 * compare versions. The tag "0" stands for an absent key, as version 0 does everywhere else. Keys have no modification date,
 * so If-Modified-Since and If-Unmodified-Since are ignored (sections 13.1.3 and 13.1.4).
 */
import type { IncomingMessage } from "node:http";
import type { Condition } from "../../values/operation.ts";
import { badRequest } from "./http-error.ts";

interface VersionTag {
  readonly version: number;
  readonly isWeak: boolean;
}

/** "*" = any version of a key that exists. */
type TagList = "*" | readonly VersionTag[];

/** Null = the request does not have the field. */
export interface Preconditions {
  readonly match: TagList | null;
  readonly noneMatch: TagList | null;
}

const LIST = /^(?:[ \t,]*(?:W\/)?"[!#-~\x80-\xff]*"[ \t]*(?=,|$))+[ \t,]*$/;
const TAG = /(W\/)?"([^"]*)"/g;
/** Tags are compared character by character: "07" is not the tag of version 7. */
const VERSION = /^(?:0|[1-9]\d{0,15})$/;

/** Throws an HttpError if a relevant field is not a list of entity tags (section 8.8.3). */
export function preconditionsOf({ method, headers }: IncomingMessage): Preconditions {
  const match = parseTags(headers["if-match"]);
  const noneMatch = parseTags(headers["if-none-match"]);
  if (match === undefined) throw badRequest('If-Match takes * or entity tags in quotes, as in If-Match: "7"');
  if (noneMatch !== undefined) return { match, noneMatch };
  // If-None-Match is malformed. A read can ignore the field and return the whole value, which is always correct. A
  // write that ignored the field could destroy a value.
  if (method === "GET" || method === "HEAD") return { match, noneMatch: null };
  throw badRequest('If-None-Match takes * or entity tags in quotes, as in If-None-Match: "7"');
}

/** Undefined: the field is malformed. Tags that plogdb never creates are ignored, because they match nothing. */
function parseTags(field: string | undefined): TagList | null | undefined {
  if (field === undefined) return null;
  if (field.trim() === "*") return "*";
  if (!LIST.test(field)) return undefined;
  return [...field.matchAll(TAG)]
    .filter(([, , text = ""]) => VERSION.test(text) && Number.isSafeInteger(Number(text)))
    .map(([, weak, text]) => ({ version: Number(text), isWeak: weak !== undefined }));
}

/** The first field that rejects this version (0 = the key is absent), in the order of section 13.2.2. */
export function failedPrecondition(
  { match, noneMatch }: Preconditions,
  version: number,
): "if-match" | "if-none-match" | null {
  if (match !== null && !isListed(match, version, "strong")) return "if-match";
  if (noneMatch !== null && isListed(noneMatch, version, "weak")) return "if-none-match";
  return null;
}

/** Compares as in section 8.8.3.2. In the strong comparison, a weak tag matches nothing. */
function isListed(tags: TagList, version: number, comparison: "strong" | "weak"): boolean {
  if (tags === "*") return version > 0;
  return tags.some((tag) => tag.version === version && (comparison === "weak" || !tag.isWeak));
}

/** Returns whether Range applies to this version: If-Range is absent or contains its tag (section 13.1.5). */
export function allowsRange(ifRange: string | string[] | undefined, version: number): boolean {
  return ifRange === undefined || ifRange === `"${version}"`;
}

/** The preconditions as one condition of a write. Null: impossible, because a write compares only one version. */
export function singleCondition({ match, noneMatch }: Preconditions): Condition | null {
  if (match === null && noneMatch === null) return { kind: "none" };
  if (match === null) return noneMatch === "*" ? { kind: "absent" } : null;
  if (noneMatch !== null) return null;
  if (match === "*") return { kind: "present" };
  const [tag, ...more] = match;
  return tag === undefined || tag.isWeak || more.length > 0 ? null : { kind: "version", version: tag.version };
}
