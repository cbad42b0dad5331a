/** Commands on sets, except those that combine sets (algebra-commands.ts). */
import type { MemberSet } from "../../../values/structures/set.ts";
import { entries, VARYING } from "../../plans/command-entry.ts";
import type { DataHandler } from "../../plans/data-plan.ts";
import { SET } from "./data-types.ts";
import { sample } from "./sampling.ts";
import { scanning } from "./scanning.ts";
import { writeIntegers, writeItem, writeItems, writeSet } from "./shapes.ts";
import * as is from "../../plans/traits.ts";
import { command, NOT_POSITIVE, refuse, run, SYNTAX } from "../../plans/words.ts";
import { checkElements, SMALLER_COUNT } from "../../plans/work-limits.ts";

function changing(change: "add" | "delete", event: string): DataHandler {
  return command((words) =>
    SET.plan(words, (set, out, notify) => {
      const members = words.texts(2);
      set.need(members);
      const changed = members.filter((member) => set[change](member)).length;
      if (changed > 0) notify(event);
      out.integer(changed);
    }),
  );
}

function membersOf(set: MemberSet): readonly string[] {
  checkElements(set.size, "SSCAN");
  return set.members();
}

const scard = command((words) => SET.plan(words, (set, out) => out.integer(set.size)));
const sismember = command((words) => SET.plan(words, (set, out) => out.integer(Number(set.has(words.text(2))))));
const smembers = command((words) => SET.plan(words, (set, out) => writeSet(out, membersOf(set))));
const sscan = scanning(SET, membersOf, (member) => [member]);

const smismember = command((words) =>
  SET.plan(words, (set, out) => {
    const members = words.texts(2);
    set.need(members);
    const answers = members.map((member) => Number(set.has(member)));
    writeIntegers(out, answers);
  }),
);

const smove = command((words) => {
  const [from, to, member] = [words.key(1), words.key(2), words.text(3)];
  return run([from, to], (keyspace, out) => {
    const source = SET.open(keyspace, from);
    // Without a source, the type of the target is not checked.
    const target = source.size === 0 ? source : SET.open(keyspace, to);
    const isMember = source.has(member);
    if (isMember && from !== to) {
      source.delete(member);
      SET.notify(keyspace, from, "srem");
      if (target.add(member)) SET.notify(keyspace, to, "sadd");
    }
    out.integer(Number(isMember));
  });
});

const spop = command((words) => {
  if (words.length > 3) refuse(SYNTAX);
  const count = words.length === 3 ? words.atLeast(0, 2, NOT_POSITIVE) : 1;
  return SET.plan(words, (set, out, notify, keyspace) => {
    checkElements(Math.min(count, set.size), SMALLER_COUNT);
    const members = count >= set.size ? membersOf(set) : sample(set, count, keyspace);
    for (const member of members) set.delete(member);
    if (members.length > 0) notify("spop");
    if (words.length === 3) writeSet(out, members);
    else writeItem(out, members[0]);
  });
});

const srandmember = command((words) => {
  if (words.length > 3) refuse(SYNTAX);
  const count = words.length === 3 ? words.negatable(2) : 1;
  return SET.plan(words, (set, out, _notify, keyspace) => {
    const members = count >= set.size ? membersOf(set) : sample(set, count, keyspace);
    if (words.length === 3) writeItems(out, members);
    else writeItem(out, members[0]);
  });
});

export const SET_COMMANDS = [
  ...entries("set", is.READS, [
    ["smembers", 2, "1.0.0", "Returns all members.", smembers, is.READ_WHOLE],
    ["srandmember", -2, "1.0.0", "Returns random members.", srandmember, is.SAMPLED],
    ["sscan", -3, "2.8.0", "Iterates over the members.", sscan, is.SAMPLED],
  ]),
  ...entries("set", is.READS_FAST, [
    ["scard", 2, "1.0.0", "Counts the members.", scard, is.MEASURED],
    ["sismember", 3, "1.0.0", "Returns whether the set has the member.", sismember, is.MEASURED],
    ["smismember", -3, "6.2.0", "Returns which of several members the set has.", smismember, is.READ],
  ]),
  ...entries("set", is.GROWS_FAST, [["sadd", -3, "1.0.0", "Adds members.", changing("add", "sadd"), is.INSERTED]]),
  ...entries("set", is.SHRINKS_FAST, [
    ["smove", 4, "1.0.0", "Moves the member to another set.", smove, is.MOVED],
    ["spop", -2, "1.0.0", "Takes random members.", spop, { ...is.POPPED, ...VARYING }],
    ["srem", -3, "1.0.0", "Removes members.", changing("delete", "srem"), is.REMOVED],
  ]),
];
