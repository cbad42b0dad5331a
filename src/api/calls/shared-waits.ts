/** The watches of one key that have seen the same version share one wait at the node. */
import type { Key } from "../../base/key.ts";
import { copyOfVersioned, type Versioned } from "./versioned.ts";

type Found = Versioned | null;
type WaitForChange = (key: Key, version: number, signal: AbortSignal) => Promise<Found>;

interface Member {
  readonly resolve: (found: Found) => void;
  readonly reject: (error: unknown) => void;
  /** It has joined after the request was made. */
  isLate: boolean;
}

interface Wait {
  readonly members: Set<Member>;
  readonly request: AbortController;
}

export class SharedWaits {
  readonly #waitForChange: WaitForChange;
  readonly #waits = new Map<string, Wait>();

  constructor(waitForChange: WaitForChange) {
    this.#waitForChange = waitForChange;
  }

  /** `signal` is not aborted yet, and belongs to this call alone. */
  wait(key: Key, version: number, signal: AbortSignal): Promise<Found> {
    const name = `${version} ${key}`;
    const wait = this.#waits.getOrInsertComputed(name, () => ({ members: new Set(), request: new AbortController() }));
    return new Promise((resolve, reject) => {
      const member: Member = { resolve, reject, isLate: wait.members.size > 0 };
      wait.members.add(member);
      signal.addEventListener("abort", () => {
        if (!wait.members.delete(member)) return;
        reject(new Error("the watch has ended"));
        if (wait.members.size > 0) return;
        this.#waits.delete(name);
        wait.request.abort();
      });
      if (!member.isLate) void this.#run(name, wait, key, version);
    });
  }

  /** An absent key has no version. So a late member may have seen a later absence than the answer, and needs a new request. */
  async #run(name: string, { members, request }: Wait, key: Key, version: number): Promise<void> {
    try {
      while (members.size > 0) {
        const found = await this.#waitForChange(key, version, request.signal);
        for (const member of members) {
          if (version === 0 && member.isLate) member.isLate = false;
          else if (members.delete(member)) member.resolve(members.size === 0 ? found : found && copyOfVersioned(found));
        }
      }
    } catch (error) {
      for (const member of members) member.reject(error);
      members.clear();
    }
    if (!request.signal.aborted) this.#waits.delete(name);
  }
}
