/**
 * HSCAN, SSCAN and ZSCAN. A cursor is a hash of a name, so it is valid at every node and across any changes. As in
 * Redis, a compact structure is returned in one step.
 */
import type { ScanStep } from "../../../values/structures/member-hash.ts";
import type { DataHandler } from "../../plans/data-plan.ts";
import type { DataType } from "./data-types.ts";
import { writeItems } from "./shapes.ts";
import { command, refuse, SYNTAX, type Words } from "../../plans/words.ts";
import { matchesWithin, MAX_MATCH_STEPS } from "../../../values/key-lists.ts";

const USUAL = { pattern: "*", count: 10 };
/** A larger COUNT is reduced to this. */
const MAX_COUNT = 10_000;

interface Scannable<Item> {
  readonly size: number;
  isCompact(): boolean;
  scan(cursor: number, count: number): ScanStep<Item>;
}

function optionsOf(words: Words): typeof USUAL {
  let { pattern, count } = USUAL;
  for (let at = 3; at < words.length; at += 2) {
    if (words.oneOf(at, ["match", "count"]) === "match") pattern = words.text(at + 1);
    else count = Math.min(MAX_COUNT, words.integer(at + 1));
    if (count < 1) refuse(SYNTAX);
  }
  return { pattern, count };
}

/** No usual pattern needs more, so such work does not count towards the limit. */
const STEPS_PER_BYTE = 8;

export function scanning<Item, Structure extends Scannable<Item>>(
  type: DataType<Structure>,
  whole: (structure: Structure) => readonly Item[],
  textsOf: (item: Item) => readonly [name: string, value?: string],
): DataHandler {
  return command((words) => {
    const cursor = Number(words.cursor(2));
    return type.plan(words, (structure, out) => {
      const { pattern, count } = structure.size === 0 ? USUAL : optionsOf(words);
      const step =
        cursor === 0 && structure.isCompact() ? { items: whole(structure), cursor } : structure.scan(cursor, count);
      const all = step.items.map(textsOf);
      const work = { steps: all.reduce((steps, [name]) => steps + STEPS_PER_BYTE * name.length, MAX_MATCH_STEPS) };
      const matching = all.filter(([name]) => matchesWithin(pattern, name, work));
      out.array(2);
      out.latin1(String(step.cursor));
      writeItems(out, matching.flat());
    });
  });
}
