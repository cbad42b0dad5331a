/** Tells the source of one stream which keys it must report. One call runs at a time, so the source sees them in order. */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { Naming } from "./change-source.ts";

/** A call takes no further key beyond this size. */
const CALL_BYTES = 64 << 10;
const KEY_BYTES = 16;

export interface FilterHost {
  readonly clock: Clock;
  /** False: it is unknown which keys the source has. */
  send(naming: Omit<Naming, "stream">, done: (isDone: boolean) => void): void;
  /** The source reports the later changes of this key, but has not reported the earlier ones. */
  onNamed(key: Key): void;
  /** The filter is of no more use. */
  onFailed(): void;
}

export class StreamFilter {
  readonly #host: FilterHost;
  /** What the source has after the present call. */
  readonly #named = new Set<Key>();
  readonly #toAdd = new Set<Key>();
  readonly #toDrop = new Set<Key>();
  #isBusy = false;

  constructor(host: FilterHost) {
    this.#host = host;
  }

  add(key: Key): void {
    this.#toDrop.delete(key);
    if (this.#named.has(key)) return;
    this.#toAdd.add(key);
    this.flush();
  }

  /** It stays named until the next call, because its waiter often returns at once. */
  delete(key: Key): void {
    this.#toAdd.delete(key);
    if (this.#named.has(key)) this.#toDrop.add(key);
  }

  flush(): void {
    if (this.#isBusy || this.#toAdd.size + this.#toDrop.size === 0) return;
    this.#isBusy = true;
    this.#host.clock.defer(() => this.#send());
  }

  #send(): void {
    const add = takeSome(this.#toAdd);
    const drop = takeSome(this.#toDrop);
    for (const key of add) this.#named.add(key);
    for (const key of drop) this.#named.delete(key);
    this.#host.send({ add, drop }, (isDone) => {
      if (!isDone) {
        this.#host.onFailed();
        return;
      }
      this.#isBusy = false;
      for (const key of add) this.#host.onNamed(key);
      if (this.#toAdd.size > 0) this.flush();
    });
  }
}

function takeSome(keys: Set<Key>): Key[] {
  const some: Key[] = [];
  let bytes = 0;
  for (const key of keys) {
    if (bytes > CALL_BYTES) break;
    bytes += key.length + KEY_BYTES;
    some.push(key);
    keys.delete(key);
  }
  return some;
}
