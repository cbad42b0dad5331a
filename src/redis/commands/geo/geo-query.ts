/** The arguments of GEOSEARCH and of its older forms, as one query. */
import type { Key } from "../../../base/key.ts";
import type { SortedSet } from "../../../values/structures/sorted-set.ts";
import { refuse, SYNTAX, type Words } from "../../plans/words.ts";
import { pointAt, unitAt } from "./geo-text.ts";
import { type Point, pointOf, type Shape } from "./geometry.ts";

export interface Form {
  /** The kind of centre that follows the key, before a radius. Null: options give centre and shape. */
  readonly centre: "fromlonlat" | "frommember" | null;
  readonly stores: boolean;
}

interface Area {
  readonly shape: Shape;
  /** In metres. */
  readonly unit: number;
}

const SWITCHES = ["withdist", "withhash", "withcoord", "any"] as const;

interface Options {
  readonly switches: Set<(typeof SWITCHES)[number]>;
  order: "asc" | "desc" | null;
  count: number;
  target: Key | null;
  storesDistance: boolean;
}

export type Query = Readonly<Options> & Area & { readonly centre: Point };

interface Draft extends Options {
  centre?: Point;
  area?: Area;
}

/** The options that give the centre or the area, with the number of their arguments and the option that they exclude. */
const PARTS = new Map([
  ["frommember", { length: 1, excluded: "fromlonlat" }],
  ["fromlonlat", { length: 2, excluded: "frommember" }],
  ["byradius", { length: 2, excluded: "bybox" }],
  ["bybox", { length: 3, excluded: "byradius" }],
]);

function circleAt(words: Words, at: number): Area {
  const radius = words.double(at, "ERR need numeric radius");
  if (radius < 0) refuse("ERR radius cannot be negative");
  const unit = unitAt(words, at + 1);
  return { shape: { radius: radius * unit }, unit };
}

function boxAt(words: Words, at: number): Area {
  const [width, height] = [words.double(at, "ERR need numeric width"), words.double(at + 1, "ERR need numeric height")];
  if (width < 0 || height < 0) refuse("ERR height or width cannot be negative");
  const unit = unitAt(words, at + 2);
  return { shape: { width: width * unit, height: height * unit }, unit };
}

/** In an empty set, any centre gives the same result. */
function placeOf(set: SortedSet, member: string): Point {
  return pointOf(set.size === 0 ? 0 : (set.score(member) ?? refuse("ERR could not decode requested zset member")));
}

function partAt(words: Words, at: number, part: string, set: SortedSet): Partial<Draft> {
  if (part === "frommember") return { centre: placeOf(set, words.text(at)) };
  if (part === "fromlonlat") return { centre: pointAt(words, at) };
  return { area: part === "bybox" ? boxAt(words, at) : circleAt(words, at) };
}

export function firstOption({ centre, stores }: Form): number {
  if (centre === null) return stores ? 3 : 2;
  return centre === "fromlonlat" ? 6 : 5;
}

function readOptions(draft: Draft, words: Words, form: Form, set: SortedSet): void {
  const seen = new Set<string>();
  for (let at = firstOption(form); at < words.length; at++) {
    const option = words.option(at);
    const part = form.centre === null ? PARTS.get(option) : undefined;
    if (part !== undefined) {
      if (at + part.length >= words.length || seen.has(part.excluded)) refuse(SYNTAX);
      seen.add(option);
      Object.assign(draft, partAt(words, at + 1, option, set));
      at += part.length;
    } else if (form.stores && (option === "storedist" || (option === "store" && form.centre !== null))) {
      draft.storesDistance = option === "storedist";
      if (form.centre !== null) draft.target = words.key(++at);
    } else if (option === "asc" || option === "desc") draft.order = option;
    else if (option === "count") draft.count = words.integer(++at);
    else draft.switches.add(words.oneOf(at, SWITCHES));
    if (draft.count <= 0) refuse("ERR COUNT must be > 0");
  }
}

/** How many details the reply gives with each member. */
export const detailsOf = ({ switches }: Options): number => switches.size - Number(switches.has("any"));

export function queryOf(words: Words, form: Form, set: SortedSet): Query {
  const draft: Draft = { switches: new Set(), order: null, count: Infinity, target: null, storesDistance: false };
  if (form.centre !== null) {
    Object.assign(draft, partAt(words, 2, form.centre, set));
    // Redis does not check the radius around a member of an absent key.
    const isChecked = form.centre === "fromlonlat" || set.size > 0;
    draft.area = isChecked ? circleAt(words, firstOption(form) - 2) : { shape: { radius: 0 }, unit: 1 };
  } else if (form.stores) draft.target = words.key(1);
  readOptions(draft, words, form, set);
  if (draft.target !== null && detailsOf(draft) > 0) {
    const storing = form.centre === null ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS";
    refuse(`ERR ${storing} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`);
  }
  const lacking = (options: string): never =>
    refuse(`ERR exactly one of ${options} can be specified for ${words.text(0)}`);
  const centre = draft.centre ?? lacking("FROMMEMBER or FROMLONLAT");
  const area = draft.area ?? lacking("BYRADIUS and BYBOX");
  const isAny = draft.switches.has("any");
  if (isAny && draft.count === Infinity) refuse("ERR the ANY argument requires COUNT argument");
  if (!isAny && draft.count < Infinity) draft.order ??= "asc";
  return { ...draft, ...area, centre };
}
