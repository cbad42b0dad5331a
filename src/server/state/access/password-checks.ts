/** Checks passwords against the scrypt hashes of the configuration, within bounds on the time that this takes. */
import { createHmac, randomBytes } from "node:crypto";
import { type PasswordHash, verifyPassword } from "../../../config/password.ts";

/** This many checks run at once, and MAX_WAITING more wait. Further ones are rejected. Equal logins share one check. */
const MAX_RUNNING = 2;
const MAX_WAITING = 64;
/**
 * Correct passwords are cached as keyed hashes, so that scrypt runs once per password. The HMAC key exists only in this
 * process.
 */
const MAX_CACHED = 1000;

/** The hash that matches, or why there is none. */
export type Verdict = PasswordHash | "wrong" | "busy";

export class PasswordChecks {
  readonly #secret = randomBytes(32);
  readonly #cached = new Set<string>();
  readonly #underWay = new Map<string, Promise<Verdict>>();
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  /** The name separates the checks of unknown users, whose time must not show that they have the same decoy. */
  verify(name: string, password: string, hashes: readonly PasswordHash[]): Promise<Verdict> {
    const keyed = hashes.map(({ hash }) =>
      createHmac("sha256", this.#secret).update(hash).update(password).digest("base64"),
    );
    const known = hashes.find((_, at) => this.#cached.has(keyed[at] ?? ""));
    if (known !== undefined) return Promise.resolve(known);
    const login = `${keyed.join()} ${name}`;
    const check =
      this.#underWay.get(login) ?? this.#check(password, hashes, keyed).finally(() => this.#underWay.delete(login));
    this.#underWay.set(login, check);
    return check;
  }

  async #check(password: string, hashes: readonly PasswordHash[], keyed: readonly string[]): Promise<Verdict> {
    if (this.#waiting.length >= MAX_WAITING) return "busy";
    if (this.#running < MAX_RUNNING) this.#running++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      for (const [at, hash] of hashes.entries()) {
        if (!(await verifyPassword(password, hash))) continue;
        if (this.#cached.size >= MAX_CACHED) this.#cached.clear();
        this.#cached.add(keyed[at] ?? "");
        return hash;
      }
      return "wrong";
    } catch {
      return "busy"; // scrypt got no memory
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}
