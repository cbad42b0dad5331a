/**
 * A scope limits a search: it lists the operations of clients, and the kinds and numbers of faults. Each scope names
 * the rules that it tests.
 */
import type { Message } from "../../../src/paxos/message.ts";

/** "create" is a set if the key is absent. */
export type OperationKind = "set" | "create" | "read" | "add" | "delete";

export interface Operation {
  readonly kind: OperationKind;
  readonly replica: number;
}

export interface ScopeOptions {
  /**
   * For example "w0 r1 c2": set at replica 0, read at 1, create at 2. "a" is add, "d" is delete. Operations at one
   * replica begin in this order.
   */
  readonly operations: string;
  /** "1>0": replica 1 always suspects 0, so it uses two phases at once (P10). */
  readonly suspects?: string;
  /** Suspicions that can begin at any time, in the same form. */
  readonly laterSuspects?: string;
  /** Most crashes of all replicas together. */
  readonly crashes?: number;
  /** Replicas that can crash. Default: all. */
  readonly crashOf?: readonly number[];
  /** A crash can also tear a batch, so that only its last record is durable. */
  readonly torn?: boolean;
  /** Replicas that can lose their disk once. */
  readonly lossOf?: readonly number[];
  /** For each replica, how often time can advance to its next wake-up. */
  readonly wakes?: readonly number[];
  /** Types of messages that are always lost. */
  readonly lost?: readonly Message["type"][];
  /** "0>1 2>1": directions in which all messages are lost. */
  readonly cut?: string;
  /** Replicas whose records become durable in a later step, not at once. Default: those that can crash. */
  readonly slow?: readonly number[];
  /** Accept first goes only to as many peers as needed (P8). Otherwise to all: any message can be lost anyway. */
  readonly leavesOut?: boolean;
  /** Timeout of clients, in ticks. Default: none. */
  readonly deadline?: number;
}

export interface Scope extends ScopeOptions {
  readonly name: string;
  /** The tested rules, and the errors that the scope would find. */
  readonly aims: string;
}

const KINDS: Readonly<Record<string, OperationKind>> = { w: "set", c: "create", r: "read", a: "add", d: "delete" };

export function operationsOf(scope: ScopeOptions): Operation[] {
  return scope.operations.split(" ").map((word) => {
    const kind = KINDS[word.charAt(0)];
    if (kind === undefined) throw new Error(`unknown operation in a scope: ${word}`);
    return { kind, replica: Number(word.slice(1)) };
  });
}

/** "1>0 2>0" as pairs. */
export function pairsOf(text: string | undefined): [number, number][] {
  if (text === undefined || text === "") return [];
  return text.split(" ").map((pair) => [Number(pair.charAt(0)), Number(pair.charAt(2))]);
}
