// Random stream commands. Ids are explicit, and idle times are 0 or hours, so both servers decide alike whatever their
// clocks say. Streams stay shorter than one node of Redis, whose size would decide what "~" trims.

const MAX = "18446744073709551615";
const ODD_IDS = [
  "0",
  "0-0",
  "-",
  "+",
  "$",
  ">",
  "(",
  "(-",
  "1-",
  "-1",
  "x",
  "",
  "1-2-3",
  "01-+2",
  " 3",
  MAX,
  `${MAX}-${MAX}`,
  `(${MAX}-${MAX}`,
  "(0-0",
  `3-${MAX}`,
  `${MAX}0`,
  "0-*",
];
const ODD_WORDS = [
  "x",
  "",
  "-1",
  "0",
  "1.5",
  "99999999999999999999",
  "COUNT",
  "LIMIT",
  "MAXLEN",
  "=",
  "STREAMS",
  "NOACK",
  "IDLE",
  "constructor",
];

class Words {
  /** Rises, so that most appends succeed. */
  ms = 1;

  constructor(random, key) {
    this.random = random;
    this.key = key;
  }

  one = (...all) => this.random.pick(all);
  maybe = (...words) => (this.random.chance(0.3) ? words : []);
  some = (make) => Array.from({ length: 1 + this.random.below(4) }, make);
  rarely = (odd, usual) => (this.random.chance(0.03) ? this.random.pick(odd) : usual);
  count = () => this.rarely(["-1", "-2", "x", "9223372036854775806"], this.random.below(6));
  id = () => this.rarely(ODD_IDS, `${this.random.below(this.ms + 2)}${this.one("", "-0", "-0", "-1")}`);
  bound = (end) => this.one(end, end, this.id(), `(${this.id()}`);
  group = () => this.rarely(["", "no\r\ngroup"], this.one("g", "g", "g", "g\xff"));
  consumer = () => this.one("a", "ab", "", "c".repeat(300));
  idle = () => this.rarely(["x"], this.one(0, 0, -1, 3_600_000));
  entriesRead = () => this.maybe("ENTRIESREAD", this.rarely([-1, -2, "x"], this.random.below(6)));

  newId() {
    this.ms += this.random.below(2);
    return this.rarely(ODD_IDS, `${this.ms}${this.one("-*", "-*", "-*", "", "-1")}`);
  }

  trimming() {
    if (this.random.chance(0.2)) return ["MAXLEN", "~", this.count(), ...this.maybe("LIMIT", this.count())];
    const [name, threshold] = this.one(["MAXLEN", this.count()], ["minid", this.id()]);
    return [name, ...this.maybe("="), threshold, ...this.rarely([["LIMIT", 1]], [])];
  }

  streams(newest) {
    const keys = [this.key(), ...this.maybe(this.key())];
    return [
      ...this.maybe("COUNT", this.count()),
      "STREAMS",
      ...keys,
      ...keys.map(() => this.one(newest, newest, 0, this.id())),
    ];
  }
}

const add = (w) => [
  "XADD",
  w.key(),
  ...w.maybe("NOMKSTREAM"),
  ...w.rarely([w.trimming()], []),
  w.newId(),
  ...w.some(() => [w.one("f", ""), w.one("v", "\0\xff", 7)]).flat(),
];
const readGroup = (w) => ["XREADGROUP", "GROUP", w.group(), w.consumer(), ...w.maybe("NOACK"), ...w.streams(">")];
const create = (w) => [
  "XGROUP",
  "CREATE",
  w.key(),
  w.group(),
  w.one("$", 0, w.id()),
  ...w.maybe("MKSTREAM"),
  ...w.entriesRead(),
];

const COMMANDS = [
  ...[add, add, add, add, add, add, readGroup, readGroup, readGroup, create, create],
  (w) => w.one(["XLEN", w.key()], ["XTRIM", w.key(), ...w.trimming()]),
  (w) => ["XDEL", w.key(), ...w.some(w.id)],
  (w) => ["XRANGE", w.key(), w.bound("-"), w.bound("+"), ...w.maybe("COUNT", w.count())],
  (w) => ["XREVRANGE", w.key(), w.bound("+"), w.bound("-"), ...w.maybe("count", w.count())],
  (w) => ["XREAD", ...w.streams("$")],
  (w) => [
    "XSETID",
    w.key(),
    w.id(),
    ...w.maybe("ENTRIESADDED", w.one(-1, 0, 3, 50)),
    ...w.maybe("MAXDELETEDID", w.id()),
  ],
  (w) => ["XGROUP", "SETID", w.key(), w.group(), w.one("$", 0, w.id()), ...w.entriesRead()],
  (w) =>
    w.one(
      ["XGROUP", "DESTROY", w.key(), w.group()],
      ["XGROUP", "CREATECONSUMER", w.key(), w.group(), w.consumer()],
      ["XGROUP", "DELCONSUMER", w.key(), w.group(), w.consumer()],
    ),
  (w) => ["XACK", w.key(), w.group(), ...w.some(w.id)],
  (w) => ["XPENDING", w.key(), w.group()],
  (w) => [
    "XPENDING",
    w.key(),
    w.group(),
    ...w.maybe("IDLE", w.idle()),
    w.bound("-"),
    w.bound("+"),
    w.count(),
    ...w.maybe(w.consumer()),
  ],
  (w) => [
    ...[
      "XCLAIM",
      w.key(),
      w.group(),
      w.consumer(),
      w.idle(),
      ...w.some(w.id),
      ...w.maybe("FORCE"),
      ...w.maybe("JUSTID"),
    ],
    ...w.maybe(w.one("IDLE", "TIME"), w.one(-5, 7_200_000, "9000000000000")),
    ...w.maybe("RETRYCOUNT", w.one(-1, 0, 7)),
    ...w.maybe("LASTID", w.id()),
  ],
  (w) => [
    "XAUTOCLAIM",
    w.key(),
    w.group(),
    w.consumer(),
    w.idle(),
    w.bound("-"),
    ...w.maybe("COUNT", w.count()),
    ...w.maybe("JUSTID"),
  ],
  (w) => ["XINFO", "STREAM", w.key(), ...w.one([], ["FULL", ...w.maybe("COUNT", w.count())])],
  (w) => ["XINFO", "GROUPS", w.key()],
  (w) => ["XINFO", "CONSUMERS", w.key(), w.group()],
];

/** Returns a function that makes the words of the next command. `key` makes a key. */
export function streamCommands(random, key) {
  const words = new Words(random, key);
  return () => {
    const command = random.pick(COMMANDS)(words);
    const hasKeyList = command.includes("STREAMS");
    if (random.chance(0.03)) command.push(random.pick(ODD_WORDS));
    else if (random.chance(0.02)) command.pop();
    else if (hasKeyList && random.chance(0.05))
      command.splice(1, 0, ...words.one(["BLOCK", -1], ["BLOCK", "x"], ["NOACK"], ["GROUP", "g", "a"], ["x"]));
    return command;
  };
}

const CLOCK_MS = 10_000;
const TIME = /(?<=\n(?:idle|inactive|seen-time|active-time)\r\n:)\d+|(?<=\n:)\d+(?=\r\n:\d)/g;
const TREE_SIZE = /(?<=radix-tree-\w+\r\n:)\d+/g;

/** True if two replies of XINFO or XPENDING differ only in the size of the radix tree, and a little in their times. */
export function differOnlyInTimes(ours, theirs) {
  const masked = (text) => text.replace(TIME, "").replace(TREE_SIZE, "");
  const times = theirs.match(TIME) ?? [];
  return (
    masked(ours) === masked(theirs) && (ours.match(TIME) ?? []).every((ms, at) => Math.abs(ms - times[at]) <= CLOCK_MS)
  );
}
