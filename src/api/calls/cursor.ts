/** The cursor of a range: its direction, the bound at which it continues, and a checksum, as base64url. */
import { hashKey } from "../../base/hash.ts";
import { rawKey } from "../../base/key.ts";
import { type NameSpan, restOf } from "../../replica/group-names.ts";
import { invalid } from "./arguments.ts";

const HEAD_BYTES = 5;
/** Above that of the longest bound. */
const MAX_CHARACTERS = 1 << 19;

export function cursorOf({ low, high, reverse }: NameSpan): string {
  const place = reverse ? `<${high}` : `>${low}`;
  const bytes = Buffer.from(`0000${place}`, "latin1");
  bytes.writeUInt32LE(hashKey(rawKey(place)) >>> 0);
  return bytes.toString("base64url");
}

/** A cursor can come from anyone, so it never widens the span. */
export function spanFrom(span: NameSpan, cursor: unknown): NameSpan {
  if (cursor === undefined || cursor === null) return span;
  if (typeof cursor !== "string") throw new TypeError(`\`cursor\` is text, not ${typeof cursor}`);
  const bound = Buffer.from(cursor.slice(0, MAX_CHARACTERS), "base64url").toString("latin1", HEAD_BYTES);
  const rest = restOf(span, bound);
  if (span.low <= bound && bound <= span.high && cursorOf(rest) === cursor) return rest;
  throw invalid("the cursor is damaged, or comes from a range with other bounds or the other direction");
}
