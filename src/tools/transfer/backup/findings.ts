/** Names the keys that a restore would change, has deleted, or finds unequal to the backup. */
import type { Place } from "../../../backup/restore/key-writer.ts";
import type { Finding } from "../../../backup/restore/restore.ts";
import { textOf } from "../../../backup/restore/selection.ts";
import type { Output } from "../../common/output.ts";

/** So many keys are named, and as many again that the backup lacks. With --json, all are. */
const MOST_NAMED = 100;
const LACKED: readonly Finding[] = ["extra", "delete", "deleted"];

export class Findings {
  readonly #output: Output;
  readonly #saved: string[] = [];
  readonly #lacked: string[] = [];
  #unnamed = 0;

  constructor(output: Output) {
    this.#output = output;
  }

  add(finding: Finding, place: Place): void {
    const [key, { database }] = [textOf(place.key), place];
    const isUnequal = finding === "different" || finding === "missing";
    const isResult = isUnequal || finding === "extra" || finding === "deleted";
    if (isUnequal) this.#output.event("different", { key, database, isMissing: finding === "missing" });
    else if (isResult) this.#output.event(finding, { key, database });
    else this.#output.event("would", { action: finding, key, database });
    const lines = LACKED.includes(finding) ? this.#lacked : this.#saved;
    if (lines.length === MOST_NAMED) this.#unnamed++;
    else lines.push(`${isResult ? "  " : "would "}${finding}: ${JSON.stringify(key)} in database ${database}`);
  }

  print(): void {
    for (const line of [...this.#saved, ...this.#lacked].sort()) this.#output.line(line);
    if (this.#unnamed > 0) this.#output.line(`and ${this.#unnamed} more, which --json names`);
  }
}
