/** Draws writes of every kind, with every condition. All searches that send operations of clients take them from here. */
import type { Random } from "../../../src/base/random.ts";
import {
  type Condition,
  EXPIRY_RULES,
  KEEP_EXPIRY,
  NO_EXPIRY,
  type Operation,
  type Step,
} from "../../../src/values/operation.ts";
import { xxh3 } from "../../../src/values/xxh3.ts";
import { oneOf } from "../draw.ts";
import { bytes } from "./value-model.ts";

export interface WriteSource {
  readonly random: Random;
  /** A version that the key is likely to have. */
  readonly version: number;
  /** Limit for values that grow. */
  readonly maxBytes: number;
  readonly newValue: () => string;
  readonly expiryMs: () => number;
}

type Single = Exclude<Step, { readonly kind: "read" }>;

/** Half of all values are one of these, so that sums work and comparisons hold. */
const common = ({ random }: WriteSource): Uint8Array => bytes(oneOf(random, ["1", "1", "7", ""]));
const part = ({ random }: WriteSource): Uint8Array => bytes("z".repeat(random.below(3)));

// The types of these two tables demand a row for each kind that the product has.
const CONDITIONS: Record<Condition["kind"], (source: WriteSource) => Condition> = {
  none: () => ({ kind: "none" }),
  absent: () => ({ kind: "absent" }),
  present: () => ({ kind: "present" }),
  version: ({ random, version }) => ({ kind: "version", version: random.chance(0.2) ? 0 : version }),
  equal: (source) => ({ kind: "equal", value: common(source) }),
  different: (source) => ({ kind: "different", value: common(source) }),
  digest: (source) => ({ kind: "digest", digest: xxh3(common(source)) }),
  "other-digest": (source) => ({ kind: "other-digest", digest: xxh3(common(source)) }),
};

const SINGLES: Record<Single["kind"], (source: WriteSource) => Single> = {
  set: (source) => ({
    kind: "set",
    value: source.random.chance(0.5) ? common(source) : bytes(source.newValue()),
    expiryMs: oneOf(source.random, [NO_EXPIRY, KEEP_EXPIRY, source.expiryMs()]),
    condition: drawCondition(source),
    returnOld: source.random.chance(0.3),
  }),
  delete: () => ({ kind: "delete" }),
  add: ({ random }) => ({ kind: "add", delta: String(random.below(20) - 5) }),
  append: (source) => ({ kind: "append", value: part(source), maxBytes: source.maxBytes }),
  expire: ({ expiryMs }) => ({ kind: "expire", expiryMs: expiryMs() }),
  persist: () => ({ kind: "persist" }),
  remove: (source) => ({ kind: "remove", condition: drawCondition(source), returnOld: source.random.chance(0.5) }),
  "expire-if": ({ random, expiryMs }) => ({
    kind: "expire-if",
    expiryMs: expiryMs(),
    rule: oneOf(random, EXPIRY_RULES),
  }),
  touch: ({ random, expiryMs }) => ({ kind: "touch", expiryMs: random.chance(0.4) ? NO_EXPIRY : expiryMs() }),
  "set-range": (source) => {
    return { kind: "set-range", offset: source.random.below(3), value: part(source), maxBytes: source.maxBytes };
  },
  "add-float": ({ random }) => ({ kind: "add-float", delta: oneOf(random, ["0x1p0", "-0x6p-1"]), maxBytes: 40 }),
};

function drawCondition(source: WriteSource): Condition {
  return (source.random.chance(0.3) ? CONDITIONS.none : oneOf(source.random, Object.values(CONDITIONS)))(source);
}

function drawSingle(source: WriteSource): Single {
  return (source.random.chance(0.3) ? SINGLES.set : oneOf(source.random, Object.values(SINGLES)))(source);
}

export function drawWrite(source: WriteSource): Operation {
  const { random } = source;
  if (random.chance(0.85)) return drawSingle(source);
  const drawStep = (): Step => (random.chance(0.3) ? { kind: "read" } : drawSingle(source));
  const steps = Array.from({ length: random.below(5) }, drawStep);
  return { kind: "steps", condition: drawCondition(source), steps, maxBytes: 1 << 20 };
}

/** Each of these must succeed at least once in a search. */
export const FEATURES: readonly string[] = [
  "read",
  "steps",
  ...Object.keys(SINGLES),
  ...Object.keys(CONDITIONS).map((kind) => `if ${kind}`),
];

/** `operation`: null for a read. */
export function featuresOf(operation: Operation | null): string[] {
  if (operation === null) return ["read"];
  return "condition" in operation ? [operation.kind, `if ${operation.condition.kind}`] : [operation.kind];
}
