/**
 * SLOWLOG: the newest slow commands, in limited number. An entry contains the command's name and keys, but no values.
 */
import { clientBytes, type Key } from "../../base/key.ts";
import { MAX_SLOW_ENTRIES } from "../../config/parameters.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import type { Entrance } from "../../services/monitoring/entrance.ts";
import type { ClientFacts } from "./client.ts";
import type { Settings } from "./settings.ts";
import type { LatencyEvents } from "./latency-events.ts";
import type { User } from "./users.ts";

export interface SlowEntry {
  readonly id: number;
  readonly atSeconds: number;
  readonly durationUs: number;
  readonly words: readonly string[];
  readonly address: string;
  readonly clientName: string;
  readonly user?: string | undefined;
}

/** The slow runs of one command. */
export interface SlowGroup {
  readonly name: string;
  count: number;
  sumUs: number;
  slowest: SlowEntry;
}

/** The keys of other users' commands are shown only to a user who may read all keys. */
export function visibleWords({ words, user }: SlowEntry, reader: User | null): readonly string[] {
  return reader?.rights.seesAll === true || reader?.name === user ? words : words.slice(0, 1);
}

const SHOWN_KEYS = 8;
const SHOWN_CHARACTERS = 128;
const SHOWN_NAME = 64;
const PERIOD_SECONDS = 1800;

export class SlowLog {
  /**
   * Oldest first. Old entries are dropped in batches, which keeps `add` cheap: under overload, it runs for most
   * commands.
   */
  #entries: SlowEntry[] = [];
  #nextId = 0;
  #most = 0;
  /** Of this period and the one before. On a slow disk, ordinary writes push every other entry out within a moment. */
  #groups = [new Map<string, SlowGroup>()];
  #period = 0;

  /** A name can occur twice. */
  groupsAt(seconds: number): SlowGroup[] {
    this.#age(seconds);
    return this.#groups.flatMap((groups) => [...groups.values()]);
  }

  #age(seconds: number): void {
    const period = Math.floor(seconds / PERIOD_SECONDS);
    if (period === this.#period) return;
    this.#groups = [new Map<string, SlowGroup>(), ...this.#groups.slice(0, period === this.#period + 1 ? 1 : 0)];
    this.#period = period;
  }

  #addToGroup(entry: SlowEntry): void {
    const [name = ""] = entry.words;
    this.#age(entry.atSeconds);
    const group = this.#groups[0]?.get(name) ?? { name, count: 0, sumUs: 0, slowest: entry };
    if (group.count++ === 0) this.#groups[0]?.set(name, group);
    group.sumUs += entry.durationUs;
    if (entry.durationUs > group.slowest.durationUs) group.slowest = entry;
  }

  /** Newest first. */
  get entries(): readonly SlowEntry[] {
    return this.#entries.slice(-this.#most).toReversed();
  }

  add(entry: Omit<SlowEntry, "id">, most: number): void {
    const { atSeconds, durationUs, words, address, clientName, user } = entry;
    const numbered = { id: this.#nextId++, atSeconds, durationUs, words, address, clientName, user };
    this.#entries.push(numbered);
    this.#addToGroup(numbered);
    this.#most = Math.min(most, MAX_SLOW_ENTRIES);
    if (this.#entries.length >= 2 * this.#most) this.trim(most);
  }

  trim(most: number): void {
    this.#most = Math.min(most, MAX_SLOW_ENTRIES);
    if (most === 0) for (const groups of this.#groups) groups.clear();
    this.#entries = this.#most === 0 ? [] : this.#entries.slice(-this.#most);
  }
}

interface SlowObservers {
  readonly settings: Settings;
  readonly slowLog: SlowLog;
  readonly latencyEvents: LatencyEvents;
}

/** Records a slow reply to `client`. */
export function noteSlow(
  { settings, slowLog, latencyEvents }: SlowObservers,
  client: ClientFacts,
  command: Command,
  keys: readonly Key[],
  durationUs: number,
): void {
  const atSeconds = Math.floor(Date.now() / 1000);
  const { latencyThresholdMs } = settings;
  const durationMs = Math.floor(durationUs / 1000);
  if (latencyThresholdMs > 0 && durationMs >= latencyThresholdMs) latencyEvents.add("command", atSeconds, durationMs);
  if (settings.slowLogEntries === 0 || command.spec.flags.includes("skip_slowlog")) return;
  const { name } = command.spec;
  const words = name.includes("|") ? name.split("|") : [name];
  addKeys(words, keys);
  const clientName = startOf(client.name, SHOWN_NAME);
  slowLog.add(
    { atSeconds, durationUs, words, address: client.remoteAddress, clientName, user: client.user?.name },
    settings.slowLogEntries,
  );
}

/** The same log for the calls of the library, in this process and at clients. */
export function slowCallsOf({ settings, slowLog }: SlowObservers): NonNullable<Entrance["noteDuration"]> {
  return {
    isSlow: (durationUs) => durationUs >= settings.slowerThanUs && settings.slowLogEntries > 0,
    note: ({ name, keys, furtherKeys, durationUs, address, user }) => {
      const [words, atSeconds] = [[`plogdb.${name}`], Math.floor(Date.now() / 1000)];
      addKeys(words, keys, furtherKeys);
      slowLog.add({ atSeconds, durationUs, words, address, clientName: "", user }, settings.slowLogEntries);
    },
  };
}

/** The first characters of a text, as a copy: a slice would keep all of it in memory, for example a large key. */
function startOf(text: string, characters: number): string {
  return text.length <= characters ? text : Buffer.from(text.slice(0, characters), "latin1").toString("latin1");
}

function addKeys(words: string[], keys: readonly Key[], furtherKeys = 0): void {
  for (const key of keys.length > SHOWN_KEYS ? keys.slice(0, SHOWN_KEYS) : keys) {
    const text = clientBytes(key);
    const more = text.length - SHOWN_CHARACTERS;
    words.push(more > 0 ? `${startOf(text, SHOWN_CHARACTERS)}... (${more} more bytes)` : text);
  }
  const hidden = Math.max(0, keys.length - SHOWN_KEYS) + furtherKeys;
  if (hidden > 0) words.push(`... (${hidden} more keys)`);
}
