/** The prefixes whose changes one client follows. Their rights are checked when they are added, and after a change of the rules. */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { ClientRights } from "../../services/hosted-node.ts";
import { spanOfPrefix } from "../../services/keys/ranges.ts";
import { MOST_OPEN, tooManyPrefixes } from "../client/protocol.ts";

export interface Follower {
  follow(prefix: Key): void;
  unfollow(prefix: Key, isLast: boolean): void;
}

export class FollowedPrefixes {
  readonly #rights: ClientRights;
  readonly #follower: Follower;
  readonly #all = new Set<Key>();
  /** Those that `#rules` forbid. */
  #forbidden = new Set<Key>();
  #rules: unknown;

  constructor(rights: ClientRights, follower: Follower) {
    this.#rights = rights;
    this.#follower = follower;
    this.#rules = rights.rules();
  }

  /** Throws a PlogError. */
  add(prefix: Key): void {
    this.#permit(prefix);
    if (this.#all.has(prefix)) return;
    if (this.#all.size >= MOST_OPEN) throw tooManyPrefixes();
    this.#all.add(prefix);
    this.#follower.follow(prefix);
  }

  delete(prefix: Key): void {
    this.#forbidden.delete(prefix);
    if (this.#all.delete(prefix)) this.#follower.unfollow(prefix, this.#all.size === 0);
  }

  clear(): void {
    for (const prefix of this.#all) this.delete(prefix);
  }

  /** False if the user has lost the right to one of them, or the node cannot tell. */
  mayReport(): boolean {
    if (!this.#rights.areRulesCertain()) return false;
    const rules = this.#rights.rules();
    if (rules !== this.#rules) {
      this.#rules = rules;
      this.#forbidden = new Set(this.#all.values().filter((prefix) => refusalOf(() => this.#permit(prefix)) !== null));
    }
    return this.#forbidden.size === 0;
  }

  /** Reports name the keys of the prefix, so they need the rights of its range. */
  #permit(prefix: Key): void {
    if (this.#rights.isFree()) return;
    for (const command of ["scan", "get"]) this.#rights.permitByRules(command, spanOfPrefix(prefix));
  }
}

export function refusalOf(check: () => void): PlogError | null {
  try {
    check();
    return null;
  } catch (error) {
    if (error instanceof PlogError) return error;
    throw error;
  }
}
