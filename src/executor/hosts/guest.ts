/** A call of another node at its host, and what a commit owes to the origins of its calls (H3, H5). */
import type { CallMessage, SeenKey } from "../../codec/call-message.ts";
import type { Receipt } from "../../values/transaction-fields.ts";
import { Latch } from "../latch.ts";
import type { CallResult } from "../run.ts";
import type { ReceiptHolders } from "../transactions/commits.ts";
import { MAX_TRAVEL_BYTES, MAX_TRAVEL_KEYS, type MessageOf, toText } from "./parts.ts";

export interface GuestOwner {
  tick(): number;
  send(node: string, message: CallMessage): void;
  /** Ends its job. No decision with the call may have been sent. */
  sendBack(guest: Guest): void;
}

export class Guest {
  readonly origin: string;
  readonly call: MessageOf<"call">;
  /** Of the last run. */
  result = "";
  changes: readonly SeenKey[] = [];
  seen: readonly SeenKey[] = [];
  /** The offer of that run, if it needs one. Its latch opens at the confirmation, or when the job has ended. */
  offer: { readonly count: number; readonly answered: Latch; sentTick: number } | null = null;
  readonly received = new Latch();
  readonly #owner: GuestOwner;
  #offers = 0;

  constructor(origin: string, call: MessageOf<"call">, owner: GuestOwner) {
    this.origin = origin;
    this.call = call;
    this.#owner = owner;
  }

  /** Keeps the result of a run. If that is too large to travel, the job ends. */
  onRun({ keys, value, isThrown }: CallResult): void {
    this.offer = null;
    const result = isThrown ? null : value;
    if (keys.length > MAX_TRAVEL_KEYS || bytesOf([keys, result]) > MAX_TRAVEL_BYTES) this.#owner.sendBack(this);
    else this.result = toText(result);
  }

  /** Returns the function that sends the offer. That has no effect after a further run. */
  prepareOffer(changes: readonly SeenKey[]): (receipt: Receipt) => void {
    const offer = (this.offer = { count: ++this.#offers, answered: new Latch(), sentTick: Infinity });
    return (receipt) => {
      if (this.offer !== offer) return;
      const { call, result } = this;
      offer.sentTick = this.#owner.tick();
      this.#owner.send(this.origin, { type: "offer", id: call.id, count: offer.count, receipt, result, changes });
    };
  }

  onConfirmed(count: number): void {
    if (this.offer?.count !== count) return;
    this.offer.sentTick = Infinity;
    this.offer.answered.open();
  }
}

/** About the size of plain data. Their JSON can be six times as long, and too long for a string. */
function bytesOf(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null) return 1;
  return Object.values(value).reduce((sum: number, item) => sum + bytesOf(item), 1);
}

/** The offers of one commit. */
export class Offers implements ReceiptHolders {
  readonly #senders: ((receipt: Receipt) => void)[] = [];
  readonly #answered: Latch[] = [];
  readonly #received: Latch[] = [];

  add(guest: Guest, changes: readonly SeenKey[]): void {
    this.#senders.push(guest.prepareOffer(changes));
    if (guest.offer !== null) this.#answered.push(guest.offer.answered);
    this.#received.push(guest.received);
  }

  onIssued(receipt: Receipt): void {
    for (const send of this.#senders) send(receipt);
  }

  /** Then each call is confirmed or has ended. */
  whenAnswered(then: () => void): void {
    Latch.whenAll(this.#answered, then);
  }

  whenReceived(then: () => void): void {
    Latch.whenAll(this.#received, then);
  }
}
