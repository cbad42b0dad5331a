// `npm run diff:redis`: sends the same random commands to a redis-server and to a cluster of three nodes, and compares
// the replies byte by byte, and the messages that subscribers and tracking clients get.
// diff-redis/rules.mjs lists the intended differences. Any other difference is shortened, and
// printed with the command that repeats it.
//
// The last line of the output is one JSON object. Exit code 1 means a difference, and 3 means that there is no
// suitable redis-server.
import { Option } from "commander";
import { compareFull } from "./diff-redis/full.mjs";
import { episode as commandEpisode } from "./diff-redis/generator.mjs";
import { libraryEpisode } from "./diff-redis/lua-library.mjs";
import { compareMessages, messageEpisode } from "./diff-redis/messages.mjs";
import { runEpisode, shrink } from "./diff-redis/runner.mjs";
import { redisVersion, startServers } from "./diff-redis/servers.mjs";
import { npmScript, printer, wholeNumber } from "./options.mjs";
import { secondsSince } from "./steps.mjs";

const PARALLEL = 16;
/** The topic "all" has an episode of messages for so many commands. */
const COMMANDS_PER_MESSAGE_EPISODE = 5000;
const MAX_PRINTED = 10;
/** Arguments of one command. */
const MAX_SHOWN = 30;

const options = npmScript(
  "diff:redis",
  "Sends random commands to redis-server and to a cluster, and compares the replies.",
)
  .option("--commands <n>", "how many commands", wholeNumber(), 10_000)
  .option("--lua", "send only scripts that call Lua's libraries; needs Redis 7.2, which PLOGDB_REDIS_72 can name")
  .addOption(
    new Option("--topic <name>", "which commands; all with Redis 7.2, else strings").choices([
      "all",
      "strings",
      "structures",
      "streams",
      "long",
      "messages",
      "full",
    ]),
  )
  .option("--seed <s>", "seed of the commands; random unless given", wholeNumber(0))
  .addOption(new Option("--resp <version>", "protocol; both in turn unless given").choices(["2", "3"]))
  .option("--episode <n>", "repeat only this episode of the seed", wholeNumber(0))
  .parse()
  .opts();
const { commands: wanted, seed = Math.floor(Math.random() * 1e9), resp, episode: only, json } = options;
const print = printer(json);
const program = process.env.PLOGDB_REDIS_72 || "redis-server";
const version = redisVersion(program);
// Other versions write scores and Lua's numbers with other digits.
const isReference = version?.startsWith("7.2.") === true;
const topic = options.topic ?? (isReference ? "all" : "strings");
const episode = options.lua ? libraryEpisode : (...which) => commandEpisode(...which, topic);
if ((options.lua || !["strings", "messages"].includes(topic)) && !isReference) {
  console.error("Lua's libraries and structures need Redis 7.2: set PLOGDB_REDIS_72 to the path of its redis-server");
  process.exit(3);
}
if (version === null) {
  console.error("redis-server is not installed: sudo apt-get install -y redis-server");
  process.exit(3);
}

function shown(bytes) {
  const line = JSON.stringify(bytes.toString("latin1"));
  return line.length > 300 ? `${line.slice(0, 300)}... (${bytes.length} bytes)` : line;
}

function itemLine(item) {
  const arg = (one) => (Buffer.isBuffer(one) ? shown(one) : `<${JSON.stringify(one.key)}>`);
  if (item.shown !== undefined) return item.shown;
  if (item.raw !== undefined) return `(bytes) ${shown(item.raw)}`;
  if (item.waitMs !== undefined) return `(wait ${item.waitMs} ms)`;
  if (item.args === undefined) return `(all of ${item.scan ? "SCAN" : "KEYS"} ${item.pattern ?? item.keys ?? ""})`;
  return `${item.other ? "(other connection) " : ""}${item.args.slice(0, MAX_SHOWN).map(arg).join(" ")}${item.args.length > MAX_SHOWN ? " ..." : ""}`;
}

const respOf = (number) => (resp === undefined ? 2 + (number % 2) : Number(resp));

const servers = await startServers(program, topic === "full" ? "128MiB" : undefined);
const started = performance.now();
const intended = new Map();
let commands = 0;
let next = only ?? 0;
let differences = 0;
print(`redis-server ${version} on port ${servers.redis}; plogdb on ports ${servers.ours.join(", ")}; seed ${seed}`);

async function report(number, ports, first) {
  differences++;
  if (differences > MAX_PRINTED) return;
  const made = episode(seed, number, respOf(number));
  const { items, difference } = await shrink(made, ports);
  const lines = [
    `--- episode ${number}, RESP${made.resp}: npm run diff:redis --${options.lua ? " --lua" : ` --topic ${topic}`} --seed ${seed} --resp ${made.resp} --episode ${number}`,
  ];
  if (difference === null) lines.push("  (the difference did not appear again when the episode ran alone)");
  else {
    for (const item of items) lines.push(`  ${itemLine(item)}`);
  }
  const { args, ours, theirs } = difference ?? first;
  lines.push(`  at     ${args.map(shown).join(" ")}`, `  ours   ${shown(ours)}`, `  theirs ${shown(theirs)}`);
  print(lines.join("\n"));
}

async function work() {
  while (only === undefined ? commands < wanted : next === only) {
    const number = next++;
    const made = episode(seed, number, respOf(number));
    commands += made.items.length;
    const ports = { redis: servers.redis, ours: servers.ours[number % servers.ours.length] };
    const difference = await runEpisode(made, ports, intended);
    if (difference !== null) await report(number, ports, difference);
  }
}

let messageEpisodes = 0;

async function compareAllMessages() {
  const first = only ?? 0;
  for (
    let number = first;
    number < first + (only === undefined ? wanted / COMMANDS_PER_MESSAGE_EPISODE : 1);
    number++
  ) {
    const made = messageEpisode(seed, number, respOf(number));
    const difference = await compareMessages(made, servers, intended);
    commands += made.commands;
    messageEpisodes++;
    if (difference === null || ++differences > MAX_PRINTED) continue;
    print(`--- npm run diff:redis -- --topic messages --seed ${seed} --resp ${made.resp} --episode ${number}`);
    print(`  at     ${difference.where}\n  ours   ${difference.ours}\n  theirs ${difference.theirs}`);
  }
}

async function compareFullServers() {
  const difference = await compareFull({ seed, commands: wanted }, servers, intended);
  commands = wanted;
  if (difference === null) return;
  differences++;
  print(`--- npm run diff:redis -- --topic full --seed ${seed} --commands ${wanted}`);
  print(`  at     ${difference.where}\n  ours   ${difference.ours}\n  theirs ${difference.theirs}`);
}

try {
  if (topic === "full") await compareFullServers();
  else if (topic !== "messages") await Promise.all(Array.from({ length: only === undefined ? PARALLEL : 1 }, work));
  if (topic === "messages" || (topic === "all" && only === undefined && !options.lua)) await compareAllMessages();
} finally {
  await servers.stop();
}
console.log(
  JSON.stringify({
    commands,
    topic: options.lua ? "lua" : topic,
    messageEpisodes,
    differences,
    intended: Object.fromEntries(intended),
    seed,
    resp: resp ?? "both",
    redis: version,
    seconds: secondsSince(started),
  }),
);
process.exit(differences === 0 ? 0 : 1);
