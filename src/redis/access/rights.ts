/** Decides what a user may do. Connections, scripts and HTTP all ask this class. Rights never change; a user gets new ones. */
import { globMatches } from "../../base/glob.ts";
import { clientBytes, DATABASES, databaseOf, type Key } from "../../base/key.ts";
import { SENTINEL_CHANNELS } from "../../base/sentinel-channels.ts";
import type { CommandRule } from "../plans/command-rule.ts";
import { firstKey, indexesOf, type KeyPlaces, lastKey } from "../plans/key-places.ts";
import type { Arguments } from "../resp/stored-arguments.ts";
import { type Need, needOf, READ, READ_WRITE, sortPatternAt, WRITE } from "./key-needs.ts";
import { EVERY_DATABASE, type Selector } from "./rules.ts";

export interface Denial {
  readonly reason: "command" | "database" | "key" | "channel";
  readonly object: string;
  /** How far the check came. Of several selectors, the one that came furthest is reported. */
  readonly rank: number;
  /** The whole error, if it is not the usual one. */
  readonly text?: string;
}

/** A selector's view of one command. */
interface Verdict {
  /** True, or the first arguments with which it is allowed. */
  readonly allowed: true | readonly string[];
  readonly keys: readonly { readonly places: KeyPlaces; readonly need: Need }[];
  readonly isSort: boolean;
}

const NO_KEYS: readonly Key[] = [];
const ALL_KEYS: Denial = { reason: "key", object: "*", rank: 2 };
const ofDatabase = (database: number | "*"): Denial => ({ reason: "database", object: String(database), rank: 1 });
const ofKey = (object: string, at: number): Denial => ({ reason: "key", object, rank: 2 + at });

/** Undefined unless the pattern has the form `prefix*`. */
export function prefixOfPattern(pattern: string): string | undefined {
  return /^([^*?[\\]*)\*$/.exec(pattern)?.[1];
}

class SelectorRights {
  readonly selector: Selector;
  /** The permission for every key. */
  readonly general: number;
  readonly #patterns: readonly { pattern: string; prefix: string | undefined; permission: number }[];
  readonly #verdicts = new Map<string, Verdict>();

  constructor(selector: Selector) {
    this.selector = selector;
    this.general = selector.keys.find(([pattern]) => pattern === "*")?.[1] ?? 0;
    this.#patterns = selector.keys.map(([pattern, permission]) => {
      return { pattern, prefix: prefixOfPattern(pattern), permission };
    });
  }

  hasDatabase(database: number): boolean {
    return ((this.selector.databases >> database) & 1) === 1;
  }

  hasKey(name: string, need: number): boolean {
    for (const { pattern, prefix, permission } of this.#patterns) {
      if ((permission & need) !== need) continue;
      if (prefix === undefined ? globMatches(pattern, name) : name.startsWith(prefix)) return true;
    }
    return false;
  }

  readsAllUnder(start: string): boolean {
    return this.#patterns.some(
      ({ prefix, permission }) => (permission & READ) !== 0 && prefix !== undefined && start.startsWith(prefix),
    );
  }

  /** As in Redis, a pattern is allowed only if a rule has the same text. */
  hasChannel(name: string, isPattern: boolean): boolean {
    return this.selector.channels.some((one) => one === "*" || (isPattern ? one === name : globMatches(one, name)));
  }

  hasEverything(need: number): boolean {
    return (this.general & need) === need && this.selector.databases === EVERY_DATABASE;
  }

  verdictOf(rule: CommandRule): Verdict {
    return this.#verdicts.get(rule.name) ?? this.#judge(rule);
  }

  #judge({ name, categories, keys }: CommandRule): Verdict {
    const names = ["@all", name, name.split("|")[0], ...categories];
    let allowed: true | string[] = [];
    for (const word of this.selector.commands) {
      if (names.includes(word.slice(1))) allowed = word.startsWith("+") || [];
      else if (allowed !== true && word.startsWith(`+${name}|`)) allowed.push(word.slice(name.length + 2));
    }
    const needs = this.general === READ_WRITE ? [] : keys.map((places) => ({ places, need: needOf(name, places) }));
    const verdict = { allowed, keys: needs, isSort: name === "sort" || name === "sort_ro" };
    this.#verdicts.set(name, verdict);
    return verdict;
  }

  denial(rule: CommandRule, args: Arguments, database: number, planned: readonly Key[]): Denial | null {
    const { allowed, keys, isSort } = this.verdictOf(rule);
    if (allowed !== true && !(args.argc > 1 && allowed.includes(args.latin1(1).toLowerCase())))
      return { reason: "command", object: rule.name, rank: 0 };
    if (rule.keys.length > 0 && !this.hasDatabase(database)) return ofDatabase(database);
    for (const { places, need } of keys) {
      const denial = this.#ofPlaces(places, args, need(args));
      if (denial !== null) return denial;
    }
    const at = isSort && (this.general & READ) === 0 ? sortPatternAt(args) : -1;
    if (at >= 0) {
      const text = `ERR ${args.latin1(at - 1).toUpperCase()} option of SORT denied due to insufficient ACL permissions.`;
      return { ...ofKey(args.latin1(at), args.argc), text };
    }
    const denial = rule.reach === "nothing" ? null : this.#ofReach(rule, args, database);
    return denial ?? (planned.length === 0 ? null : this.#ofPlanned(rule, args, planned));
  }

  #ofPlaces(places: KeyPlaces, args: Arguments, need: number): Denial | null {
    const first = firstKey(places, args, 0);
    // An option such as STORE can be repeated.
    const option = places.last >= 0 ? places.keyword : undefined;
    const last = option === undefined ? lastKey(places, args, first) : args.argc - 1;
    for (let at = first; at <= last; at += places.step) {
      if (option !== undefined && !args.is(at - 1, option)) continue;
      if (!this.hasKey(args.latin1(at), need)) return ofKey(args.latin1(at), at);
    }
    return null;
  }

  /** A handler can find other keys than the row names: in another database, or behind a word that looks like an option. */
  #ofPlanned({ keys }: CommandRule, args: Arguments, planned: readonly Key[]): Denial | null {
    let named: ReadonlySet<string> | undefined;
    for (const key of planned) {
      if (!this.hasDatabase(databaseOf(key))) return ofDatabase(databaseOf(key));
      const name = clientBytes(key);
      if (this.hasKey(name, READ_WRITE)) continue;
      named ??= new Set(keys.flatMap((places) => indexesOf(places, args, 0).map((at) => args.latin1(at))));
      if (!named.has(name)) return ofKey(name, args.argc);
    }
    return null;
  }

  #ofReach({ reach, categories }: CommandRule, args: Arguments, database: number): Denial | null {
    switch (reach) {
      case "nothing":
      case "filtered":
        return null;
      case "channel":
      case "channels":
      case "patterns":
        for (let at = 1; at < (reach === "channel" ? 2 : args.argc); at++) {
          const object = args.latin1(at);
          if (reach !== "channel" && SENTINEL_CHANNELS.has(object)) continue;
          if (!this.hasChannel(object, reach === "patterns")) return { reason: "channel", object, rank: 2 + at };
        }
        return null;
      case "selected": {
        const selected = Number(args.latin1(1));
        return selected >= 0 && selected < DATABASES && !this.hasDatabase(selected) ? ofDatabase(selected) : null;
      }
      case "listed":
        return this.hasDatabase(database) ? null : ofDatabase(database);
      case "database":
      case "databases":
        if (reach === "databases" && this.selector.databases !== EVERY_DATABASE) return ofDatabase("*");
        if (!this.hasDatabase(database)) return ofDatabase(database);
        return (this.general & (categories.includes("@write") ? WRITE : READ)) === 0 ? ALL_KEYS : null;
      case "unstated":
        return this.hasEverything(READ_WRITE) && this.hasChannel("*", true) ? null : ALL_KEYS;
    }
  }
}

/** When so many rights of scripts are known, all are forgotten. */
const MAX_RECEIVED = 256;
const received = new Map<string, Rights>();

export class Rights {
  readonly user: string;
  /** These rights as plain data, for other threads and nodes. Null: everything is allowed. */
  readonly portable: string | null;
  /** The user may read all keys and channels. */
  readonly seesAll: boolean;
  /** The rules forbid nothing. */
  readonly isFree: boolean;
  readonly #selectors: readonly SelectorRights[];
  #ofPrefixes: Rights | undefined;

  constructor(user: string, selectors: readonly Selector[]) {
    this.user = user;
    this.#selectors = selectors.map((selector) => new SelectorRights(selector));
    const seeing = this.#selectors.filter((one) => one.hasEverything(READ) && one.hasChannel("*", true));
    this.isFree = seeing.some(
      ({ general, selector }) => general === READ_WRITE && selector.commands.join() === "+@all",
    );
    this.seesAll = seeing.length > 0;
    this.portable = this.isFree ? null : JSON.stringify([user, selectors]);
  }

  static from(portable: string): Rights {
    let rights = received.get(portable);
    if (rights !== undefined) return rights;
    if (received.size >= MAX_RECEIVED) received.clear();
    rights = new Rights(...(JSON.parse(portable) as [string, Selector[]])); // as the constructor wrote it
    received.set(portable, rights);
    return rights;
  }

  /** Null: the command is allowed. It has a valid number of arguments. `planned`: the keys of its plan, once there is one. */
  denial(rule: CommandRule, args: Arguments, database: number, planned = NO_KEYS): Denial | null {
    if (this.portable === null) return null;
    let furthest: Denial | null = null;
    for (const selector of this.#selectors) {
      const denial = selector.denial(rule, args, database, planned);
      if (denial === null) return null;
      if (furthest === null || denial.rank > furthest.rank) furthest = denial;
    }
    return furthest;
  }

  /**
   * These rights with only their patterns of the form `prefix*`. What they allow for a name, one selector allows for all keys that
   * begin with that name.
   */
  get ofPrefixes(): Rights {
    const narrowed = ({ selector }: SelectorRights): Selector => ({
      ...selector,
      keys: selector.keys.filter(([pattern]) => prefixOfPattern(pattern) !== undefined),
    });
    return (this.#ofPrefixes ??= new Rights(this.user, this.#selectors.map(narrowed)));
  }

  /** True if the command is allowed with some arguments. */
  mayRun(rule: CommandRule): boolean {
    return this.#selectors.map((one) => one.verdictOf(rule).allowed).some((may) => may === true || may.length > 0);
  }

  mayRead(key: Key): boolean {
    if (this.seesAll) return true;
    return this.#selectors.some((one) => one.hasDatabase(databaseOf(key)) && one.hasKey(clientBytes(key), READ));
  }

  /** True if one pattern of the form `~prefix*` covers all keys that begin like this one. */
  mayReadAllUnder(start: Key): boolean {
    return this.#selectors.some((one) => one.hasDatabase(databaseOf(start)) && one.readsAllUnder(clientBytes(start)));
  }

  get mayWriteAll(): boolean {
    return this.#selectors.some((one) => one.hasEverything(WRITE));
  }

  mayHear(name: string, kind: "channel" | "shard" | "pattern"): boolean {
    return SENTINEL_CHANNELS.has(name) || this.#selectors.some((one) => one.hasChannel(name, kind === "pattern"));
  }

  /** The patterns of the keys that lists may show. Undefined: all. */
  visibleKeys(database: number): readonly string[] | undefined {
    if (this.seesAll) return undefined;
    const all = this.#selectors.flatMap((one) => (one.hasDatabase(database) ? one.selector.keys : []));
    const patterns = all.flatMap(([pattern, permission]) => ((permission & READ) === 0 ? [] : [pattern]));
    return patterns.includes("*") ? undefined : patterns;
  }

  /** In the words of Redis. "brief" names no key or channel, because clients log their errors. */
  explain({ reason, object }: Denial, form: "brief" | "full"): string {
    if (reason === "command") return `User ${this.user} has no permissions to run the '${object}' command`;
    if (form === "brief") return `No permissions to access a ${reason}`;
    return `User ${this.user} has no permissions to access the '${object}' ${reason}`;
  }
}
