/** Checks passwords against the scrypt hashes of the configuration, within bounds on the time that this takes. */
import { createHmac, randomBytes } from "node:crypto";
import { type PasswordHash, verifyPassword } from "../../config/password.js";

/** This many checks run at once, and MAX_WAITING more wait. Further ones are rejected. */
const MAX_RUNNING = 2;
const MAX_WAITING = 64;
/**
 * Correct passwords are cached as keyed hashes, so that scrypt runs once per password. The HMAC key exists only in this
 * process.
 */
const MAX_CACHED = 1000;

export type Verdict = "ok" | "wrong" | "busy";

export class PasswordChecks {
  readonly #secret = randomBytes(32);
  readonly #cached = new Set<string>();
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  async verify(password: string, hashes: readonly PasswordHash[]): Promise<Verdict> {
    const keyed = ({ hash }: PasswordHash): string =>
      createHmac("sha256", this.#secret).update(hash).update(password).digest("base64");
    if (hashes.some((hash) => this.#cached.has(keyed(hash)))) return "ok";
    if (this.#waiting.length >= MAX_WAITING) return "busy";
    if (this.#running < MAX_RUNNING) this.#running++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      for (const hash of hashes) {
        if (!(await verifyPassword(password, hash))) continue;
        if (this.#cached.size >= MAX_CACHED) this.#cached.clear();
        this.#cached.add(keyed(hash));
        return "ok";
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
