/**
 * While a list must show one moment, each member that has answered for it notes the matching keys that get a record
 * (L11). Notes lie in memory. If they are lost or incomplete, the list begins again.
 */
import type { Key } from "../../base/key.ts";
import { LimitError } from "../../values/errors.ts";
import { type KeyFilter, NameFilter } from "../../values/key-lists.ts";

/** Notes that nobody has asked for during this time are dropped: their list has lost its node. */
const LIFE_MS = 120_000;
const MOST_FILTERS = 1024;
/** For the further patterns of one call, all keys of the database are noted. So it cannot use up the filters, or slow each write. */
export const MOST_FILTERS_OF_LIST = 32;
/** Of the names that one filter has noted since they were last taken. */
const MOST_BYTES = 4 << 20;
const KEY_BYTES = 32;

export interface NotesHost {
  readonly context: { readonly tick: number; readonly incarnation: number };
  /** Differs after keys of the database may have changed without records: by a flush, or at another group. */
  stateOf(database: number): string;
  /** Submits the open batch. The result says whether all records up to now have reached the index. */
  submit(): () => boolean;
  /** From now on, calls `onRecord` before each record. Null: no longer. */
  listen(onRecord: ((key: Key) => void) | null): void;
}

export interface Noting {
  /** No other notes of this replica have it, also after a restart. */
  readonly id: string;
  /** The list may use the index only then. */
  readonly showsEarlierRecords: () => boolean;
}

interface Bounds {
  readonly low: string;
  readonly high: string;
}

interface Notes extends Noting {
  /** Only keys within them are noted (L12). */
  readonly bounds: Bounds | undefined;
  readonly list: string;
  readonly names: NameFilter;
  readonly database: number;
  readonly state: string;
  readonly keys: Set<Key>;
  bytes: number;
  untilTick: number;
}

export class ListNotes {
  readonly #host: NotesHost;
  /** By list and filter. */
  readonly #all = new Map<string, Notes>();
  #count = 0;

  constructor(host: NotesHost) {
    this.#host = host;
  }

  /** Begins to note, unless an earlier question of the list has. Null: too many lists are under way. */
  begin(list: string, asked: KeyFilter, span?: Bounds): Noting | null {
    const host = this.#host;
    const { tick, incarnation } = host.context;
    const nameOf = ({ database, pattern, visible }: KeyFilter, bounds?: Bounds): string =>
      JSON.stringify([list, database, pattern, visible, bounds?.low, bounds?.high]);
    this.#drop(({ untilTick }) => untilTick < tick);
    const own = [...this.#all.values()].filter((notes) => notes.list === list);
    // The later pages of a span share the notes of its first one.
    const wanted = span && (own.find(({ bounds }) => bounds !== undefined && covers(bounds, span))?.bounds ?? span);
    const isExact = own.length < MOST_FILTERS_OF_LIST || this.#all.has(nameOf(asked, wanted));
    const filter = isExact ? asked : { database: asked.database };
    const bounds = isExact ? wanted : undefined;
    const name = nameOf(filter, bounds);
    if (!this.#all.has(name) && this.#all.size >= MOST_FILTERS) return null;
    const notes = this.#all.get(name) ?? {
      id: `${incarnation}.${++this.#count}`,
      showsEarlierRecords: host.submit(),
      ...{ list, names: new NameFilter(filter), database: filter.database, state: host.stateOf(filter.database) },
      ...{ bounds, keys: new Set<Key>(), bytes: 0, untilTick: 0 },
    };
    notes.untilTick = tick + LIFE_MS;
    this.#all.set(name, notes);
    host.listen(this.#onRecord);
    return notes;
  }

  /** The matching keys that have got a record since the notes began, or were last taken. Null: that is not known. */
  take(id: string): Key[] | null {
    const notes = [...this.#all.values()].find((one) => one.id === id);
    if (notes === undefined || notes.state !== this.#host.stateOf(notes.database)) return null;
    const keys = [...notes.keys];
    notes.keys.clear();
    notes.bytes = 0;
    try {
      return keys.filter((key) => notes.names.matches(key));
    } catch (error) {
      if (error instanceof LimitError) return null;
      throw error;
    }
  }

  end(list: string): void {
    this.#drop((notes) => notes.list === list);
  }

  /** It lies on the path of a write, so it compares only the fixed start of the patterns. */
  readonly #onRecord = (key: Key): void => {
    for (const notes of this.#all.values()) {
      const { bounds } = notes;
      const mayMatch = bounds === undefined ? notes.names.mayMatch(key) : bounds.low <= key && key < bounds.high;
      if (mayMatch && !notes.keys.has(key)) {
        notes.keys.add(key);
        notes.bytes += key.length + KEY_BYTES;
      }
      if (notes.bytes > MOST_BYTES || notes.untilTick < this.#host.context.tick) this.#drop((one) => one === notes);
    }
  };

  #drop(isOver: (notes: Notes) => boolean): void {
    for (const [name, notes] of this.#all) if (isOver(notes)) this.#all.delete(name);
    if (this.#all.size === 0) this.#host.listen(null);
  }
}

function covers(outer: Bounds, inner: Bounds): boolean {
  return outer.low <= inner.low && inner.high <= outer.high;
}
