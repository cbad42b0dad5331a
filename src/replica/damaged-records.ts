/**
 * What a node does about a damaged record (D19, P30):
 *
 * - The identity and other records of the node itself are written again from memory.
 * - A key with an instance in memory is not affected: its next record replaces the damaged one.
 * - For any other key, this replica becomes a learner. A read makes it fetch the chosen entry from the others.
 */
import { isReplicated, type Key } from "../base/key.ts";
import { IGNORE_REPLIES, type ReplySink } from "../values/keys.ts";
import type { TurnLoop } from "./loop/turn.ts";
import type { ReplicaParts } from "./parts.ts";
import { IDENTITY_KEYS } from "./peers/identity-record.ts";
import type { Losses } from "./peers/losses.ts";

interface DamageHost {
  readonly parts: ReplicaParts;
  readonly turns: TurnLoop;
  readonly losses: Losses;
  readonly isServing: boolean;
  readonly save: (done: () => void) => void;
  readonly read: (key: Key, sink: ReplySink, tag: number) => void;
  readonly onAlarm: (text: string) => void;
}

export function repairDamaged(host: DamageHost, key: Key, position: number): void {
  const { ranges, slotNotes, context } = host.parts;
  const where = `position ${String(position)}`;
  if ((IDENTITY_KEYS as readonly Key[]).includes(key)) {
    host.onAlarm(`damaged record: this node's identity, ${where}; it is written again from memory`);
    host.save(() => undefined);
    return;
  }
  if (!isReplicated(key)) {
    const isKept =
      slotNotes.rewrite(key) ||
      host.turns.joint.ledger.rewrite(key) ||
      ranges.databases.rewrite(key) ||
      ranges.rewrite(key, context.lossAll, host.turns.nextToken);
    host.onAlarm(`damaged record: a note of this node, ${where}; it is ${isKept ? "written again" : "deleted"}`);
    host.turns.schedule();
    return;
  }
  host.onAlarm(`damaged record: key ${JSON.stringify(key.slice(1))}, ${where}; ${host.losses.repairText}`);
  if (!host.turns.hasInstance(key) && host.isServing) host.read(key, IGNORE_REPLIES, 0);
}
