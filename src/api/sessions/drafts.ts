/** Counts what the open transactions of one client make its node hold, and refuses further calls beyond a limit (R5). */
import { PlogError } from "../../base/plog-error.ts";
import { MAX_CALL_BYTES } from "../../executor/limits.ts";

/** One transaction may read the half of it, and write the other. */
export const MOST_DRAFT_BYTES = 2 * MAX_CALL_BYTES;
/** For the draft of a key, or a further step on it. */
const CALL_BYTES = 256;

/** The part of one run. */
export interface DraftShare {
  /** Counts a request of this length, or throws a PlogError. */
  admit(bytes: number): void;
  /** Counts what the run has loaded by now. */
  update(): void;
  release(): void;
}

export class Drafts {
  #bytes = 0;

  share(loadedBytes: () => number): DraftShare {
    let [sentBytes, counted, isReleased] = [0, 0, false];
    const update = (): void => {
      const own = isReleased ? 0 : sentBytes + loadedBytes();
      this.#bytes += own - counted;
      counted = own;
    };
    return {
      admit: (bytes) => {
        const more = CALL_BYTES + bytes;
        if (this.#bytes + more > MOST_DRAFT_BYTES) {
          const text = `the open transactions of a client read and write at most ${MOST_DRAFT_BYTES >> 20} MiB at a node`;
          throw new PlogError(counted + more > MOST_DRAFT_BYTES ? "TOO_LARGE" : "BUSY", text, "not-applied");
        }
        sentBytes += more;
        update();
      },
      update,
      release: () => {
        isReleased = true;
        update();
      },
    };
  }
}
