/**
 * Draws random operations of clients, for four sorts of keys:
 * - counter, register: each value is written once, which makes the linearizability check cheap.
 * - mixed: several writes use the same small numbers.
 * - rich: reads, and every write of model/operations.ts. The ledger checks these keys by their versions.
 */
import type { Random } from "../../../src/base/random.ts";
import { NO_EXPIRY, type Operation } from "../../../src/values/operation.ts";
import { drawWrite } from "../model/operations.ts";
import type { Call } from "./history.ts";

export type KeySort = "counter" | "register" | "mixed" | "rich";

export interface DrawnCall {
  /** The operation for the node. Null: a read. */
  readonly operation: Operation | null;
  /** The same operation in a history. Null for rich keys. */
  readonly call: Call | null;
}

/** Input of a draw. */
export interface DrawContext {
  readonly random: Random;
  readonly mostValueBytes: number;
  /** Returns a unique name for a value. */
  newTag(): string;
  /** The newest version of the key in any answer. */
  readonly version: number;
  readonly wallMs: number;
}

/** Separates the tag of a value from its padding. */
const TAG_END = ":";
const MOST_EXPIRY_MS = 900;
const APPEND_BOUND = 3000;
const encoder = new TextEncoder();

export function generateOperation(sort: KeySort, context: DrawContext): DrawnCall {
  switch (sort) {
    case "counter":
      return ofCall(
        context.random.chance(0.6) ? { kind: "add", delta: 1 + context.random.below(3) } : { kind: "read" },
      );
    case "register":
      return drawRegister(context);
    case "mixed":
      return drawMixed(context);
    case "rich":
      return { operation: drawRich(context), call: null };
  }
}

function drawRegister(context: DrawContext): DrawnCall {
  const { random, version } = context;
  const draw = random.below(100);
  if (draw < 30) return ofCall({ kind: "read" });
  if (draw < 38) return ofCall({ kind: "read-version" });
  if (draw < 50) return ofCall({ kind: "delete" });
  const tag = context.newTag();
  if (draw < 75) return ofCall({ kind: "set", value: tag }, context);
  if (draw < 88) return ofCall({ kind: "set-absent", value: tag }, context);
  return ofCall({ kind: "set-version", value: tag, version: random.chance(0.8) ? version : random.below(9) }, context);
}

function drawMixed({ random, version }: DrawContext): DrawnCall {
  const value = String(random.below(40));
  switch (random.below(8)) {
    case 0:
      return ofCall({ kind: "delete" });
    case 1:
    case 2:
      return ofCall({ kind: "set", value });
    case 3:
      return ofCall({ kind: "set-version", value, version });
    case 4:
    case 5:
      return ofCall({ kind: "add", delta: 1 });
    default:
      return ofCall({ kind: "read" });
  }
}

function drawRich(context: DrawContext): Operation | null {
  const { random, version, wallMs } = context;
  if (random.chance(0.3)) return null;
  const newValue = (): string => padded(context.newTag(), context);
  const expiryMs = (): number => wallMs + random.below(MOST_EXPIRY_MS);
  return drawWrite({ random, version, maxBytes: APPEND_BOUND, newValue, expiryMs });
}

function padded(tag: string, { random, mostValueBytes }: Pick<DrawContext, "random" | "mostValueBytes">): string {
  const length = random.below(mostValueBytes + 1);
  return length <= tag.length ? tag : tag + TAG_END.padEnd(length - tag.length, "x");
}

/** The tag of a value, without its padding. */
export function tagOf(text: string): string {
  const end = text.indexOf(TAG_END);
  return end < 0 ? text : text.slice(0, end);
}

/** The operation for a call of a history. With `context`, its value is padded. */
export function ofCall(call: Call, context?: Pick<DrawContext, "random" | "mostValueBytes">): DrawnCall {
  const bytes = (text: string): Uint8Array => encoder.encode(context === undefined ? text : padded(text, context));
  const plain = { kind: "set", expiryMs: NO_EXPIRY, returnOld: false } as const;
  switch (call.kind) {
    case "read":
    case "read-version":
      return { operation: null, call };
    case "set":
      return { operation: { ...plain, value: bytes(call.value), condition: { kind: "none" } }, call };
    case "set-absent":
      return { operation: { ...plain, value: bytes(call.value), condition: { kind: "absent" } }, call };
    case "set-version":
      return {
        operation: { ...plain, value: bytes(call.value), condition: { kind: "version", version: call.version } },
        call,
      };
    case "delete":
      return { operation: { kind: "delete" }, call };
    case "add":
      return { operation: { kind: "add", delta: String(call.delta) }, call };
  }
}
