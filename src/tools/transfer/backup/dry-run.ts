/** `plogdb restore --dry-run`: says for each key what a restore would do. */
import { counted, type Output } from "../../common/output.js";
import type { KeyClient } from "./key-client.js";
import { compareKey, type Item, type Policy } from "./key-writer.js";
import { textOf } from "./selection.js";

/** So many keys that differ are named. With --json, all are. */
export const MOST_NAMED = 100;

export class DryRun {
  readonly #counts = { create: 0, replace: 0, keep: 0, equal: 0 };
  readonly #named: string[] = [];
  readonly #client: KeyClient;
  readonly #policy: Policy;
  readonly #output: Output;

  constructor(client: KeyClient, policy: Policy, output: Output) {
    this.#client = client;
    this.#policy = policy;
    this.#output = output;
  }

  async add(item: Item): Promise<void> {
    const found = await compareKey(this.#client, item);
    const ifDifferent = this.#policy === "replace" ? "replace" : "keep";
    const action = found === "equal" ? found : found === "absent" ? "create" : ifDifferent;
    this.#counts[action]++;
    if (action === "equal") return;
    const [key, { database }] = [textOf(item.key), item];
    this.#output.event("would", { action, key, database });
    if (this.#named.length < MOST_NAMED)
      this.#named.push(`would ${action}: ${JSON.stringify(key)} in database ${database}`);
  }

  report(others: Readonly<Record<"expired" | "users" | "libraries", number>>): void {
    const [{ create, replace, keep, equal }, output] = [this.#counts, this.#output];
    const more = create + replace + keep - this.#named.length;
    output.event("dry-run", { ...this.#counts, ...others });
    for (const line of this.#named.toSorted()) output.line(line);
    if (more > 0) output.line(`and ${more} more, which --json names`);
    output.line(`Nothing was written. The restore would create ${counted(create, "key")} and replace ${replace}.`);
    output.line(`Kept with another value: ${keep}. Equal: ${equal}. Expired since the backup: ${others.expired}.`);
    if (others.users + others.libraries > 0)
      output.line(`Also in the restore, and not compared: users ${others.users}, libraries ${others.libraries}.`);
  }
}
