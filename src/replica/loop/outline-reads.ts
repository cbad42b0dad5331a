/**
 * Reads the bytes of outlines for the key instances that need them (P36). Such an instance goes on working meanwhile.
 * The messages that it could not handle are delivered again afterwards, which the network could do as well.
 */
import type { Key } from "../../base/key.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { decodeEntry, type Entry } from "../../paxos/entry.ts";
import { fillOutline } from "../../paxos/outline.ts";
import type { Input } from "../../paxos/step.ts";
import type { InstanceTable, OpenInstance } from "./instance-table.ts";
import { type Loader, removeMessagesFrom } from "./loader.ts";

/** Further messages are dropped. */
const MAX_REPEATED = 64;

interface Need {
  /** The outlines that are being read, or will be at the end of this turn. */
  readonly outlines: Set<Entry>;
  readonly messages: Input[];
}

interface Parts {
  readonly instances: InstanceTable;
  readonly loader: Loader;
  readonly enqueue: (key: Key, input: Input) => void;
  /** The instance has a damaged record, and nothing on its way to the disk. */
  readonly onUnreadable: (open: OpenInstance) => void;
}

export class OutlineReads {
  readonly #parts: Parts;
  readonly #needs = new Map<OpenInstance, Need>();
  #due: (readonly [OpenInstance, Entry])[] = [];
  #unreadable: (readonly [OpenInstance, Entry])[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Such an instance stays in memory. Otherwise its messages would find the outline again. */
  has(open: OpenInstance): boolean {
    return this.#needs.size > 0 && this.#needs.has(open);
  }

  /** The step of `input` has lacked the bytes of these outlines. */
  add(open: OpenInstance, outlines: readonly Entry[], input: Input): void {
    const need = this.#needs.getOrInsertComputed(open, () => ({ outlines: new Set(), messages: [] }));
    if (input.type === "message" && need.messages.length < MAX_REPEATED) need.messages.push(input);
    for (const outline of outlines) {
      if (!need.outlines.has(outline)) this.#due.push([open, outline]);
      need.outlines.add(outline);
    }
  }

  /** Reads begin only now, because a later message of the turn can bring the bytes. Returns true if any has begun. */
  endTurn(): boolean {
    if (this.#unreadable.length > 0) this.#giveUpUnreadable();
    if (this.#due.length === 0) return false;
    for (const [open, outline] of this.#due.splice(0)) {
      if (!this.#holds(open, outline)) this.#end(open, outline);
      else this.#parts.loader.read(open.instance.key, outline.position, (value) => this.#onRead(open, outline, value));
    }
    return true;
  }

  #holds(open: OpenInstance, outline: Entry): boolean {
    const { key, plog } = open.instance;
    return this.#parts.instances.peek(key) === open && (plog.chosen === outline || plog.acceptedEntry === outline);
  }

  #onRead(open: OpenInstance, outline: Entry, value: Uint8Array | null): void {
    const entry = value === null ? null : decodeEntry(value);
    if (entry !== null) fillOutline(open.instance.plog, entry);
    if (this.#holds(open, outline)) this.#unreadable.push([open, outline]);
    else this.#end(open, outline);
  }

  #giveUpUnreadable(): void {
    for (const [open, outline] of this.#unreadable.splice(0)) {
      const { durable, writes, quarantined } = open.instance;
      const isNeeded = this.#holds(open, outline) && !quarantined;
      if (isNeeded && durable < writes) this.#unreadable.push([open, outline]);
      else {
        if (isNeeded) this.#parts.onUnreadable(open);
        this.#end(open, outline);
      }
    }
  }

  #end(open: OpenInstance, outline: Entry): void {
    const need = this.#needs.get(open);
    need?.outlines.delete(outline);
    if (need === undefined || need.outlines.size > 0) return;
    this.#needs.delete(open);
    for (const input of [...need.messages, { type: "tick" } as const]) this.#parts.enqueue(open.instance.key, input);
  }

  /** Drops messages that the peer sent before its loss (P31). */
  fencePeer(replica: ReplicaId): void {
    for (const { messages } of this.#needs.values()) removeMessagesFrom(messages, replica, (input) => input);
  }

  clear(): void {
    this.#needs.clear();
    this.#due = [];
    this.#unreadable = [];
  }
}
