/** Limits for the stream commands whose work can be a multiple of both their request and their stream. */
import type { ReplyData } from "../../plans/reply-data.ts";
import { byteBudget, checkChanges, checkElements } from "../../plans/work-limits.ts";

const INSTEAD = "a smaller COUNT, or fewer ids";
/** The least that the protocol adds to a part of a reply. */
const FRAME_BYTES = 4;

/** Each pending entry repeats the names of its group and its consumer. */
export function checkPending(count: number, group: string, consumer = ""): void {
  checkChanges(count, INSTEAD);
  byteBudget(INSTEAD)(count * (group.length + consumer.length));
}

/** Adds up the entries of one reply. A request can name the same stream many times. */
export class ReplySize {
  #entries = 0;
  readonly #spend = byteBudget(INSTEAD);

  add(entries: readonly ReplyData[]): void {
    this.#entries += entries.length;
    checkElements(this.#entries, INSTEAD);
    this.#spend(bytesOf(entries));
  }
}

function bytesOf(reply: ReplyData): number {
  let bytes = FRAME_BYTES + (typeof reply === "string" ? reply.length : 0);
  if (Array.isArray(reply)) for (const item of reply as readonly ReplyData[]) bytes += bytesOf(item);
  return bytes;
}
