/** The result of `import --verify`, and its report. */
import { counted, type Output } from "../../common/output.ts";
import type { KeySet } from "../backup/key-set.ts";
import { type KeyPlace, Tally } from "./tally.ts";

/** missing: only in the source. additional: only in the cluster. */
export type Difference = "different" | "missing" | "additional";

export class Differences {
  readonly #tally = new Tally();
  readonly #omitted: KeySet;

  /** `omitted`: the keys of which the import has said that it leaves them out. They count as missing, and as no difference. */
  constructor(omitted: KeySet) {
    this.#omitted = omitted;
  }

  add(difference: Difference, place: KeyPlace): void {
    if (difference !== "missing" || !this.#omitted.has(place.database, place.key)) this.#tally.add(difference, place);
  }

  /** `more`: further fields of the event. Returns whether both sides are equal. */
  report(output: Output, compared: number, more: Readonly<Record<string, number>> = {}): boolean {
    const { different = 0, missing: lost = 0, additional = 0 } = this.#tally.counts;
    const missing = lost + this.#omitted.size;
    output.event("verified", { compared, different, missing, additional, ...more });
    const counts = `${different} different, ${missing} missing, ${additional} only in the cluster`;
    output.line(`Compared ${counted(compared, "key")} of both sides: ${counts}`);
    this.#tally.print(output, "not equal");
    if (additional > 0) {
      output.line("Keys that are only in the cluster were there before, or the old server has deleted them since.");
    }
    return this.#tally.total === 0;
  }
}
