/** The cliffs that stay, each with its cause. Any other one fails the sweep. */
import type { Cliff } from "./cliffs.ts";

/** A pattern for the name of the line and the size, such as "batch 6-hdd cold 16". */
export const KNOWN_CLIFFS: readonly (readonly [where: RegExp, cause: string])[] = [
  [
    /^(batch|MSET|SET\+pipeline) 6-\w+ cold /,
    "An overwrite of several groups reads its old values, because shares and intents must hold them (G1).",
  ],
  [/^DEL \S+ cold /, "DEL of several keys is a run, which loads them. Only `deletePrefix` deletes blindly (T26)."],
  [
    /^batch \S+ keys 4096$/,
    "A commit of 2,048 keys or more takes intents, 256 at a time, in place of one joint commit.",
  ],
  [
    /^(lock|election) \S+ hot /,
    "A lock that is handed over also needs the writes of its line, and these conflict with each other.",
  ],
  [
    /^(batch|batch\+hashes|MSET|\S*SET\+pipeline|EVAL\+keys) 6-hdd conflicts /,
    "Staged commits that lose remove their intents and claim their keys. No single key is contended enough for forwarding (H1). These lines lie just below the limit.",
  ],
  [
    /^transaction(\+batch)? \S+ (conflicts|hot) /,
    "Transactions that read what others write must take turns. At different nodes, each turn costs a lost commit, claims and a further run.",
  ],
];

export function causeOf({ name, size }: Cliff): string | undefined {
  return KNOWN_CLIFFS.find(([where]) => where.test(`${name} ${size}`))?.[1];
}
