/** Commands on hashes. */
import { addInt64, isInt64 } from "../../../values/int64.ts";
import { addLongDoubles, formatLongDouble, parseLongDouble } from "../../../values/long-double.ts";
import type { Field, Hash } from "../../../values/structures/hash.ts";
import type { DataHandler } from "../../plans/data-plan.ts";
import type { ReplyWriter } from "../../resp/reply-writer.ts";
import { NOT_INTEGER, wrongArity } from "../../plans/arguments.ts";
import { entries } from "../../plans/command-entry.ts";
import { HASH } from "./data-types.ts";
import { randomPairs } from "./sampling.ts";
import { scanning } from "./scanning.ts";
import { writeItem, writeItems } from "./shapes.ts";
import * as is from "../../plans/traits.ts";
import { command, NOT_A_FLOAT, refuse } from "../../plans/words.ts";
import { checkElements } from "../../plans/work-limits.ts";

function setting(answer: (out: ReplyWriter, added: number) => void): DataHandler {
  return command((words) => {
    if (words.length % 2 === 1) return wrongArity(words.option(0));
    const fields = words.texts(2).filter((_, at) => at % 2 === 0);
    return HASH.plan(words, (hash, out, notify) => {
      hash.need(fields);
      const before = hash.size;
      for (let at = 2; at < words.length; at += 2) hash.set(words.text(at), words.text(at + 1));
      notify("hset");
      answer(out, hash.size - before);
    });
  });
}

const hset = setting((out, added) => out.integer(added));
const hmset = setting((out) => out.simple("OK"));

const hsetnx = command((words) =>
  HASH.plan(words, (hash, out, notify) => {
    const isNew = hash.add(words.text(2), words.text(3));
    if (isNew) notify("hset");
    out.integer(Number(isNew));
  }),
);

const hdel = command((words) =>
  HASH.plan(words, (hash, out, notify) => {
    const fields = words.texts(2);
    hash.need(fields);
    const removed = fields.filter((field) => hash.delete(field)).length;
    if (removed > 0) notify("hdel");
    out.integer(removed);
  }),
);

const hincrby = command((words) => {
  const delta = words.text(3);
  if (!isInt64(delta)) refuse(NOT_INTEGER.text);
  return HASH.plan(words, (hash, out, notify) => {
    const sum = hash.update(words.text(2), (old = "0") => {
      if (!isInt64(old)) refuse("ERR hash value is not an integer");
      return addInt64(old, delta) ?? refuse("ERR increment or decrement would overflow");
    });
    notify("hincrby");
    out.integerDigits(sum);
  });
});

const hincrbyfloat = command((words) => {
  const delta = parseLongDouble(words.text(3)) ?? refuse(NOT_A_FLOAT);
  if (delta === "infinite") refuse("ERR value is NaN or Infinity");
  return HASH.plan(words, (hash, out, notify) => {
    const sum = hash.update(words.text(2), (text = "0") => {
      const old = parseLongDouble(text) ?? refuse("ERR hash value is not a float");
      return formatLongDouble(addLongDoubles(old, delta) ?? refuse("ERR increment would produce NaN or Infinity"));
    });
    notify("hincrbyfloat");
    out.latin1(sum);
  });
});

function ofField(answer: (out: ReplyWriter, value: string | undefined) => void): DataHandler {
  return command((words) => HASH.plan(words, (hash, out) => answer(out, hash.get(words.text(2)))));
}

const hget = ofField(writeItem);
const hexists = ofField((out, value) => out.integer(Number(value !== undefined)));
const hstrlen = ofField((out, value) => out.integer(value?.length ?? 0));
const hlen = command((words) => HASH.plan(words, (hash, out) => out.integer(hash.size)));

const hmget = command((words) =>
  HASH.plan(words, (hash, out) => {
    const fields = words.texts(2);
    hash.need(fields);
    const values = fields.map((field) => hash.get(field));
    writeItems(out, values);
  }),
);

function fieldsOf(hash: Hash): Field[] {
  checkElements(hash.size, "HSCAN");
  return hash.entries();
}

function column(index: 0 | 1): DataHandler {
  return command((words) =>
    HASH.plan(words, (hash, out) => {
      const texts = fieldsOf(hash).map((field) => field[index]);
      writeItems(out, texts);
    }),
  );
}

const hgetall = command((words) =>
  HASH.plan(words, (hash, out) => {
    const fields = fieldsOf(hash);
    const texts: string[] = [];
    for (const field of fields) texts.push(field[0], field[1]);
    out.map(fields.length);
    out.latin1Each(texts);
  }),
);

const hscan = scanning(HASH, fieldsOf, (field) => field);

export const HASH_COMMANDS = [
  ...entries("hash", is.READS, [
    ["hgetall", 2, "2.0.0", "Returns all fields with their values.", hgetall, is.READ_WHOLE],
    ["hkeys", 2, "2.0.0", "Returns all fields.", column(0), is.READ_WHOLE],
    ["hrandfield", -2, "6.2.0", "Returns random fields.", randomPairs(HASH, "withvalues"), is.SAMPLED],
    ["hscan", -3, "2.8.0", "Iterates over the fields.", hscan, is.SAMPLED],
    ["hvals", 2, "2.0.0", "Returns all values.", column(1), is.READ_WHOLE],
  ]),
  ...entries("hash", is.READS_FAST, [
    ["hexists", 3, "2.0.0", "Returns whether the field exists.", hexists, is.MEASURED],
    ["hget", 3, "2.0.0", "Returns the field's value.", hget, is.READ],
    ["hlen", 2, "2.0.0", "Counts the fields.", hlen, is.MEASURED],
    ["hmget", -3, "2.0.0", "Returns the values of several fields.", hmget, is.READ],
    ["hstrlen", 3, "3.2.0", "Returns the length of the field's value.", hstrlen, is.MEASURED],
  ]),
  ...entries("hash", is.GROWS_FAST, [
    ["hincrby", 4, "2.0.0", "Adds to the field's number.", hincrby, is.COUNTED],
    ["hincrbyfloat", 4, "2.6.0", "Adds to the field's floating point number.", hincrbyfloat, is.COUNTED],
    ["hmset", -4, "2.0.0", "Sets fields.", hmset, is.UPDATED],
    ["hset", -4, "2.0.0", "Sets fields and counts the new ones.", hset, is.UPDATED],
    ["hsetnx", 4, "2.0.0", "Sets the field if it does not exist.", hsetnx, is.INSERTED],
  ]),
  ...entries("hash", is.SHRINKS_FAST, [["hdel", -3, "2.0.0", "Removes fields.", hdel, is.REMOVED]]),
];
