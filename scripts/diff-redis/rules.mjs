// The accepted differences from the replies of Redis, with their reasons. docs/use/differences.md explains them. A rule
// without `allows` never applies: the generator avoids that case, because the servers' states would differ afterwards.
import { decodeReply, plainValue, replyEnd } from "../../test/support/resp.mjs";
import { differOnlyInTimes } from "./streams.mjs";

const CLOCK_MS = 10_000;

/** The value of a reply without its type. Null: there was no reply. */
export const valueOf = (bytes) => (bytes[0] === 0x28 ? null : plainValue(decodeReply(bytes)));
const isError = (bytes) => bytes[0] === 0x2d;
const bothFine = (reply) => !isError(reply.ours) && !isError(reply.theirs);

function close(reply, unitMs) {
  const [a, b] = [valueOf(reply.ours), valueOf(reply.theirs)];
  return typeof a === "number" && typeof b === "number" && a > 0 && b > 0 && Math.abs(a - b) * unitMs <= CLOCK_MS;
}

const names =
  (...all) =>
  (reply) =>
    all.includes(reply.name);
const oursSays = (text) => (reply) => isError(reply.ours) && reply.ours.toString("latin1").startsWith(`-${text}`);

/** A reply of plogdb in the words of Redis, which names no limits. */
const withoutLimits = (bytes) =>
  bytes
    .toString("latin1")
    .replaceAll(/(?<=allowed size \()512 MiB/g, "proto-max-bulk-len")
    .replace(/ \([^()]*the limit is [^()]*\)/, "");

/** The elements of an encoded array, set or map. Null: the reply is something else. */
export function elementsOf(bytes) {
  if (!"*~%".includes(String.fromCharCode(bytes[0]))) return null;
  const elements = [];
  for (let at = bytes.indexOf("\r\n") + 2; at < bytes.length; at += elements.at(-1).length) {
    elements.push(bytes.subarray(at, replyEnd(bytes, at)));
  }
  return elements;
}

const UNORDERED = "HGETALL HKEYS HVALS HSCAN SMEMBERS SINTER SUNION SDIFF SPOP SSCAN ZSCAN".split(" ");
const OF_PAIRS = ["HGETALL", "HSCAN", "ZSCAN"];
const RANDOM = ["HRANDFIELD", "SRANDMEMBER", "ZRANDMEMBER"];

/** True if the command has several right replies. */
export const isVarying = (name) => UNORDERED.includes(name) || RANDOM.includes(name);

/** The reply with its elements, or its pairs, in sorted order. */
function inOrder(name, bytes) {
  const [cursor, list] = name.endsWith("SCAN") ? elementsOf(bytes) : ["", bytes];
  const texts = (elementsOf(list) ?? [list]).map((element) => element.toString("latin1"));
  const value = (one) => (name === "ZSCAN" ? Number(one.split("\r\n")[1].replace("inf", "Infinity")) : one);
  const items = OF_PAIRS.includes(name)
    ? texts.flatMap((one, at) => (at % 2 === 0 ? one + value(texts[at + 1]) : []))
    : texts;
  return `${cursor} ${list[0]} ${items.sort().join("")}`;
}

/** The types and lengths of a reply. */
const shapeOf = (bytes) => `${bytes[0]}(${elementsOf(bytes)?.map(shapeOf).join() ?? valueOf(bytes) === null})`;

const alike = (reply, normal) => bothFine(reply) && normal(reply.ours) === normal(reply.theirs);
const withoutSignOfZero = (bytes) =>
  bytes.toString("latin1").replaceAll("$2\r\n-0\r", "$1\r\n0\r").replaceAll(",-0\r", ",0\r");

export const RULES = [
  {
    name: "clock",
    commands: "TTL PTTL EXPIRETIME PEXPIRETIME TIME",
    reason: "The servers receive a relative time at different moments; up to 10 s of difference are accepted.",
    applies: names("TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME", "TIME"),
    allows: (reply) => (reply.name === "TIME" ? bothFine(reply) : close(reply, reply.name.startsWith("P") ? 1 : 1000)),
  },
  {
    name: "identity",
    commands: "HELLO, CLIENT ID/INFO/LIST",
    reason: "The number of the connection and its addresses differ. As the version of Redis, plogdb reports 7.2.0.",
    applies: names("HELLO", "CLIENT ID", "CLIENT INFO", "CLIENT LIST"),
    allows: (reply) => bothFine(reply) && reply.ours[0] === reply.theirs[0],
  },
  {
    name: "figures",
    commands: "INFO, CONFIG GET, SLOWLOG GET/LEN",
    reason: "The values describe another program.",
    applies: names("INFO", "CONFIG GET", "SLOWLOG GET", "SLOWLOG LEN"),
    allows: (reply) => bothFine(reply) && reply.ours[0] === reply.theirs[0],
  },
  {
    name: "cluster",
    commands: "CLUSTER INFO, READONLY, READWRITE, ASKING",
    reason: "plogdb is always a cluster; the server that it is compared with is not.",
    applies: names("CLUSTER", "CLUSTER INFO", "READONLY", "READWRITE", "ASKING"),
    allows: (reply) => isError(reply.theirs) && !isError(reply.ours),
  },
  {
    name: "help",
    commands: "HELP of CLIENT, COMMAND, CONFIG, LATENCY, SLOWLOG",
    reason: "The list is generated from plogdb's own commands.",
    applies: (reply) => reply.name.endsWith(" HELP"),
    allows: bothFine,
  },
  {
    name: "fewer-commands",
    commands: "COMMAND, COMMAND COUNT/DOCS/LIST",
    reason:
      "The table above lists the commands. DOCS describes their purpose, not their arguments. Key specifications (COMMAND INFO, GETKEYSANDFLAGS) have no notes, and give SET the same flags whatever its options are.",
    applies: (reply) =>
      names("COMMAND", "COMMAND COUNT", "COMMAND DOCS", "COMMAND LIST")(reply) ||
      (reply.name === "COMMAND INFO" && reply.argc === 2),
    allows: bothFine,
  },
  {
    name: "scripts",
    commands: "EVAL and its forms",
    reason:
      "Scripts call the commands on keys, and PING, ECHO, TIME, SELECT, PUBLISH and SPUBLISH. The last two return 0 there. Scripts cannot list keys. Replies are nested at most 100 deep. A script is stopped after one second of processor time.",
    applies: () => true,
    allows: null,
  },
  {
    name: "lua-build",
    commands: "EVAL and its forms",
    reason:
      "Lua is another build, so what the language leaves open can differ: the order of pairs (for example with keys of 32 bytes or more), the sign of NaN, the last bit of functions such as math.sin, and arithmetic on the string '0x'. A seed of math.random and the settings of cjson end with their script, because the next one may run at another node.",
    applies: () => true,
    allows: null,
  },
  {
    name: "not-queued",
    commands: "PLOG, MONITOR between MULTI and EXEC",
    reason: "They concern other nodes or other clients, so they cannot be a part of one atomic change.",
    applies: names("PLOG", "MONITOR"),
    allows: oursSays("ERR Command not allowed inside a transaction"),
  },
  {
    name: "far-expiry",
    commands: "SET, GETEX, EXPIRE and similar ones",
    reason:
      "An expiry time is at most 2^53 ms after 1970 (the year 287396), so that JavaScript and JSON represent it exactly. A later one is refused, not rounded; Redis allows 2^63 ms. For a key that must stay, use PERSIST.",
    applies: () => true,
    allows: (reply) => oursSays("ERR invalid expire time in")(reply) && reply.farTime,
  },
  {
    name: "debug",
    commands: "DEBUG",
    reason: "The command is disabled and cannot be enabled; the error of Redis describes how to enable it.",
    applies: names("DEBUG"),
    allows: (reply) => oursSays("ERR DEBUG command not allowed.")(reply) && isError(reply.theirs),
  },
  {
    name: "order-of-keys",
    commands: "KEYS, SCAN",
    reason: "Keys and cursors follow another hash function; the comparison treats complete results as sets.",
    applies: () => true,
    allows: null,
  },
  {
    name: "order-of-elements",
    commands: UNORDERED.join(", "),
    reason:
      "Where Redis promises no order, large structures and cursors follow another hash function. ZSCAN writes scores as ZSCORE does; Redis writes 17 digits in large sets.",
    applies: names(...UNORDERED),
    allows: (reply) => alike(reply, (bytes) => inOrder(reply.name, bytes)),
  },
  {
    name: "random",
    commands: RANDOM.join(", "),
    reason: "The choice is random; the comparison checks the types and the number of elements.",
    applies: names(...RANDOM),
    allows: (reply) => alike(reply, shapeOf),
  },
  {
    name: "negative-zero",
    commands: "sorted sets",
    reason: "A score of -0 is stored as 0. Redis does so only in small sets.",
    applies: (reply) => /^(B?Z|EVAL)/.test(reply.name),
    allows: (reply) => alike(reply, withoutSignOfZero),
  },
  {
    name: "places",
    commands: "GEOSEARCH, GEORADIUS and their forms",
    reason:
      "Unsorted results, and the choice of ANY, follow the scores. A score of STOREDIST can differ in its last digits.",
    applies: () => true,
    allows: null,
  },
  {
    name: "sketch-bytes",
    commands: "PFADD, PFCOUNT, PFMERGE",
    reason:
      "Counts are equal, and each server reads the other's values. But no count is cached in the value, so read-only scripts may call PFCOUNT. A sparse value can be a few bytes shorter.",
    applies: () => true,
    allows: null,
  },
  {
    name: "collation",
    commands: "SORT with ALPHA",
    reason: "Texts are compared by their bytes, whatever the locale is.",
    applies: () => true,
    allows: null,
  },
  {
    name: "objects",
    commands: "OBJECT, MEMORY USAGE",
    reason:
      "ENCODING names what Redis would use for a new value with this content. IDLETIME is always 0 and REFCOUNT 1. MEMORY USAGE estimates the stored bytes of one replica, from at most 1,024 samples.",
    applies: () => true,
    allows: null,
  },
  {
    name: "undecided",
    commands: "all",
    reason:
      "A loaded cluster replies -UNKNOWN, -NOQUORUM or -BUSY. The comparison then repeats the episode; four such replies in a row count as a difference.",
    applies: () => true,
    allows: null,
  },
  {
    name: "watch-state",
    commands: "WATCH",
    reason: "Rarely, EXEC replies null although a watched, absent key has not changed.",
    applies: () => true,
    allows: null,
  },
  {
    name: "streams",
    commands: "XINFO, XPENDING, XADD, XTRIM",
    reason:
      "Times follow the clock of the node. The size of the radix tree is 0. `~` trims blocks of 100 entries, whatever their size.",
    applies: ({ name }) => /^X(INFO|PENDING)/i.test(name),
    allows: ({ ours, theirs }) => differOnlyInTimes(ours.toString("latin1"), theirs.toString("latin1")),
  },
  {
    name: "block-in-script",
    commands: "XREAD, XREADGROUP",
    reason: "A script may give BLOCK, which does not wait there. So an invalid timeout gets its own error.",
    applies: () => true,
    allows: ({ ours, theirs }) => {
      const refusal = /XREAD(GROUP)? command is not allowed with BLOCK option from scripts/g;
      const invalid = /timeout is (negative|not an integer or out of range)/g;
      const [mine, other] = [ours.toString("latin1"), theirs.toString("latin1")];
      return other.search(refusal) >= 0 && mine.replace(invalid, "") === other.replace(refusal, "");
    },
  },
  {
    name: "limits",
    commands: "all",
    reason:
      "A key has at most 16 KiB, an argument storage.maxValue (at most 15.8 MiB), and a command 1,048,576 arguments. Redis allows 512 MiB and 2^31 arguments. Each refusal names its limit, and comes as soon as the length has arrived.",
    applies: () => true,
    allows: (reply) =>
      oursSays("ERR key is too long")(reply) ||
      oursSays("ERR Protocol error: invalid multibulk length")(reply) ||
      withoutLimits(reply.ours) === reply.theirs.toString("latin1"),
  },
  {
    name: "strict-requests",
    commands: "all",
    reason: "A bulk string must end with CRLF. Redis accepts any two bytes, and can then misread the next command.",
    applies: () => true,
    allows: oursSays("ERR Protocol error: expected CRLF after a bulk string"),
  },
];

/** The rule that explains a difference between two replies, or null. */
export function explain(reply) {
  return RULES.find((rule) => rule.allows !== null && rule.applies(reply) && rule.allows(reply)) ?? null;
}
