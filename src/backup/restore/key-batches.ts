/** Collects the strings, deletions and small structures that a job writes at the same time, and sends many with one request. */
import { ByteWriter } from "../../base/cursor.ts";
import { isStructure, type KeyValue, writeKeyValue } from "../../codec/key-value.ts";
import { nextTurn } from "../../storage/real-timers.ts";
import { type Guard, MOST_NAMES, type RequestOf, type Written, WRITTEN } from "../cluster/calls.ts";

/** A structure is small if it has one part of at most this size. */
export const SMALL_PART_BYTES = 4 << 10;

const REQUESTS_PER_QUEUE = 2;
/** A node proposes each structure of a request on its own. With more of them, its rounds would time out and be repeated. */
const MOST_KEYS = { "write-all": 96, "set-all": MOST_NAMES } as const;
/** A request ends with the value that reaches this size. */
const REQUEST_BYTES = 256 << 10;

export type BatchRequest = RequestOf<"write-all" | "set-all">;

export interface WriteMode {
  readonly replaces: boolean;
  /** For a string or a deletion. */
  readonly guard?: Guard;
}

interface Waiting {
  readonly item: KeyValue;
  readonly resolve: (written: Written) => void;
  readonly reject: (error: unknown) => void;
}

interface Queue {
  readonly request: BatchRequest;
  readonly waiting: Waiting[];
  requests: number;
}

export interface BatchSender {
  readonly job: string;
  /** The same number for keys that go to the same connection. */
  wayOf(item: KeyValue): number;
  /** Returns the bytes of the answer. */
  send(first: KeyValue, count: number, request: BatchRequest, items: Uint8Array): Promise<Uint8Array>;
}

export class KeyBatches {
  readonly #sender: BatchSender;
  readonly #queues = new Map<string, Queue>();

  constructor(sender: BatchSender) {
    this.#sender = sender;
  }

  /** An absent item deletes its key. The keys that are being written must differ. */
  write(item: KeyValue, { replaces, guard = "past" }: WriteMode): Promise<Written> {
    const { job } = this.#sender;
    const call = isStructure(item) ? "write-all" : "set-all";
    const name = `${this.#sender.wayOf(item)} ${call} ${replaces} ${guard}`;
    const queue = this.#queues.getOrInsertComputed(name, () => ({
      request: call === "set-all" ? { call, job, replaces, guard } : { call, job, replaces },
      waiting: [],
      requests: 0,
    }));
    return new Promise((resolve, reject) => {
      queue.waiting.push({ item, resolve, reject });
      if (queue.requests < REQUESTS_PER_QUEUE) void this.#drain(queue);
    });
  }

  async #drain(queue: Queue): Promise<void> {
    queue.requests++;
    await nextTurn();
    while (queue.waiting.length > 0) await this.#sendFirst(queue);
    queue.requests--;
  }

  async #sendFirst({ request, waiting }: Queue): Promise<void> {
    const out = new ByteWriter();
    let count = 0;
    for (const { item } of waiting) {
      writeKeyValue(out, item);
      if (++count === MOST_KEYS[request.call] || out.length >= REQUEST_BYTES) break;
    }
    const sent = waiting.splice(0, count);
    if (sent[0] === undefined) return;
    try {
      const answer = await this.#sender.send(sent[0].item, count, request, out.view());
      for (const [at, { resolve }] of sent.entries()) resolve(WRITTEN[answer[at] ?? 0] ?? "again");
    } catch (error) {
      // The job ends, so the keys behind these need not fail one request at a time.
      for (const { reject } of sent.concat(waiting.splice(0))) reject(error);
    }
  }
}
