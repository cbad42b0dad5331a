/**
 * How many keys and bytes each prefix has. For each group, one member examines what it knows of all its keys, a few at a time.
 * Only the content of a page names its owner, so page-shares.ts divides the pages of each slot among their owners.
 */
import { z } from "zod";
import type { Clock } from "../../base/clock.ts";
import { slotOfName } from "../../base/hash-slot.ts";
import { isPageKey, type Key } from "../../base/key.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import type { ReachedParts } from "../../executor/reach.ts";
import type { KnownMap } from "../../node/index.ts";
import type { KeyService } from "../../replica/service.ts";
import type { NodeCalls } from "../common/node-calls.ts";
import { encodeMessage, keyShape } from "../common/node-message.ts";
import { nextTurn } from "../common/timers.ts";
import { PageShares, SlotPages } from "./page-shares.ts";

const KEYS_PER_STEP = 500;
const SILENCE_MS = 5000;
/** Of the names of all prefixes. Each counts with ROW_BYTES more. */
const MOST_BYTES = 8 << 20;
const ROW_BYTES = 64;

export interface UsageQuery {
  readonly prefix: Key;
  /** A longer prefix ends with the first of these texts. */
  readonly delimiters: readonly string[];
}

export type UsageRow = readonly [prefix: Key, keys: number, bytes: number];

const requestShape = z.object({ prefix: keyShape, delimiters: z.array(z.string().min(1)), group: z.int() });
const answerShape = z.union([z.literal("many"), z.array(z.tuple([keyShape, z.number(), z.number()])).readonly()]);
type Answer = readonly UsageRow[] | "many" | null;

const TOO_MANY: ListProblem = {
  code: "ERR",
  message: "there are too many prefixes; give a longer one, or another delimiter",
};

export interface UsageParts {
  readonly calls: NodeCalls;
  readonly clock: Clock;
  readonly service: KeyService & Pick<ReachedParts, "pages" | "commits">;
  readonly layout: KnownMap;
  readonly nodeId: string;
  readonly random: () => number;
}

class Tally {
  readonly #rows = new Map<Key, [prefix: Key, keys: number, bytes: number]>();
  #bytes = 0;

  add(prefix: Key, keys: number, bytes: number): void {
    const row = this.#rows.get(prefix);
    if (row !== undefined) [row[1], row[2]] = [row[1] + keys, row[2] + bytes];
    else if ((this.#bytes += prefix.length + ROW_BYTES) <= MOST_BYTES) this.#rows.set(prefix, [prefix, keys, bytes]);
  }

  get rows(): readonly UsageRow[] | "many" {
    return this.#bytes > MOST_BYTES ? "many" : [...this.#rows.values()];
  }
}

export class Usage {
  readonly #parts: UsageParts;
  /** A node examines its keys for one question at a time. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(parts: UsageParts) {
    this.#parts = parts;
    parts.calls.serve("usage", requestShape, ({ group, ...query }) => this.#inTurn(group, query));
  }

  /** The largest first. */
  async ofAll(query: UsageQuery): Promise<readonly UsageRow[] | ListProblem> {
    const groups = [...new Set(this.#parts.layout.ranges.map(({ group }) => group))];
    const tally = new Tally();
    for (const answer of await Promise.all(groups.map((group) => this.#ofGroup(group, query)))) {
      if (answer === null) return { code: "LOADING", message: "no node of a group can count its keys now" };
      if (answer === "many") return TOO_MANY;
      for (const row of answer) tally.add(...row);
    }
    const { rows } = tally;
    return rows === "many"
      ? TOO_MANY
      : rows.map(([prefix, keys, bytes]): UsageRow => [prefix, keys, Math.round(bytes)]).sort((a, b) => b[2] - a[2]);
  }

  async #ofGroup(group: number, query: UsageQuery): Promise<Answer> {
    const { layout, nodeId, service, calls } = this.#parts;
    const members = layout.membersOf(group).filter((id) => id === nodeId || service.isReachable(id));
    for (const id of members.toSorted((a, b) => Number(b === nodeId) - Number(a === nodeId))) {
      const ask = async (): Promise<Answer> =>
        (await calls.query("usage", [id], encodeMessage({ ...query, group }), answerShape, SILENCE_MS)).get(id) ?? null;
      const answer = await (id === nodeId ? this.#inTurn(group, query) : ask());
      if (answer !== null) return answer;
    }
    return null;
  }

  #inTurn(group: number, query: UsageQuery): Promise<Answer> {
    const answer = this.#last.then(() => this.#measure(group, query));
    this.#last = answer.catch(() => undefined);
    return answer;
  }

  /** Null: this node does not have all keys of the group. */
  async #measure(group: number, query: UsageQuery): Promise<Answer> {
    const { service, clock, random } = this.#parts;
    const [tally, slots] = [new Tally(), new Map<number, SlotPages>()];
    const count = (key: Key, keys: number, bytes: number): void => {
      if (key.startsWith(query.prefix)) tally.add(prefixOf(key, query), keys, bytes);
    };
    const visit = (key: Key, bytes: number): void => {
      if (!isPageKey(key)) {
        count(key, 1, key.length + bytes);
        return;
      }
      slots.getOrInsertComputed(slotOfName(key), () => new SlotPages()).add(key, key.length + bytes, random);
    };
    for (let place: bigint | null = 0n; place !== null;) {
      const keys = service.groupKeys(group);
      if (keys?.isComplete !== true) return null;
      place = keys.measure(place, KEYS_PER_STEP, visit).next;
      await nextTurn(clock);
    }
    for (const pages of slots.values()) {
      const shares = await new PageShares(service).divide(pages, query.prefix);
      if (shares === null) return null;
      for (const [owner, bytes] of shares) count(owner, 0, bytes);
    }
    return tally.rows;
  }
}

/** A key without a further delimiter counts for the prefix of the query. */
function prefixOf(key: Key, { prefix, delimiters }: UsageQuery): Key {
  let end = Infinity;
  for (const delimiter of delimiters) {
    const at = key.indexOf(delimiter, prefix.length);
    if (at >= 0) end = Math.min(end, at + delimiter.length);
  }
  return end === Infinity ? prefix : (key.slice(0, end) as Key); // it keeps the namespace
}

/** What people put between the parts of a key. */
export const DELIMITERS = ["/", ":"];
