/**
 * The stored form of a cluster map, in JSON. It has three variants:
 *
 * - Slots have never moved: `groups` with their slots.
 * - Slots have moved: `groups`, `ranges` and `nextGroup`.
 * - A group other than the first one keeps the map: `next` and `home` in place of `nextGroup` (M13).
 */
import { z } from "zod";
import { SLOTS } from "../base/hash-slot.ts";
import { isAlike, MAX_GROUPS_OF_NODE } from "./map-changes.ts";
import {
  BOOTSTRAP_GROUP,
  fixedMap,
  heldRange,
  homeOf,
  type PlacedGroup,
  type ClusterMap,
  type SlotRange,
} from "./cluster-map.ts";

const count = z.int().nonnegative();
const name = z.string().min(1);
const texts = z.array(z.string());
const address = z.object({ host: name, port: count });
const interval = z.object({ first: count, last: count.lt(SLOTS) }).refine(({ first, last }) => first <= last);
const members = z.array(name).min(1);

const rangeShape = z
  .object({
    first: count,
    group: count,
    stage: z.enum(["held", "copy", "close", "take"]).default("held"),
    to: z.int().min(-1).default(-1),
    wasMoved: z.boolean().default(false),
    token: count.min(1).exactOptional(),
    content: z.object({ digest: z.string(), horizon: count }).exactOptional(),
  })
  .refine(({ group, stage, to }) => to !== group && (to === -1) === (stage === "held"))
  .refine(({ stage, token }) => (token !== undefined) === (stage === "close" || stage === "take"))
  .refine(({ stage, content }) => (content !== undefined) === (stage === "take"));

const commonShape = z.object({
  version: count.min(1),
  drained: texts,
  home: count.exactOptional(),
  nodes: z
    .array(
      z.object({
        id: name,
        peer: address,
        client: address,
        clusterClientPort: count.exactOptional(),
        zone: z.string(),
      }),
    )
    .exactOptional(),
  placement: count.exactOptional(),
  lineage: z.string().exactOptional(),
  replacement: z.object({ node: z.string(), by: z.string() }).exactOptional(),
  order: z
    .object({
      groups: z.array(texts).min(1),
      pinned: z.array(interval.safeExtend({ members: texts })),
      isPaused: z.boolean(),
    })
    .exactOptional(),
});

const fixedShape = commonShape
  .extend({
    groups: z.array(interval.safeExtend({ number: count, space: count, members })),
    nextGroup: z.never().exactOptional(),
    next: z.never().exactOptional(),
  })
  .transform(
    ({ groups, ...common }): ClusterMap => ({ ...fixedMap(groups, common.version, common.drained), ...common }),
  );

const movedShape = commonShape
  .extend({
    groups: z.array(
      z.object({ number: count, isAdded: z.boolean().default(false), space: count, members, past: z.array(interval) }),
    ),
    ranges: z.array(rangeShape),
    nextGroup: count.exactOptional(),
    next: count.exactOptional(),
  })
  // Without either number, `validated` refuses the groups.
  .transform(({ next = 0, nextGroup = next, ranges, ...rest }): ClusterMap => {
    const lastOf = (at: number): number => (ranges[at + 1]?.first ?? SLOTS) - 1;
    return { ...rest, nextGroup, ranges: ranges.map((range, at) => ({ ...range, last: lastOf(at) })) };
  });

const mapShape = z.union([movedShape, fixedShape]);

export function mapText(map: ClusterMap): string {
  const { version, nextGroup, home, groups, ranges, drained, nodes, placement, lineage, replacement, order } = map;
  const others = { drained, nodes, placement, replacement };
  const fixed = fixedGroups(map);
  if (fixed !== null) return JSON.stringify({ version, groups: fixed, ...others });
  const numbers = homeOf(map) === BOOTSTRAP_GROUP ? { nextGroup } : { next: nextGroup, home };
  return JSON.stringify({ version, ...numbers, groups, ranges: ranges.map(shortRange), ...others, lineage, order });
}

/** The groups with their slots. Null if any slots have ever moved, or are about to move. */
export function fixedGroups({ nextGroup, groups, ranges, order }: ClusterMap): PlacedGroup[] | null {
  if (nextGroup !== groups.length || ranges.length !== groups.length || order !== undefined) return null;
  const fixed: PlacedGroup[] = [];
  for (const [i, { number, isAdded, space, members, past }] of groups.entries()) {
    const range = ranges[i];
    if (range === undefined || past.length > 0 || number !== i || isAdded) return null;
    if (!isAlike(range, heldRange(range, number, false))) return null;
    fixed.push({ number, space, members, first: range.first, last: range.last });
  }
  return fixed;
}

/** A range without its last slot, which follows from the next range, and without fields that have their usual value. */
function shortRange({ first, group, stage, to, wasMoved, token, content }: SlotRange): object {
  return {
    first,
    group,
    ...(stage === "held" ? {} : { stage, to }),
    ...(wasMoved ? { wasMoved } : {}),
    token,
    content,
  };
}

/** Null if the text is no valid map. */
export function parseMap(text: string): ClusterMap | null {
  let read: unknown;
  try {
    read = JSON.parse(text);
  } catch {
    return null;
  }
  const { data } = mapShape.safeParse(read);
  return data === undefined ? null : validated(data);
}

/** The map if its parts fit together, else null. */
function validated(map: ClusterMap): ClusterMap | null {
  const { nextGroup, groups, ranges } = map;
  const isInOrder = groups.every(({ number }, i) => number < nextGroup && number > (groups[i - 1]?.number ?? -1));
  // The groups of a node have different namespaces.
  const places = groups.flatMap(({ space, members }) => members.map((id) => `${String(space)} ${id}`));
  const arePlaced = groups.every(({ space }) => space < MAX_GROUPS_OF_NODE) && new Set(places).size === places.length;
  const numbers = new Set(groups.map(({ number }) => number));
  const isKnown = ({ group, stage, to }: SlotRange): boolean =>
    numbers.has(group) && (stage === "held" || numbers.has(to));
  const isWhole = numbers.has(homeOf(map)) && coversAllSlots(ranges) && ranges.every(isKnown);
  return isInOrder && arePlaced && isWhole ? map : null;
}

function coversAllSlots(ranges: readonly SlotRange[]): boolean {
  let next = 0;
  for (const { first, last } of ranges) {
    if (first !== next || last < first) return false;
    next = last + 1;
  }
  return next === SLOTS;
}
