/** Which commands and scripts a full node runs. The rules are those of Redis for `maxmemory` (D12). */
import { PURPOSE, type Purpose } from "../../values/purpose.ts";
import type { Command } from "../plans/command-table.ts";

/** The writes without the flag denyoom that can leave more data than they found. */
const GROWING: ReadonlyMap<string, Purpose> = new Map([
  ...["rename", "renamenx", "move"].map((name) => [name, PURPOSE.tolerated] as const),
  ...["xreadgroup", "xclaim", "xautoclaim", "smove"].map((name) => [name, PURPOSE.consumes] as const),
]);

export function purposeOfCommand({ spec: { name, flags } }: Command): Purpose {
  return flags.includes("denyoom") ? PURPOSE.adds : (GROWING.get(name) ?? PURPOSE.removes);
}

/** A script may add data if it has the flag allow-oom. One without a shebang may if its first write adds none. */
export class ScriptPurposes {
  /** Null: the first write decides. */
  mayAdd: boolean | null = null;

  of(command: Command): Purpose {
    const purpose = purposeOfCommand(command);
    if (command.spec.flags.includes("write")) this.mayAdd ??= purpose !== PURPOSE.adds;
    return purpose === PURPOSE.adds && this.mayAdd === true ? PURPOSE.tolerated : purpose;
  }
}
