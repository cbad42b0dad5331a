/**
 * A history of client operations, with their outcomes and times. It is the whole input of the linearizability checker.
 * The simulator records histories on virtual time, and clients of real processes record them on a monotonic clock.
 */

/** One command on one key. Values are compared as strings; `add` works on safe integers. */
export type Call =
  /** GET. Reply: the value, or null. */
  | { readonly kind: "read" }
  /** VGET. Reply: [version, value], or null. */
  | { readonly kind: "read-version" }
  /** SET. Reply: 1. */
  | { readonly kind: "set"; readonly value: string }
  /** SET NX. Reply: 1 if set, 0 if the key had a value. */
  | { readonly kind: "set-absent"; readonly value: string }
  /** VSET. Reply: the new version, or null if the key had another version. `version` 0 = the key must not exist. */
  | { readonly kind: "set-version"; readonly value: string; readonly version: number }
  /** DEL. Reply: 1 if the key had a value, else 0. */
  | { readonly kind: "delete" }
  /** INCRBY. Reply: the new value; an absent key counts as 0. */
  | { readonly kind: "add"; readonly delta: number };

export type Reply = null | number | string | readonly [version: number, value: string];

/** What a client knows about its operation. */
export type CallOutcome =
  | { readonly status: "replied"; readonly reply: Reply }
  /** The operation takes effect once, at any time after its start, or never. */
  | { readonly status: "unknown" }
  /** The operation never takes effect. */
  | { readonly status: "not-applied" };

/** One operation of one client. Times have any unit, and come from one clock for the whole history. */
export interface HistoryOperation {
  readonly client: number;
  readonly key: string;
  readonly call: Call;
  readonly start: number;
  /** Time of the answer. The checker ignores it if the outcome is unknown. */
  readonly end: number;
  readonly outcome: CallOutcome;
}

/** Value and version of a key. A deleted key keeps its version (P24). */
export interface KeyState {
  readonly value: string | null;
  readonly version: number;
}

export const NEVER_WRITTEN: KeyState = { value: null, version: 0 };

/** A forgotten key has this version times the horizon of its hash range (F1). */
export const VERSIONS_PER_POSITION = 128;

/**
 * The state of a key after the replicas forget it at a horizon. Null if they cannot: the key must be absent, and the new
 * version must be above the old one (F1, F17). Replies show that version only after the next write.
 */
export function forget(state: KeyState, horizon: number): KeyState | null {
  const version = horizon * VERSIONS_PER_POSITION;
  return state.value === null && version > state.version ? { value: null, version } : null;
}

export interface Step {
  readonly state: KeyState;
  readonly reply: Reply;
}

/** A decimal integer that a JavaScript number holds exactly; null for anything else. */
export function safeInteger(text: string): number | null {
  if (!/^-?(0|[1-9][0-9]{0,15})$/.test(text)) return null;
  const number = Number(text);
  return Number.isSafeInteger(number) ? number : null;
}

/** The sequential specification of one key. Null: the call fails and changes nothing. */
export function applyCall(state: KeyState, call: Call): Step | null {
  const { value, version } = state;
  switch (call.kind) {
    case "read":
      return { state, reply: value };
    case "read-version":
      return { state, reply: value === null ? null : [version, value] };
    case "set":
      return { state: { value: call.value, version: version + 1 }, reply: 1 };
    case "set-absent":
      if (value !== null) return { state, reply: 0 };
      return { state: { value: call.value, version: version + 1 }, reply: 1 };
    case "set-version":
      if (call.version !== (value === null ? 0 : version)) return { state, reply: null };
      return { state: { value: call.value, version: version + 1 }, reply: version + 1 };
    case "delete":
      if (value === null) return { state, reply: 0 };
      return { state: { value: null, version: version + 1 }, reply: 1 };
    case "add": {
      const base = value === null ? 0 : safeInteger(value);
      if (base === null || !Number.isSafeInteger(base + call.delta)) return null;
      const sum = base + call.delta;
      return { state: { value: String(sum), version: version + 1 }, reply: sum };
    }
  }
}

export function sameReply(a: Reply, b: Reply): boolean {
  if (a === b) return true;
  if (a === null || b === null || typeof a !== "object" || typeof b !== "object") return false;
  return a[0] === b[0] && a[1] === b[1];
}

/** One line of text: client, times, call and outcome. */
export function describeOperation(operation: HistoryOperation): string {
  const { call, outcome } = operation;
  const argument = "value" in call ? ` ${call.value}` : "delta" in call ? ` ${call.delta}` : "";
  const version = call.kind === "set-version" ? ` @${call.version}` : "";
  const reply = outcome.status === "replied" ? JSON.stringify(outcome.reply) : outcome.status.toUpperCase();
  const end = outcome.status === "unknown" ? "..." : String(operation.end);
  return `client ${operation.client} [${operation.start}, ${end}] ${call.kind}${argument}${version} -> ${reply}`;
}
