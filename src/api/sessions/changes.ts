/** The changes that a node reports to one client. While that reads too slowly, they are dropped, and a gap follows (R4). */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { Notice } from "../client/protocol.ts";

const MOST_BYTES = 1 << 20;

export interface ChangesHost {
  readonly clock: Clock;
  isCongested(): boolean;
  /** False if its user has lost the right, or the node cannot tell. */
  mayReport(): boolean;
  notify(notice: Notice): void;
}

export class SessionChanges {
  readonly #host: ChangesHost;
  #keys: Key[] = [];
  #versions: number[] = [];
  #bytes = 0;
  #hasGap = false;
  #isScheduled = false;

  constructor(host: ChangesHost) {
    this.#host = host;
  }

  onChange(key: Key, version: number): void {
    this.#bytes += key.length;
    if (this.#bytes > MOST_BYTES) this.#hasGap = true;
    else {
      this.#keys.push(key);
      this.#versions.push(version);
    }
    this.#schedule();
  }

  onGap(): void {
    this.#hasGap = true;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#host.clock.defer(() => {
      this.#isScheduled = false;
      this.flush();
    });
  }

  /** Call it again when the client has caught up. */
  flush(): void {
    const [host, keys, versions] = [this.#host, this.#keys, this.#versions];
    if (keys.length === 0 && !this.#hasGap) return;
    [this.#keys, this.#versions, this.#bytes] = [[], [], 0];
    if (host.isCongested()) {
      this.#hasGap = true;
      return;
    }
    if (keys.length > 0 && host.mayReport()) host.notify(["changes", keys, versions]);
    else this.#hasGap = true;
    if (this.#hasGap) host.notify(["gap"]);
    this.#hasGap = false;
  }
}
