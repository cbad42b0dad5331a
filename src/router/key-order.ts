/**
 * The order of operations on each key: a write waits for everything before it, a read for the writes before it. So
 * calls that a caller makes one after the other take effect in that order, although each travels on its own.
 *
 * Writes that wait for the same key begin together, in their order. Otherwise a client that pipelines writes of one key
 * would wait for a round trip for each of them.
 */
import type { Key } from "../base/key.ts";
import { TransientMap } from "../base/transient-map.ts";

/** The key of a call. A call that keeps no order has a number of its own instead. */
export type QueueName = Key | number;

export interface OrderedCall {
  readonly queue: QueueName;
  readonly isWrite: boolean;
  /** Size of its operation. */
  readonly bytes: number;
}

/** Limits for writes that begin together. A single larger one begins alone. */
const MOST_TOGETHER = 1000;
const MOST_BYTES = 1 << 20;

interface Queue<Call> {
  /** Calls that have begun and not ended. */
  active: number;
  isWriting: boolean;
  waiting: Call[];
}

export class KeyOrder<Call extends OrderedCall> {
  readonly #queues = new TransientMap<QueueName, Queue<Call>>();
  readonly #begin: (together: readonly Call[]) => void;

  /** `begin` is called with a read, or with writes of one key. `end` must follow once for each call. */
  constructor(begin: (together: readonly Call[]) => void) {
    this.#begin = begin;
  }

  /** True if calls on the key wait, or have begun and not ended. */
  has(key: QueueName): boolean {
    return this.#queues.has(key);
  }

  /** Adds a call. `begin` may be called for it before this returns. */
  enter(call: Call): void {
    const queue = this.#queueOf(call.queue);
    if (queue.active === 0 && queue.waiting.length === 0) this.#start(queue, [call], call);
    else if (queue.waiting.push(call) === 1) this.#next(queue);
  }

  /** Records a write of the key that has begun elsewhere. No call on the key begins until `end` follows. */
  hold(key: QueueName): void {
    const queue = this.#queueOf(key);
    queue.active++;
    queue.isWriting = true;
  }

  #queueOf(key: QueueName): Queue<Call> {
    let queue = this.#queues.get(key);
    if (queue === undefined) {
      queue = { active: 0, isWriting: false, waiting: [] };
      this.#queues.set(key, queue);
    }
    return queue;
  }

  /** Records the end of a call that had begun, or of a hold. */
  end(key: QueueName): void {
    const queue = this.#queues.get(key);
    if (queue === undefined) return;
    if (--queue.active === 0) queue.isWriting = false;
    this.#continue(key, queue);
  }

  /** Removes a call that has not begun. */
  leave(call: Call): void {
    const queue = this.#queues.get(call.queue);
    const at = queue?.waiting.indexOf(call) ?? -1;
    if (queue === undefined || at < 0) return;
    queue.waiting.splice(at, 1);
    this.#continue(call.queue, queue);
  }

  #continue(key: QueueName, queue: Queue<Call>): void {
    this.#next(queue);
    if (queue.active === 0 && queue.waiting.length === 0) this.#queues.delete(key);
  }

  #next(queue: Queue<Call>): void {
    for (let first = queue.waiting[0]; first !== undefined; first = queue.waiting[0]) {
      if (queue.isWriting || (first.isWrite && queue.active > 0)) return;
      this.#start(queue, queue.waiting.splice(0, first.isWrite ? lengthTogether(queue.waiting) : 1), first);
    }
  }

  #start(queue: Queue<Call>, together: readonly Call[], { isWrite }: Call): void {
    queue.isWriting = isWrite;
    queue.active += together.length;
    this.#begin(together);
  }
}

/** The number of writes at the head of the queue that may begin together. */
function lengthTogether(waiting: readonly OrderedCall[]): number {
  let bytes = 0;
  const end = waiting.findIndex((call, at) => {
    bytes += call.bytes;
    return !call.isWrite || at === MOST_TOGETHER || (at > 0 && bytes > MOST_BYTES);
  });
  return end < 0 ? waiting.length : end;
}
