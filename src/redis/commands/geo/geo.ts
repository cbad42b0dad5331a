/** Commands on places. They work on sorted sets whose scores are geohashes (geometry.ts). */
import type { Key } from "../../../base/key.ts";
import { chunksOf, readEach } from "../../../values/structures/elements.ts";
import type { Scored, SortedSet } from "../../../values/structures/sorted-set.ts";
import type { DataHandler } from "../../plans/data-plan.ts";
import type { ReplyWriter } from "../../resp/reply-writer.ts";
import { allKeys, entries, flags, keysBehind } from "../../plans/command-entry.ts";
import { ZSET } from "../structures/data-types.ts";
import { writeItem, writeItems } from "../structures/shapes.ts";
import { addOptions, addPlan, scoresOf, storeScored } from "../structures/sorted-sets.ts";
import * as is from "../../plans/traits.ts";
import { command, refuse, run, type Span, SYNTAX, type Words } from "../../plans/words.ts";
import { checkElements } from "../../plans/work-limits.ts";
import { detailsOf, firstOption, type Form, type Query, queryOf } from "./geo-query.ts";
import { distanceText, pointAt, unitAt, writePoint } from "./geo-text.ts";
import { contains, coverOf, distance, geohashOf, type Point, pointOf, scoreOf } from "./geometry.ts";
import { LimitError } from "../../../values/errors.ts";
import { STORE_PLACES } from "./geo-task.ts";

const geoadd = command((words) => {
  const { options, first } = addOptions(words, ["nx", "xx", "ch"]);
  const rest = words.length - first;
  if (rest === 0 || rest % 3 !== 0 || (options.has("nx") && options.has("xx"))) refuse(SYNTAX);
  const members: Scored[] = [];
  for (let at = first; at < words.length; at += 3) members.push([words.text(at + 2), scoreOf(pointAt(words, at))]);
  return addPlan(words, members, options);
});

function pointsOf(set: SortedSet, members: readonly string[]): (Point | undefined)[] {
  return scoresOf(set, members).map((score) => (score === undefined ? undefined : pointOf(score)));
}

const geopos = command((words) =>
  ZSET.plan(words, (set, out) => {
    const points = pointsOf(set, words.texts(2));
    out.array(points.length);
    for (const point of points) {
      if (point === undefined) out.nullArray();
      else writePoint(out, point);
    }
  }),
);

const geohash = command((words) =>
  ZSET.plan(words, (set, out) => {
    const hashes = pointsOf(set, words.texts(2)).map((point) => point && geohashOf(point));
    writeItems(out, hashes);
  }),
);

const geodist = command((words) => {
  if (words.length > 5) refuse(SYNTAX);
  const unit = words.length === 5 ? unitAt(words, 4) : 1;
  return ZSET.plan(words, (set, out) => {
    const [a, b] = pointsOf(set, words.texts(2, 4));
    writeItem(out, a && b && distanceText(distance(a, b) / unit));
  });
});

interface Found {
  readonly member: string;
  readonly score: number;
  /** From the centre, in the unit of the query. */
  readonly distance: number;
}

const INSTEAD = "a smaller area, or COUNT with ANY";

/** The ranks of the members near the area. */
function spansOf(set: SortedSet, { centre, shape }: Query): Span[] {
  const rankOf = (score: number): number => set.rankOfScore(score, "before");
  return readEach(coverOf(centre, shape), ([low, high]): Span => [rankOf(low), rankOf(high)]);
}

/** With ANY the search can stop early, so the members are read in chunks. */
function* candidates(set: SortedSet, spans: readonly Span[], { switches }: Query): Generator<readonly Scored[]> {
  let examined = 0;
  if (!switches.has("any")) {
    for (const [from, to] of spans) checkElements((examined += to - from), INSTEAD);
    yield* readEach(spans, (span) => set.range(...span));
    return;
  }
  for (const [first, end] of spans) {
    const range = (from: number, to: number): Scored[] => {
      checkElements((examined += to - from), INSTEAD);
      return set.range(first + from, first + to);
    };
    yield* chunksOf({ size: end - first, range }, "forward");
  }
}

function search(set: SortedSet, spans: readonly Span[], query: Query): Found[] {
  const { centre, shape, unit, order, count } = query;
  const enough = query.switches.has("any") ? count : Infinity;
  const found: Found[] = [];
  for (const chunk of candidates(set, spans, query)) {
    for (const [member, score] of chunk) {
      const point = pointOf(score);
      if (found.length < enough && contains(centre, shape, point))
        found.push({ member, score, distance: distance(centre, point) / unit });
    }
    if (found.length === enough) break;
  }
  if (order !== null) found.sort((a, b) => (order === "asc" ? a.distance - b.distance : b.distance - a.distance));
  return found.slice(0, count);
}

function writeFound(out: ReplyWriter, all: readonly Found[], query: Query): void {
  const details = detailsOf(query);
  out.array(all.length);
  for (const found of all) {
    if (details > 0) out.array(1 + details);
    out.latin1(found.member);
    if (query.switches.has("withdist")) out.latin1(distanceText(found.distance));
    if (query.switches.has("withhash")) out.integerDigits(String(Math.trunc(found.score)));
    if (query.switches.has("withcoord")) writePoint(out, pointOf(found.score));
  }
}

/** The key to which the result goes, if any. The query is checked only within the run, but the plan needs its keys. */
function targetsOf(words: Words, form: Form, maxKeyBytes: number): Key[] {
  if (!form.stores) return [];
  if (form.centre === null) return [words.key(1)];
  let last = 0;
  for (let at = firstOption(form); at < words.length - 1; at++)
    if (/^store(dist)?$/.test(words.option(at))) last = ++at;
  // The dispatcher has checked only the first of repeated options.
  const { length } = words.text(last);
  if (length > maxKeyBytes) throw new LimitError(`key is too long (${length} bytes; the limit is ${maxKeyBytes})`);
  return last === 0 ? [] : [words.key(last)];
}

function searching(form: Form): DataHandler {
  const event = form.centre === null ? "geosearchstore" : "georadiusstore";
  return command((words, { limits }) => {
    const key = words.key(form.centre === null && form.stores ? 2 : 1);
    return run([key, ...targetsOf(words, form, limits.maxKeyBytes)], (keyspace, out) => {
      const set = ZSET.open(keyspace, key);
      const query = queryOf(words, form, set);
      const spans = spansOf(set, query);
      if (query.target !== null && keyspace.isLong(spans.reduce((sum, [from, to]) => sum + to - from, 0))) {
        out.integer(ZSET.storeBy(keyspace, query.target, event, STORE_PLACES, { ...query, spans }, [key]));
        return;
      }
      const found = search(set, spans, query);
      const scored = (one: Found): Scored => [one.member, query.storesDistance ? one.distance : one.score];
      if (query.target === null) writeFound(out, found, query);
      else out.integer(storeScored(keyspace, query.target, event, found.map(scored)));
    });
  });
}

const reading = (centre: Form["centre"]): DataHandler => searching({ centre, stores: false });
const storing = (centre: Form["centre"]): DataHandler => searching({ centre, stores: true });
const storedFrom = (first: number) =>
  allKeys(is.READ, ...["store", "storedist"].map((option) => keysBehind(option, first, "one", "OW update")));

export const GEO_COMMANDS = [
  ...entries("geo", is.READS, [
    ["geodist", -4, "3.2.0", "Returns how far two members are apart.", geodist, is.READ],
    ["geohash", -2, "3.2.0", "Returns the places of members as geohashes.", geohash, is.READ],
    ["geopos", -2, "3.2.0", "Returns the places of members.", geopos, is.READ],
    ["georadius_ro", -6, "3.2.10", "GEORADIUS without STORE.", reading("fromlonlat"), is.READ],
    ["georadiusbymember_ro", -5, "3.2.10", "GEORADIUSBYMEMBER without STORE.", reading("frommember"), is.READ],
    ["geosearch", -7, "6.2.0", "Finds the members in a circle or box.", reading(null), is.READ],
  ]),
  ...entries("geo", is.GROWS, [
    ["geoadd", -5, "3.2.0", "Sets the places of members.", geoadd, is.UPDATED],
    ["geosearchstore", -8, "6.2.0", "Stores the result of GEOSEARCH.", storing(null), is.STORED_FROM_ONE],
  ]),
  ...entries("geo", flags("write", "denyoom", "movablekeys"), [
    ["georadius", -6, "3.2.0", "Finds the members around a point.", storing("fromlonlat"), storedFrom(6)],
    ["georadiusbymember", -5, "3.2.0", "Finds the members around a member.", storing("frommember"), storedFrom(5)],
  ]),
];
