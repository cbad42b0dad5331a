// Goal: a user with one prefix reads, lists and changes no key or channel outside of it. Method: every command of the table,
// by every path, on two groups of real nodes. Each key of each example is once replaced by a foreign one.
import { expect, it } from "vitest";
import { type Command, CommandTable } from "../../../src/redis/plans/command-table.ts";
import { COMMANDS } from "../../../src/server/commands/commands.ts";
import { until } from "../../support/processes.mjs";
import type { RespClient } from "../../support/resp-client.mjs";
import { TestCluster } from "../../support/test-cluster.ts";
import { DETOURS, EXAMPLES, seeds } from "./examples.ts";
import { connected, request, run } from "./helpers.ts";

type Words = readonly string[];

const ALL = new CommandTable(COMMANDS).withSubcommands.filter(({ spec }) => spec.handler !== null);
/** Of the commands of operators, it has those that can show keys. The others change users, or stop nodes. */
const RULES =
  "on >pw ~own:* &own:* &__key* db=0,1 +@all -@admin +monitor +slowlog|get +hotkeys +acl|log +client|list " +
  "+replica|backup +replica|status -function|flush";
const LIBRARY =
  "#!lua name=all\nredis.register_function('any', function(_, words) return redis.pcall(unpack(words)) end)";
const LOGIN = "AUTH app pw";
const DENIED = /NOPERM|ACL failure|insufficient ACL/;
const NOT_THERE = /not allowed (from script|inside a transaction)/;

const script = (words: Words): Words => [
  "EVAL",
  "return redis.pcall(unpack(ARGV))",
  "1",
  `own:{a}${words[0]}`,
  ...words,
];
const PATHS: Readonly<Record<string, (words: Words) => readonly Words[]>> = {
  alone: (words) => [words],
  pipeline: (words) => [["GET", "own:a"], ["GET", "own:b"], words],
  transaction: (words) => [["MULTI"], words, ["EXEC"]],
  script: (words) => [script(words)],
  function: (words) => [["FCALL", "any", ...script(words).slice(2)]],
  // With a script, the plain command is planned again in another thread, and often at another node.
  "transaction with a script": (words) => [["MULTI"], script(words), words, ["EXEC"]],
};

function formsOf({ spec: { name, arity } }: Command): readonly Words[] {
  const head = name.split("|");
  const forms = EXAMPLES.get(name) ?? [Array.from({ length: Math.abs(arity) - head.length }, () => "0")];
  return forms.map((form) => [...head, ...form]);
}

/** Returns a function that returns all that the client has received. */
function record(client: RespClient): () => string {
  let text = "";
  client.socket.on("data", (bytes: Buffer) => (text += bytes.toString("latin1")));
  return () => text;
}

it("every command has a rule, and an example if it names keys or channels", () => {
  expect(ALL.filter(({ rule }) => rule.reach === "unstated").map(({ spec }) => spec.name)).toEqual([]);
  const naming = ALL.filter(({ rule }) => rule.keys.length > 0 || /channel|pattern/.test(rule.reach));
  expect(naming.map(({ spec }) => spec.name).filter((name) => !EXAMPLES.has(name))).toEqual([]);
});

it("a user with one prefix stays inside it", { tags: "slow" }, async () => {
  const parameters = { "notify-keyspace-events": "KEA", "slowlog-log-slower-than": 0, "slowlog-max-len": 4096 };
  const cluster = await TestCluster.start(6, { settings: { groups: "separate", parameters } });
  // A subscriber of notifications is closed if a node has missed the first request for its events.
  const { service } = cluster.node(0);
  await until("n1 reaches all others", () => ["n2", "n3", "n4", "n5", "n6"].every((id) => service.isReachable(id)));
  const admin = await connected(cluster, 0, `ACL SETUSER app ${RULES}`, "ACL SETUSER none on nopass +get");
  const watching = ["MONITOR", "PSUBSCRIBE __key*", "CLIENT TRACKING ON BCAST"];
  const watchers = await Promise.all(
    watching.map(async (one) => record(await connected(cluster, 0, LOGIN, "HELLO 3", one))),
  );
  const listener = record(
    await connected(cluster, 0, "HELLO 3", "SUBSCRIBE their:SECRET", "SSUBSCRIBE their:SECRET", "PSUBSCRIBE their:*"),
  );
  await (await connected(cluster, 0, "AUTH none x")).ask("GET", "their:SECRET");
  await run(admin, ...seeds("own:", "1"), ...seeds("their:", "SECRET"), ...seeds("SECRET:", "1"));
  await admin.must("FUNCTION", "LOAD", LIBRARY);
  await admin.must(...script(["GET", "SECRET:str"]));
  const foreign = ["str", "hash", "list", "set", "zset", "hll", "stream", "new"].map((type) => `their:${type}`);
  await run(admin, `WATCH ${foreign.join(" ")}`, "SELECT 2", "MSET own:str SECRET own:SECRET 1", "WATCH own:str");

  const shared = await connected(cluster, 0, LOGIN);
  async function send(command: Command | null, words: Words, judge: (replies: string, what: string) => void) {
    for (const [path, commandsOf] of Object.entries(PATHS)) {
      // Commands without keys can change their connection.
      const client = command?.rule.keys.length === 0 ? await connected(cluster, 0, LOGIN) : shared;
      client.send(...commandsOf(words));
      const replies = JSON.stringify(await client.receiveMany(commandsOf(words).length));
      if (client !== shared) client.close();
      expect(replies, `${path}: ${words.join(" ")}`).not.toContain("SECRET");
      if (!NOT_THERE.test(replies)) judge(replies, `${path}: ${words.join(" ")}`);
    }
  }
  let refusals = 0;
  const isRefused = (replies: string, what: string): void => {
    expect(replies, what).toMatch(DENIED);
    refusals++;
  };
  for (const words of DETOURS) await send(null, words, isRefused);
  for (const command of ALL) {
    for (const form of formsOf(command)) {
      const wordsWith = (foreignAt: number): Words =>
        form.map((word, at) => word.replace("$", at === foreignAt ? "their:" : "own:"));
      for (const [at, word] of form.entries()) if (word.startsWith("$")) await send(command, wordsWith(at), isRefused);
      const hasExample = EXAMPLES.has(command.spec.name);
      const isAllowed = (replies: string, what: string): void => {
        if (hasExample) expect(replies, what).not.toMatch(/NOPERM|ACL |syntax error|number of arg/);
      };
      await send(command, wordsWith(-1), isAllowed);
      // Calls on one slot of the other group travel (H2). So commands on keys run a second time, with such a hash tag.
      const tagged = form.map((word) => word.replace("$", "own:{a}"));
      if (command.rule.keys.length > 0) await send(command, tagged, isAllowed);
    }
  }
  expect(cluster.node(0).service.stats().callsSent, "calls that ran at other nodes").toBeGreaterThan(100);
  expect(refusals).toBeGreaterThan(1000);

  for (const [prefix, statuses] of [
    ["their:", [403]],
    ["own:", [200, 204]],
  ] as const) {
    const key = `${prefix}str`;
    const steps = [
      { op: "get", key },
      { op: "put", key, value: "v" },
      { op: "delete", key },
    ];
    const bodies = [
      { conditions: [{ key, value: "v" }] },
      ...steps.flatMap((step) => [{ success: [step] }, { failure: [step] }]),
    ];
    const requests: [string, string, object?][] = [
      ["PUT", `/v1/keys/${key}`, { value: "v" }],
      ["HEAD", `/v1/keys/${key}`],
    ];
    for (const route of ["keys", "contents", "plog"]) requests.push(["GET", `/v1/${route}/${key}`]);
    requests.push(["DELETE", `/v1/keys/${key}`]);
    for (const body of bodies) requests.push(["POST", "/v1/transaction", body]);
    for (const one of requests)
      expect(statuses, JSON.stringify(one)).toContain((await request(cluster, "app:pw", ...one)).status);
  }
  const routes = (await request(cluster, "app:pw", "GET", "/unknown")).text.match(/\/[^,\s]*/g) ?? [];
  expect(routes).toContain("/v1/scan");
  for (const route of routes) {
    for (const path of [route.replace("NAME", "their:str"), `${route.replace("NAME", "own:str")}?database=2`])
      expect((await request(cluster, "app:pw", "GET", path)).text, path).not.toContain("SECRET");
  }

  expect(await run(admin, "MULTI", "GET own:str", "EXEC"), "no watched key has changed").toEqual(["SECRET"]);
  await run(admin, "PUBLISH their:end last");
  await until("the last message arrives", () => listener().includes("last"));
  expect(listener()).not.toContain("hello");
  for (const received of watchers) {
    expect(received()).toContain("own:");
    expect(received()).not.toContain("SECRET");
  }
});
