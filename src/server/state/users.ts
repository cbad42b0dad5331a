/**
 * The users of a server: those of its configuration, and those that ACL SETUSER has stored in the cluster. The configuration
 * wins, so its users are always a way in. Without any, "default" begins with all rights and no password. A configuration file
 * must then keep the port on loopback, unless it sets `tls.clientCa` or `protectedMode: false`.
 */
import { timingSafeEqual } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { type SavedUsers, savedUsersShape, USERS_SETTING } from "../../backup/saved-users.ts";
import { assert } from "../../base/assert.ts";
import { runTask, type Task } from "../../base/task.ts";
import type { Role, UserEntry } from "../../config/index.ts";
import type { PasswordHash } from "../../config/password.ts";
import { Rights } from "../../redis/access/rights.ts";
import { hashOf, newRules, type UserRules } from "../../redis/access/rules.ts";
import type { Command, CommandTable } from "../../redis/plans/command-table.ts";
import type { Doubt, Lease } from "../../services/common/lease.ts";
import { type Precondition, type SettingHost, SharedSetting } from "../../services/common/shared-setting.ts";
import { configuredRules } from "./access/configured-rules.ts";
import { PasswordChecks } from "./access/password-checks.ts";

/** The object lasts while its connections may stay open. Its fields follow the changes of its rules. */
export interface User {
  readonly name: string;
  readonly rules: UserRules;
  readonly rights: Rights;
  /** A summary of its commands. "admin": all. "write": some that write. */
  readonly role: Role;
  /** Null: it is not in the configuration. */
  readonly entry: UserEntry | null;
  /** Its rules are those that the cluster has stored, so another node can change them. */
  readonly isShared: boolean;
}

export interface Login {
  readonly user: User;
  /** The password of the configuration that the client has given. */
  readonly password?: PasswordHash | undefined;
}

/** These prepare a connection, or show why the node waits. So does SENTINEL. */
const BEFORE_USERS: ReadonlySet<string> = new Set([
  ...["auth", "hello", "quit", "reset", "ping", "echo", "select", "client|setname", "client|setinfo"],
  ...["multi", "discard", "info", "cluster|info", "replica|status", "replica|map", "replica|verify"],
]);

export const UNCONFIRMED =
  "this node cannot confirm the rights of the user, because no majority of the nodes that store the users answers";

export class Users {
  /** Called after users were changed or removed. */
  onChange: () => void = () => undefined;
  /** Called when `doubtAbout` has a new answer for the stored users. */
  onDoubt: () => void = () => undefined;
  readonly #commands: CommandTable;
  /** So long, the clients of a stored user wait for a lease. */
  readonly #patienceMs: number;
  readonly #checks = new PasswordChecks();
  readonly #open: UserRules;
  #configured: readonly (readonly [UserEntry, UserRules])[] = [];
  #stored: SavedUsers = [];
  #all = new Map<string, User>();
  #setting: SharedSetting<SavedUsers> | null = null;
  #lease: Lease | null = null;
  /** Logins that wait for the lease. */
  readonly #waiting: (() => void)[] = [];

  /** Throws an OpenError, as does `replace`. */
  constructor(entries: readonly UserEntry[], commands: CommandTable, patienceMs = 0) {
    this.#patienceMs = patienceMs;
    this.#commands = commands;
    this.#open = { ...configuredRules({ name: "default", role: "admin" }, commands), passwords: null };
    this.replace(entries);
  }

  open(host: SettingHost): Promise<void> {
    return new Promise((resolve) => runTask(host.clock, this.load(host), resolve));
  }

  /** Ends when the stored users are known. */
  *load(host: SettingHost): Task<void> {
    const setting: SharedSetting<SavedUsers> = new SharedSetting(
      USERS_SETTING,
      savedUsersShape,
      host,
      (stored, isLate) => {
        const wasOpen = this.initial !== null;
        this.#stored = stored;
        this.#rebuild();
        this.#lease?.keep(stored.length > 0);
        if (!isLate || !wasOpen || this.initial !== null) return;
        // The connections that came in without a password should not have.
        this.#all.delete("default");
        this.#rebuild();
      },
    );
    this.#setting = setting;
    this.#lease = setting.newLease(this.#patienceMs, () => this.#onLease());
    yield* setting.load();
  }

  #onLease(): void {
    for (const resume of this.#waiting.splice(0)) resume();
    this.onDoubt();
  }

  /** Null: this node has each change of the user that has been acknowledged (C53). */
  doubtAbout(user: User | null): Doubt | null {
    return user?.isShared === true ? (this.#lease?.doubt ?? null) : null;
  }

  /** Waits while `doubtAbout` is "asking". False: the rights of the user are not known. */
  async confirm(name: string): Promise<boolean> {
    while (this.doubtAbout(this.find(name)) === "asking")
      await new Promise<void>((resume) => this.#waiting.push(resume));
    return this.doubtAbout(this.find(name)) === null;
  }

  /** False during recovery, and on a new disk until other nodes have answered. Only the configuration counts then. */
  get areKnown(): boolean {
    return this.#setting?.isKnown === true;
  }

  /** False for a client that is "default" without a password, while the stored users might have other rules for it. */
  knowsRulesOf(user: User | null): boolean {
    return user?.entry !== null || this.areKnown;
  }

  /** False if the stored users might forbid the command. */
  mayRunYet(user: User | null, { spec }: Pick<Command, "spec">): boolean {
    return this.knowsRulesOf(user) || BEFORE_USERS.has(spec.name) || spec.name.startsWith("sentinel|");
  }

  close(): void {
    this.#setting?.close();
    this.#lease?.keep(false);
  }

  /** Replaces the users of the configuration. */
  replace(entries: readonly UserEntry[]): void {
    this.#configured = entries.map((entry) => [entry, configuredRules(entry, this.#commands)]);
    this.#rebuild();
  }

  /** Changes the stored users of these names. `change` and the result are null, or an error. */
  *update(
    names: readonly string[],
    change: (users: Map<string, UserRules>) => string | null,
    precondition?: Precondition,
  ): Task<string | null> {
    const setting = this.#setting;
    assert(setting !== null, "users change only at an open node");
    const problem = yield* setting.change((stored) => {
      const users = new Map(stored);
      return change(users) ?? [...users];
    }, precondition);
    if (problem !== null) return problem;
    const lacking = yield* setting.outlastLeases();
    // A node that has never stored "default" lets everybody in, and keeps no lease for that.
    if (lacking.length === 0 || !names.includes("default") || this.areConfigured) return null;
    return `UNKNOWN the change is stored, but ${lacking.join(", ")} may still admit clients as "default"; repeat it when all nodes answer`;
  }

  /** Also true if the configuration hides the stored user. */
  isStored(name: string): boolean {
    return this.#stored.some(([stored]) => stored === name);
  }

  /** The rules of a user that is not stored yet. */
  firstRules(name: string): UserRules {
    return name === "default" && !this.areConfigured ? this.#open : newRules();
  }

  #rebuild(): void {
    const wanted = new Map([["default", this.firstRules("default")], ...this.#stored]);
    // What was stored while the port was on loopback must not leave it open later.
    if (this.areConfigured && wanted.get("default")?.passwords === null) wanted.set("default", newRules());
    for (const [{ name }, rules] of this.#configured) wanted.set(name, rules);
    const stored = new Set(this.#stored.map(([name]) => name));
    this.#all = new Map([...wanted].map(([name, rules]) => [name, this.#userWith(name, rules, stored)]));
    this.onChange();
  }

  #userWith(name: string, rules: UserRules, stored: ReadonlySet<string>): User {
    const entry = this.#configured.find(([one]) => one.name === name)?.[0] ?? null;
    const old = this.#all.get(name);
    const isShut = name === "default" && this.areConfigured && old?.rules.passwords === null;
    const stays = old !== undefined && !isShut && continues(old.entry, entry);
    const isShared = entry === null && stored.has(name);
    if (stays && isDeepStrictEqual(old.rules, rules)) return Object.assign(old, { entry, isShared });
    const rights = new Rights(name, [rules.root, ...rules.selectors]);
    const all = this.#commands.withSubcommands;
    const allowed = all.filter(({ rule }) => rights.mayRun(rule));
    const role =
      allowed.length === all.length ? "admin" : allowed.some((one) => one.role === "write") ? "write" : "read";
    const user: User = { name, rules, rights, role, entry, isShared };
    return stays ? Object.assign(old, user) : user;
  }

  get areConfigured(): boolean {
    return this.#configured.length > 0;
  }

  get all(): readonly User[] {
    return [...this.#all.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** The user of a new connection. Null: it must authenticate first. */
  get initial(): User | null {
    const user = this.find("default");
    return user?.rules.isOn === true && user.rules.passwords === null ? user : null;
  }

  /** True if anything is forbidden to a client that does not log in. */
  get restrictsAnyone(): boolean {
    return restricts(this.find("default")?.rules ?? newRules());
  }

  find(name: string): User | null {
    return this.#all.get(name) ?? null;
  }

  mayRun(user: User | null, name: string): boolean {
    const command = this.#commands.byName(name);
    return command !== null && user?.rights.mayRun(command.rule) === true;
  }

  /** An unknown name takes as long as a wrong password. */
  async verify(name: string, password: string): Promise<Login | "wrong" | "busy" | "unconfirmed"> {
    if (this.doubtAbout(this.find(name)) !== null && !(await this.confirm(name))) return "unconfirmed";
    const user = this.find(name);
    const given = Buffer.from(hashOf(password));
    const isRight = user?.rules.passwords?.some((hash) => timingSafeEqual(Buffer.from(hash), given)) ?? true;
    if (user?.rules.isOn === true && isRight) return { user };
    const any = this.#configured[0]?.[0].password;
    if (any === undefined) return "wrong";
    const entry = user?.rules.isOn === true ? user.entry : null;
    const decoy = { ...any, hash: Buffer.alloc(any.hash.length) };
    const verdict = await this.#checks.verify(name, password, entry === null ? [decoy] : hashesOf(entry));
    if (typeof verdict === "string") return verdict;
    // The configuration can have changed in the meantime.
    return user !== null && this.isValid({ user, password: verdict }) ? { user, password: verdict } : "wrong";
  }

  /** False if the user was removed or replaced, or the configuration no longer has that password. */
  isValid({ user, password }: Login): boolean {
    if (this.find(user.name) !== user) return false;
    return (
      password === undefined ||
      user.entry === null ||
      hashesOf(user.entry).some(({ hash }) => hash.equals(password.hash))
    );
  }
}

/** For the rules of "default". */
export function restricts({ isOn, passwords, root, selectors }: UserRules): boolean {
  return !isOn || passwords !== null || !new Rights("default", [root, ...selectors]).isFree;
}

function hashesOf({ password, otherPasswords = [] }: UserEntry): readonly PasswordHash[] {
  return [password, ...otherPasswords];
}

/** A user stays the same while it keeps its role and one of its passwords. */
function continues(old: UserEntry | null, next: UserEntry | null): boolean {
  if (old === null || next === null) return old === next;
  return (
    old.role === next.role && hashesOf(old).some(({ hash }) => hashesOf(next).some((one) => one.hash.equals(hash)))
  );
}
