/**
 * The events of a simulated run as one running hash: the same seed and code give the same hash. An event is a few
 * numbers, so a trace costs little. A trace with a renderer also keeps a log as text.
 */
import { hashBytes } from "../base/hash.ts";

/** Kinds of events. Their order is part of the hash: append only. */
const EVENTS = [
  "send",
  "deliver",
  "lose",
  "connect",
  "disconnect",
  "persist",
  "durable",
  "store-failed",
  "damaged",
  "start",
  "kill",
  "chosen",
  "call",
  "answer",
  "fault",
] as const;
export type TraceEvent = (typeof EVENTS)[number];

const NUMBERS: ReadonlyMap<TraceEvent, number> = new Map(EVENTS.map((event, number) => [event, number]));
/** The log keeps its newest lines. */
const MAX_LINES = 20_000;

/** Makes the text of a trace. Only the verification code of the repository has one. */
export interface Renderer {
  /** One line for each message in the frame. */
  frame(payload: Uint8Array, replicas: number): readonly string[];
  record(position: number, header: Uint8Array): string;
}

export class Trace {
  /** Null: the trace keeps no text. */
  readonly renderer: Renderer | null;
  #a = 0x12345678;
  #b = 0x9abcdef0;
  events = 0;
  readonly #nowUs: () => number;
  readonly #lines: string[] | null;

  constructor(nowUs: () => number, renderer: Renderer | null) {
    this.#nowUs = nowUs;
    this.renderer = renderer;
    this.#lines = renderer === null ? null : [];
  }

  note(event: TraceEvent, replica: number, detail: number, more = 0): void {
    this.events++;
    this.#mix(((NUMBERS.get(event) ?? 0) << 8) ^ replica);
    this.#mix(this.#nowUs());
    this.#mix(detail);
    this.#mix(more);
  }

  /** The event with all its bytes. */
  noteBytes(event: TraceEvent, replica: number, bytes: Uint8Array): void {
    const hash = hashBytes(bytes);
    this.note(event, replica, hash >>> 0, Math.floor(hash / 0x1_0000_0000));
  }

  log(line: string): void {
    if (this.#lines === null) return;
    if (this.#lines.length >= MAX_LINES) this.#lines.shift();
    this.#lines.push(`${(this.#nowUs() / 1000).toFixed(3).padStart(10)} ${line}`);
  }

  lines(): readonly string[] {
    return this.#lines ?? [];
  }

  /** 16 hex digits. */
  hash(): string {
    return hex(this.#a) + hex(this.#b);
  }

  #mix(value: number): void {
    const low = value | 0;
    const high = (value / 0x1_0000_0000) | 0;
    this.#a = Math.imul(this.#a ^ low ^ Math.imul(high, 0x27d4eb2f), 0x9e3779b1);
    this.#a ^= this.#a >>> 15;
    this.#b = Math.imul(this.#b + low, 0x85ebca77) ^ this.#a;
    this.#b = (this.#b << 13) | (this.#b >>> 19);
  }
}

function hex(value: number): string {
  return (value >>> 0).toString(16).padStart(8, "0");
}
