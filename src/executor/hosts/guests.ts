/** Takes the calls of other nodes into the executor, and reports how each has ended. All state here may be lost at any time. */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { TransientMap } from "../../base/transient-map.ts";
import type { CallMessage, ReturnReason } from "../../codec/call-message.ts";
import { type Call, type CallFailure, type CallOutcome, UNDECIDED } from "../call.ts";
import type { Job } from "../job.ts";
import { Guest, type GuestOwner } from "./guest.ts";
import { bytesIn, CHECK_TICKS, fromText, type MessageOf, type Neighbours, silenceTicksOf } from "./parts.ts";
import type { Routes } from "./routes.ts";
import { hasTurn, isWriteBatch, runWriteBatch } from "../../values/write-batch.ts";

/** Further calls return to their origins. */
const MAX_GUESTS = 16_384;
const MAX_GUEST_BYTES = 64 << 20;

const UNFIT: CallFailure = { status: "thrown", error: null };

/** Turns what `Call.pack` has returned into a call. It may throw if the body is invalid. */
export type Unpack = (body: unknown, header: Pick<Call, "keys" | "access"> & { bytes: number }) => Call | "incomplete";

export interface GuestsParts {
  readonly clock: Clock;
  readonly requestTicks: number;
  readonly neighbours: Neighbours;
  readonly routes: Routes;
  /** A batch holds the key, or calls wait for it. */
  readonly isBusy: (key: Key) => boolean;
  /** Null: this node hosts only write batches. */
  readonly unpack: () => Unpack | null;
  readonly admit: (call: Call, guest: Guest, done: Job["done"]) => Job;
  readonly finish: (job: Job, failure: CallFailure) => void;
  /** See DeadlineOwner. */
  readonly reportEvents: (job: Job, tick: number) => void;
}

interface Stay {
  readonly guest: Guest;
  readonly job: Job;
  /** When the origin was last told of it. */
  toldTick: number;
}

export class Guests implements GuestOwner {
  readonly #parts: GuestsParts;
  /** A committed call stays until its origin has received the outcome. */
  readonly #stays = new TransientMap<string, Stay>();
  #bytes = 0;
  #isWatching = false;
  #isClosed = false;

  constructor(parts: GuestsParts) {
    this.#parts = parts;
  }

  tick(): number {
    return this.#parts.clock.tick();
  }

  send(node: string, message: CallMessage): void {
    this.#parts.neighbours.send(node, message);
  }

  sendBack({ call }: Guest): void {
    const stay = this.#stays.get(call.id);
    if (stay !== undefined) this.#parts.finish(stay.job, UNFIT);
  }

  receive(from: string, message: MessageOf<"call" | "confirm" | "recall" | "received">, tick: number): void {
    const stay = this.#stays.get(message.id);
    if (stay === undefined) {
      if (message.type === "call") this.#admit(new Guest(from, message, this), tick);
    } else if (message.type === "confirm") stay.guest.onConfirmed(message.count);
    else if (message.type === "recall") this.#parts.finish(stay.job, UNDECIDED);
    else if (message.type === "received") {
      stay.guest.received.open();
      if (stay.job.isOver) this.#remove(stay.guest);
    }
  }

  #admit(guest: Guest, tick: number): void {
    const { id, keys, way, body } = guest.call;
    const call = this.#callOf(guest.call);
    if (typeof call === "string") {
      this.send(guest.origin, { type: "returned", id, reason: call, lacksMajority: false });
      return;
    }
    if (way !== "foreign")
      for (const key of keys) this.#parts.routes.hot.onHosted(key, guest.origin, tick, this.#parts.isBusy(key));
    const job = this.#parts.admit(call, guest, (outcome) => this.#onEnded(guest, outcome));
    this.#stays.set(id, { guest, job, toldTick: tick });
    this.#bytes += body.length;
    this.#watch();
  }

  #callOf({ body, keys, access }: MessageOf<"call">): Call | ReturnReason {
    if (this.#stays.size >= MAX_GUESTS || this.#bytes > MAX_GUEST_BYTES) return "refused";
    const packed = fromText(body);
    const header = { keys, access, bytes: bytesIn(packed) };
    if (isWriteBatch(packed))
      return { ...header, passesTurns: hasTurn(packed), run: (keyspace) => runWriteBatch(packed, keyspace) };
    try {
      return this.#parts.unpack()?.(packed, header) ?? "refused";
    } catch {
      return "unfit";
    }
  }

  #onEnded(guest: Guest, outcome: CallOutcome): void {
    const { origin, call, offer, changes, seen } = guest;
    const { id, keys } = call;
    const [tick, stay] = [this.tick(), this.#stays.get(id)];
    if (outcome.status === "ok") {
      const hot = [...keys.entries()].filter(([, key]) => this.#parts.routes.hot.get(key, tick)).map(([at]) => at);
      this.send(origin, { type: "done", id, result: offer === null ? guest.result : null, changes, seen, hot });
    } else {
      const reason = outcome.status === "thrown" ? "unfit" : outcome.status === "unknown" ? "unknown" : "refused";
      this.send(origin, {
        type: "returned",
        id,
        reason,
        lacksMajority: "code" in outcome && outcome.code === "NOQUORUM",
      });
    }
    if (outcome.status !== "ok" || offer === null) this.#remove(guest);
    else if (stay !== undefined) stay.toldTick = tick;
    offer?.answered.open();
  }

  #remove({ call }: Guest): void {
    if (!this.#stays.has(call.id)) return;
    this.#stays.delete(call.id);
    this.#bytes -= call.body.length;
  }

  /** The check follows the input of its turn, as that of the trips does. */
  #watch(): void {
    const { clock } = this.#parts;
    if (this.#isWatching || this.#isClosed) return;
    this.#isWatching = true;
    clock.after(CHECK_TICKS, () => clock.defer(this.#check));
  }

  readonly #check = (): void => {
    const { routes, requestTicks, finish } = this.#parts;
    const [tick, silenceTicks] = [this.tick(), silenceTicksOf(requestTicks)];
    this.#isWatching = false;
    for (const stay of [...this.#stays.values()]) {
      const { guest, job, toldTick } = stay;
      const isUnanswered = tick - (guest.offer?.sentTick ?? Infinity) > silenceTicks;
      const isTooLate = isUnanswered || this.#canReturnDirectly(guest);
      if (job.isOver) {
        if (tick - toldTick > silenceTicks) this.#remove(guest); // the sweep ends the record
      } else if (guest.call.way !== "direct" && (isTooLate || routes.isGone(guest.origin, tick)))
        finish(job, UNDECIDED);
      else if (tick - toldTick > silenceTicks / 3) {
        stay.toldTick = tick;
        this.#parts.reportEvents(job, tick);
        this.send(guest.origin, {
          type: "working",
          id: guest.call.id,
          ageMs: Math.round(job.clock.silenceAt(tick)),
        });
      }
    }
    if (this.#stays.size > 0) this.#watch();
  };

  /** Its origin is late, and has sent it before it knew that. Later calls with offers are those that need them (H6). */
  #canReturnDirectly({ origin, call, offer }: Guest): boolean {
    if (!this.#parts.neighbours.health.hasJustBecomeLate(origin)) return false;
    return call.access === "write" && !call.mayWait && offer?.sentTick !== Infinity;
  }

  close(): void {
    this.#isClosed = true;
    for (const { job, guest } of [...this.#stays.values()])
      if (guest.call.way !== "direct") this.#parts.finish(job, UNDECIDED);
  }
}
