/** Counts what a transfer has not copied as it was, by reason, and remembers some keys of each reason for the report. */
import type { KeyValue } from "../../../codec/key-value.ts";
import { counted, type Output } from "../../common/output.ts";

/** Errors of servers can differ for each key. Further reasons are counted together. */
const MOST_REASONS = 50;
const SHOWN_KEY_BYTES = 60;

export type KeyPlace = Pick<KeyValue, "database" | "key">;

export class Tally {
  readonly #reasons = new Map<string, { count: number; readonly names: Set<string> }>();
  readonly #mostNames: number;
  total = 0;

  constructor(mostNames = 1) {
    this.#mostNames = mostNames;
  }

  add(reason: string, place?: KeyPlace): void {
    const why = this.#reasons.size < MOST_REASONS || this.#reasons.has(reason) ? reason : "other reasons";
    const entry = this.#reasons.getOrInsertComputed(why, () => ({ count: 0, names: new Set() }));
    if (place !== undefined && entry.names.size < this.#mostNames) entry.names.add(nameOf(place));
    entry.count++;
    this.total++;
  }

  get counts(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#reasons].map(([why, { count }]) => [why, count]));
  }

  /** Prints a line for each reason: `left out: 2 keys (list), such as "queue"`. */
  print(output: Output, title: string, noun = "key"): void {
    for (const [why, { count, names }] of this.#reasons) {
      const example = names.size === 0 ? "" : `, such as ${[...names].join(", ")}`;
      output.line(`${title}: ${counted(count, noun)} (${why})${example}`);
    }
  }

  /** Like `print`, with an event of that name if anything was counted. */
  report(output: Output, event: string, noun = "key"): void {
    const keys = [...this.#reasons.values()].flatMap(({ names }) => [...names]);
    if (this.total > 0) output.event(event, { count: this.total, reasons: this.counts, keys });
    this.print(output, event, noun);
  }
}

function nameOf({ database, key }: KeyPlace): string {
  const name = JSON.stringify(Buffer.from(key.slice(0, SHOWN_KEY_BYTES), "latin1").toString());
  return `${name}${key.length > SHOWN_KEY_BYTES ? "..." : ""}${database === 0 ? "" : ` in database ${database}`}`;
}
