/**
 * The stored form of a cluster map, in JSON. It has three variants, so that an older program refuses a map that it
 * would misunderstand:
 *
 * - Slots have never moved: `groups` with their slots. All programs read this.
 * - Slots have moved: `groups`, `ranges` and `nextGroup`. Programs that cannot move slots refuse this.
 * - A group other than the first one keeps the map: `next` and `home` in place of `nextGroup`. Programs that cannot
 *   move the map refuse this, because they would write the next version into the wrong group (M13).
 */
import { SLOTS } from "../base/hash-slot.js";
import { isAlike, MAX_GROUPS_OF_NODE } from "./map-changes.js";
import {
  BOOTSTRAP_GROUP,
  fixedMap,
  heldRange,
  homeOf,
  type MapAddress,
  type MapGroup,
  type MapNode,
  type MoveOrder,
  type PinnedSlots,
  type PlacedGroup,
  type RangeContent,
  type Replacement,
  type SlotInterval,
  type ClusterMap,
  type SlotRange,
  type Stage,
} from "./cluster-map.js";

const STAGES: readonly Stage[] = ["held", "copy", "close", "take"];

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
  if (!isFields(read)) return null;
  const { version, home, nextGroup = read["next"], drained, placement, lineage } = read;
  const nodes = parseIfAny(read["nodes"], (list) => parseAll(list, parseNode));
  const replacement = parseIfAny(read["replacement"], parseReplacement);
  const order = parseIfAny(read["order"], parseOrder);
  if (!isNumber(version, 1) || !isTexts(drained) || !(placement === undefined || isNumber(placement, 0))) return null;
  if (nodes === null || replacement === null || order === null) return null;
  if (lineage !== undefined && typeof lineage !== "string") return null;
  if (home !== undefined && !isNumber(home, 0)) return null;
  const others = withoutUndefined({ home, nodes, placement, lineage, replacement, order });
  if (nextGroup === undefined) {
    const fixed = parseAll(read["groups"], parsePlacedGroup);
    return fixed === null ? null : validated({ ...fixedMap(fixed, version, drained), ...others });
  }
  const groups = parseAll(read["groups"], parseGroup);
  const starts = parseAll(read["ranges"], parseRange);
  if (!isNumber(nextGroup, 0) || groups === null || starts === null) return null;
  const ranges = starts.map((range, i) => ({ ...range, last: (starts[i + 1]?.first ?? SLOTS) - 1 }));
  return validated({ version, nextGroup, groups, ranges, drained, ...others });
}

type Fields = Readonly<Record<string, unknown>>;

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isNumber(value: unknown, least: number): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= least;
}

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((one) => typeof one === "string");
}

function withoutUndefined<T extends object>(fields: T): T {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T; // the same fields
}

/** Undefined if the map does not have this part. Null if the part is not valid. */
function parseIfAny<T>(value: unknown, parse: (fields: Fields) => T | null): T | null | undefined {
  if (value === undefined) return undefined;
  return typeof value === "object" && value !== null ? parse(value as Fields) : null; // every field is checked
}

function parseAll<T>(list: unknown, parse: (fields: Fields) => T | null): T[] | null {
  if (!Array.isArray(list)) return null;
  const all: T[] = [];
  for (const one of list as unknown[]) {
    const parsed = isFields(one) ? parse(one) : null;
    if (parsed === null) return null;
    all.push(parsed);
  }
  return all;
}

function parseInterval({ first, last }: Fields): SlotInterval | null {
  return isNumber(first, 0) && isNumber(last, first) && last < SLOTS ? { first, last } : null;
}

function parseGroup(fields: Fields): MapGroup | null {
  const { number, isAdded = false, space, members } = fields;
  const past = parseAll(fields["past"], parseInterval);
  if (!isNumber(number, 0) || typeof isAdded !== "boolean" || !isNumber(space, 0)) return null;
  if (!isTexts(members) || members.length === 0 || members.includes("") || past === null) return null;
  return { number, isAdded, space, members, past };
}

function parsePlacedGroup(fields: Fields): PlacedGroup | null {
  const group = parseGroup({ ...fields, past: [] });
  const slots = parseInterval(fields);
  if (group === null || slots === null) return null;
  const { number, space, members } = group;
  return { number, space, members, ...slots };
}

function parseRange(fields: Fields): SlotRange | null {
  const { first, group, stage = "held", to = -1, wasMoved = false, token } = fields;
  const known = STAGES.find((one) => one === stage);
  if (!isNumber(first, 0) || !isNumber(group, 0) || known === undefined || typeof wasMoved !== "boolean") return null;
  if (!isNumber(to, -1) || (to === -1) !== (known === "held") || to === group) return null;
  const range = { first, last: first, group, stage: known, to, wasMoved };
  const content = parseIfAny(fields["content"], parseContent);
  if ((content === undefined) !== (known !== "take") || content === null) return null;
  if (token === undefined) return known === "held" || known === "copy" ? range : null;
  if (!isNumber(token, 1) || known === "held" || known === "copy") return null;
  return content === undefined ? { ...range, token } : { ...range, token, content };
}

function parseContent({ digest, horizon }: Fields): RangeContent | null {
  return typeof digest === "string" && isNumber(horizon, 0) ? { digest, horizon } : null;
}

function parseAddress(value: unknown): MapAddress | null {
  if (!isFields(value)) return null;
  const { host, port } = value;
  return typeof host === "string" && host !== "" && isNumber(port, 0) ? { host, port } : null;
}

function parseNode(fields: Fields): MapNode | null {
  const { id, zone, clusterClientPort } = fields;
  const [peer, client] = [parseAddress(fields["peer"]), parseAddress(fields["client"])];
  if (typeof id !== "string" || id === "" || typeof zone !== "string" || peer === null || client === null) return null;
  if (clusterClientPort === undefined) return { id, peer, client, zone };
  return isNumber(clusterClientPort, 0) ? { id, peer, client, clusterClientPort, zone } : null;
}

function parseReplacement({ node, by }: Fields): Replacement | null {
  return typeof node === "string" && typeof by === "string" ? { node, by } : null;
}

function parseOrder({ groups, pinned, isPaused }: Fields): MoveOrder | null {
  const slots = parseAll(pinned, parsePinned);
  if (!Array.isArray(groups) || groups.length === 0 || !groups.every(isTexts)) return null;
  return slots !== null && typeof isPaused === "boolean" ? { groups, pinned: slots, isPaused } : null;
}

function parsePinned(fields: Fields): PinnedSlots | null {
  const slots = parseInterval(fields);
  const { members } = fields;
  return slots !== null && isTexts(members) ? { ...slots, members } : null;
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
