/**
 * Users of the RESP port and their rights. Without configured users, every connection has the default user, who may do
 * everything. A configuration file must then keep the port on loopback, unless it sets `tls.clientCa` or
 * `protectedMode: false`. With configured users, each connection must authenticate (AUTH, or HELLO ... AUTH).
 */
import { createHmac, randomBytes } from "node:crypto";
import { type Role, type UserEntry, verifyPassword } from "../../config/index.js";

export interface User {
  readonly name: string;
  readonly role: Role;
}

/**
 * A password check needs much CPU time. This many run at once, and MAX_WAITING more wait. Further ones are rejected.
 */
const MAX_RUNNING = 2;
const MAX_WAITING = 64;
/**
 * Correct passwords are cached as keyed hashes, so that scrypt runs once per password. The HMAC key exists only in this
 * process.
 */
const MAX_CACHED = 1000;

const DEFAULT_USER: User = { name: "default", role: "admin" };
const RANK: Readonly<Record<Role, number>> = { read: 0, write: 1, admin: 2 };

export type Verdict = "ok" | "wrong" | "busy";

export class Users {
  #entries: ReadonlyMap<string, UserEntry> = new Map();
  readonly #secret = randomBytes(32);
  readonly #cachedHashes = new Set<string>();
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(entries: readonly UserEntry[]) {
    this.replace(entries);
  }

  /** Replaces the users after the configuration was read again. */
  replace(entries: readonly UserEntry[]): void {
    const before = this.#entries;
    // An unchanged user stays the same object, so that its connections remain open.
    this.#entries = new Map(entries.map((entry) => [entry.name, sameAs(entry, before.get(entry.name)) ?? entry]));
    this.#cachedHashes.clear();
  }

  get areConfigured(): boolean {
    return this.#entries.size > 0;
  }

  /** True if the configuration names this user. */
  has(name: string): boolean {
    return this.#entries.has(name);
  }

  /** The user of a new connection. Null: it must authenticate first. */
  get initial(): User | null {
    return this.areConfigured ? null : DEFAULT_USER;
  }

  /** The present state of a user. Null: there is no such user. */
  find(name: string): User | null {
    return this.areConfigured ? (this.#entries.get(name) ?? null) : DEFAULT_USER;
  }

  /** Calls `done` once, after this call has returned. An unknown name takes as long as a wrong password. */
  verify(name: string, password: string, done: (verdict: Verdict) => void): void {
    const entry = this.#entries.get(name);
    const keyedHash = createHmac("sha256", this.#secret).update(`${name}\0${password}`).digest("base64");
    if (entry !== undefined && this.#cachedHashes.has(keyedHash)) {
      queueMicrotask(() => done("ok"));
      return;
    }
    const [any] = this.#entries.values();
    const against = entry ?? any;
    if (against === undefined || this.#waiting.length >= MAX_WAITING) {
      queueMicrotask(() => done(against === undefined ? "wrong" : "busy"));
      return;
    }
    const run = (): void => {
      this.#running++;
      const check = async (): Promise<Verdict> => {
        const isRight = await verifyPassword(password, against.password);
        // The configuration can have changed in the meantime.
        if (!isRight || entry === undefined || this.#entries.get(name) !== entry) return "wrong";
        if (this.#cachedHashes.size >= MAX_CACHED) this.#cachedHashes.clear();
        this.#cachedHashes.add(keyedHash);
        return "ok";
      };
      const finish = (verdict: Verdict): void => {
        this.#running--;
        this.#waiting.shift()?.();
        done(verdict);
      };
      check().then(finish, () => {
        finish("busy"); // scrypt got no memory
      });
    };
    if (this.#running < MAX_RUNNING) run();
    else this.#waiting.push(run);
  }
}

function sameAs({ role, password }: UserEntry, old: UserEntry | undefined): UserEntry | null {
  if (old === undefined || old.role !== role) return null;
  return old.password.hash.equals(password.hash) && old.password.salt.equals(password.salt) ? old : null;
}

export function mayDo(user: User, role: Role): boolean {
  return RANK[user.role] >= RANK[role];
}
