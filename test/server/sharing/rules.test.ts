// Goal: the language of ACL SETUSER means what it means in Redis, and the text of rules gives the same rules again.
import { expect, it } from "vitest";
import { Random } from "../../../src/base/random.ts";
import { Rights } from "../../../src/redis/access/rights.ts";
import { applyRules, newRules, rulesText } from "../../../src/redis/access/rules.ts";
import { CommandTable } from "../../../src/redis/plans/command-table.ts";
import { TextArguments } from "../../../src/redis/resp/stored-arguments.ts";
import { COMMANDS } from "../../../src/server/commands/commands.ts";
import { configuredRules } from "../../../src/server/state/access/configured-rules.ts";

const TABLE = new CommandTable(COMMANDS);
const parse = (text: string) => applyRules(newRules(), text.split(" "), TABLE);

it.each([
  ["~* +@all -@string +incr", "INCR k", "GET k"],
  ["+client -client|kill", "CLIENT ID", "CLIENT KILL a"],
  ["+select|1", "SELECT 1", "SELECT 0"],
  ["+@all db=0,3", "SELECT 3", "SELECT 1"],
  ["+@all ~* db=1", "PING", "GET k"],
  ["+@all ~* db=0", "FLUSHDB", "FLUSHALL"],
  ["+@all ~a*", "FUNCTION HELP", "FUNCTION FLUSH"],
  ["+@all %W~k", "SET k get", "SET k v GET"],
  ["+@all %W~k", "EXISTS k", "DELIFEQ k guess"],
  ["+@all %R~k", "BITFIELD k GET u4 0", "BITFIELD k INCRBY u4 0 1"],
  ["+@all %R~r %W~w", "GEORADIUS r 1 1 1 km STORE w", "GEORADIUS r 1 1 1 km STORE w STORE r"],
  ["(+@all ~a) (+@all ~b)", "GET b", "MGET a b"],
  ["+@all ~a\\*", "GET a*", "GET ab"],
  ["+@all ~[ab]?*", "GET b1", "GET b"],
  ["+@all &a*", "PSUBSCRIBE a*", "PSUBSCRIBE ab*"],
  ["+@read ~* -bgsave", "GET k", "EVAL_RO return 0"],
])("%s allows %s, but not %s", (text, ...commands) => {
  const rules = parse(text);
  if (typeof rules === "string") throw new Error(rules);
  const rights = Rights.from(new Rights("u", [rules.root, ...rules.selectors]).portable ?? "");
  const verdicts = commands.map((words) => {
    const args = new TextArguments(words.split(" "));
    const command = TABLE.resolve(args);
    return command && rights.denial(command.rule, args, 0) === null;
  });
  expect(verdicts).toEqual([true, false]);
});

it.each(["<secret", "#secret", "(>secret)", "(>secret", "(~a >secret)"])(
  "the error of %s does not repeat it",
  (word) => {
    expect(parse(word)).toMatch(/^(?!.*secret)(Error|Unmatched)/);
  },
);

it("a role allows exactly the commands of its rank", () => {
  const roles = ["read", "write", "admin"] as const;
  for (const [rank, role] of roles.entries()) {
    const rights = new Rights("u", [configuredRules({ name: "u", role }, TABLE).root]);
    const wrong = TABLE.withSubcommands.filter((one) => rights.mayRun(one.rule) !== roles.indexOf(one.role) <= rank);
    expect(
      wrong.map(({ spec }) => spec.name),
      role,
    ).toEqual([]);
  }
});

it("random words give an error, or rules whose text gives them again", () => {
  const words = (
    "on off nopass resetpass reset >a >\xff <a ~a ~* ~ %R~a %W~a %R~* %W~* %~a resetkeys &a &* resetchannels db=1,2 db=16 " +
    "resetdbs alldbs +@all -@all +@read -@read +get -get +get|a +client -client|id +| (~a +get) ( ) () clearselectors \0"
  ).split(" ");
  let valid = 0;
  for (let seed = 0; seed < 3000; seed++) {
    const random = new Random(seed);
    const rules = parse(Array.from({ length: 1 + random.below(9) }, () => words[random.below(words.length)]).join(" "));
    if (typeof rules === "string") continue;
    valid++;
    expect(parse(rulesText(rules)), `seed ${seed}`).toEqual(rules);
  }
  expect(valid).toBeGreaterThan(500);
});

it("rules that are joined by anything but a plain space are refused, and other odd patterns are not", () => {
  const inBytes = (text: string) => parse(Buffer.from(text).toString("latin1"));
  for (const joint of ["\u00a0", "\u2009", "\u200b", "\u3000", ","])
    for (const rule of ["&shop:*", "-@admin", "db=0"])
      expect(inBytes(`+@all ~a:*${joint}${rule}`)).toMatch(/plain space/);
  expect(inBytes("~a\u00a0b ~x,-1 ~voilà-* +cluster|addslots -module|help")).toMatchObject({ isOn: false });
});

it.each([
  ["+get +set", "the role write allows get anyway"],
  ["~shop:* +@read +@connection", "begin with -@all"],
  ["+select|1", "begin with -@all"],
  ["-flushall +@all", "-flushall has no effect"],
  ["~shop:*, ~cart:*", "joined by a comma"],
  ["~shop:*,cart:*", "as a word of its own"],
  ["&'news'", "as a word of its own"],
  ["db=0 db=3", "as in db=0,3"],
  ["(db=0 +get db=3)", "as in db=0,3"],
  ["reset ~* +get", "turns the user off"],
])("the configuration cannot have the rules %s", (rules, hint) => {
  const use = () => configuredRules({ name: "u", role: "write", rules, rulesPlace: "n1.yaml:9:5" }, TABLE);
  expect(use).toThrow(/^n1\.yaml:9:5: users\.u\.rules: /);
  expect(use).toThrow(hint);
});

it.each([
  "-@all +get +set +@read",
  "+@all -@admin",
  "-@dangerous +keys",
  "+client|list -flushall -config",
  "-select +select|0 +select|1",
  "~a\\,b ~[,;] db=0,3 (+get ~b db=1)",
])("the configuration can have the rules %s", (rules) => {
  expect(configuredRules({ name: "u", role: "write", rules }, TABLE).isOn).toBe(true);
});
