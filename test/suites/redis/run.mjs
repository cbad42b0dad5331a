// Runs files of Redis's own Tcl suite. A test counts if excluded.txt does not name it, and it passes against Redis.
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RespClient } from "../../support/resp-client.mjs";
import { emptyFolder, sourceOf } from "../debian.mjs";
import { reference, runProgram, withPlogdb, withRedis } from "../servers.mjs";

const TYPES = "string incr hash list list-2 list-3 set zset stream stream-cgroups".split(" ");
const DRIVER = join(import.meta.dirname, "driver.tcl");
const EXCLUDED = join(import.meta.dirname, "excluded.txt");
const QUICK_REQUESTS = 2500;

export const packages = ["tcl", "redis-server"];
export const parts = [
  "dump",
  ...TYPES,
  ..."multi scripting keyspace expire scan pubsub pubsubshard bitops bitfield sort hyperloglog geo".split(" "),
  ..."introspection protocol other auth info acl acl-v2 tracking pause functions".split(" "),
];
/** Each test of list-2 sends more than QUICK_REQUESTS, so its quick form checks nothing. */
export const quickParts = parts.filter((part) => part !== "list-2");

export const prepare = () => join(sourceOf("redis", "*/tests"), "tests");
const fileOf = (part) => (TYPES.includes(part) ? `unit/type/${part}` : `unit/${part}`);

async function commandsAt(port) {
  const client = await RespClient.connect(port);
  const commands = await client.must("COMMAND", "LIST");
  client.close();
  return commands;
}

/** Adds the events of driver.tcl to `results`. Returns the test during which the driver ended, if any. */
function readEvents(output, results) {
  const running = [];
  for (const line of output.match(/(?<=^@@\t).*/gm) ?? []) {
    const [event, name, status, message, , sent = "", errors = ""] = line.split("\t");
    if (event === "start") running.push(name);
    if (event !== "end") continue;
    if (running.at(-1) === name) running.pop();
    results.set(name, { status, problem: `${message} ${errors}`.trim(), sent: sent.split(" ") });
  }
  return running.at(-1);
}

/** If a test ends the server or the driver, the file runs again on a new server, without this test. */
async function runFile(part, withServer, quick, redisCommands = []) {
  const cwd = emptyFolder(`redis-${part}`);
  symlinkSync(prepare(), join(cwd, "tests"));
  const results = new Map();
  const fatal = [];
  for (;;) {
    const { output, missing } = await withServer(async (port) => {
      const commands = await commandsAt(port);
      const lacking = redisCommands.filter((name) => !commands.includes(name));
      const env = {
        REPLY_SECONDS: 30,
        TEST_SECONDS: 1800,
        SUITE_MISSING: lacking.join(" "),
        SUITE_FATAL: fatal.join("\n"),
        SUITE_MAX_REQUESTS: quick ? QUICK_REQUESTS : 1e9,
      };
      const command = ["tclsh", DRIVER, fileOf(part), port, EXCLUDED];
      return { missing: lacking, ...(await runProgram(command, { cwd, env, silentSeconds: 120 })) };
    });
    writeFileSync(join(cwd, "output.log"), output);
    const unfinished = readEvents(output, results);
    if (unfinished === undefined) return { results, missing };
    fatal.push(unfinished);
    results.set(unfinished, { status: "hang", problem: "the server or the test stopped answering" });
  }
}

/** The commands of Redis, and the tests that pass against it in one of two runs. */
async function runOnRedis(part, quick) {
  const all = [...(await runFile(part, withRedis, quick)).results];
  if (all.length === 0) throw new Error(`${fileOf(part)} ran no test against redis-server`);
  if (all.some(([, { status }]) => status === "fail" || status === "hang")) {
    all.push(...(await runFile(part, withRedis, quick)).results);
  }
  const passing = [...new Map(all.filter(([, { status }]) => status === "ok"))];
  return { commands: await withRedis(commandsAt), passing };
}

export async function run(part, { nodes, quick }) {
  const inputs = [DRIVER, EXCLUDED, join(prepare(), `${fileOf(part)}.tcl`)];
  const { commands, passing } = await reference(quick ? `${part}-quick` : part, inputs, () => runOnRedis(part, quick));
  const { results, missing } = await runFile(part, (body) => withPlogdb(nodes, body), quick, commands);
  return passing
    .filter(([name]) => results.get(name)?.status !== "long")
    .map(([name, { sent }]) => {
      // A test can pass without checking anything, as in a loop over data that an earlier test failed to create.
      const lacking = sent.find((command) => missing.includes(command));
      if (lacking !== undefined) return { name, problem: `missing command ${lacking.toUpperCase()}` };
      const { status, problem } = results.get(name) ?? { problem: "not reached" };
      return { name, problem: status === "ok" ? null : problem };
    });
}
