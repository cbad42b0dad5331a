/**
 * Decides which blocks of a survey break an acknowledgement, and names each fault. docs/operate/disks.md defines the
 * names.
 */
import { GROUP, Layout, offsetOf } from "./blocks.ts";
import type { Fault, FaultKind, OddBlock, Round, Survey } from "./rounds.ts";

/** A missing write with this many intact ones directly after it was not waiting in a cache: the disk has dropped it. */
const INTACT_WRITES = 256;

export class BlockModel {
  keys = 0;
  /** All writes up to this one must be on the disk. */
  #through = -1;

  /** Takes the rounds in their order, each with the survey that followed it. */
  judge({ plan, through: logged }: Round, { highest, round, odd = [] }: Survey): Fault[] {
    this.keys = plan.keys;
    // The log can lack the last acknowledgements. But a group begins only when the one before it is acknowledged.
    const begun = round === plan.round ? plan.first + Math.floor((highest - plan.first) / GROUP) * GROUP : 0;
    const through = Math.max(logged, begun - 1);
    // The first acknowledgement of a round also covers the interrupted writes of the round before.
    if (through >= plan.first) this.#through = through;
    const layout = new Layout(plan.keys);
    const strays = new Set(odd.map(({ stray }) => stray));
    const faults: Fault[] = [];
    const add = (kind: FaultKind, slot: number, serial: number, found: string): void => {
      faults.push({
        kind,
        serial,
        what: `block at byte ${offsetOf(slot)}: write ${serial} was acknowledged, ${found}`,
      });
    };
    const settled = Math.min(highest, this.#through);
    let cachedFrom = highest;
    for (const block of odd.toReversed()) {
      const { slot, oldest } = block;
      const serial = layout.newestIn(slot, settled);
      const wasCached = cachedFrom - serial <= INTACT_WRITES;
      if (wasCached) cachedFrom = serial;
      const damage = damageOf(block, serial, layout);
      if (damage !== null) add(damage.kind, slot, serial, damage.found);
      else if (oldest >= serial) continue;
      else if (strays.has(serial)) add("misplaced", slot, serial, "but went to another place");
      else if (serial < plan.first || oldest < serial - layout.slots)
        add("stale", slot, serial, `but the old write ${oldest} is back`);
      else if (wasCached) add("reordered", slot, serial, `and is missing, but the later write ${highest} is there`);
      else add("lost", slot, serial, "but never arrived");
    }
    for (let serial = highest + 1; serial <= Math.min(this.#through, highest + layout.slots); serial++) {
      if (!strays.has(serial)) add("lost", layout.slotOf(serial), serial, `but the disk ends with write ${highest}`);
    }
    return faults;
  }
}

/** A mix of the acknowledged write and a newer one is no damage: nobody promises that an interrupted write is atomic. */
function damageOf(
  { oldest, newest, stray, rest }: OddBlock,
  serial: number,
  layout: Layout,
): { kind: FaultKind; found: string } | null {
  if (stray >= 0) return { kind: "misplaced", found: `but data for byte ${offsetOf(layout.slotOf(stray))} are there` };
  if (rest === "garbage")
    return { kind: "corrupt", found: "but the block is unreadable, or has bytes that nobody wrote" };
  if (newest < 0) return { kind: "lost", found: "but the block is empty" };
  if (rest === "zeros" || (oldest < serial && oldest !== newest))
    return { kind: "torn", found: "but only some of its sectors are there" };
  return null;
}
