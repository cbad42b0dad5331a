// Goal: the commands on data types give the replies and events of Redis. Method: replay the files in transcripts/. A line
// has a command, its reply in RESP2, the reply in RESP3 if that differs, and its events. The replies are recorded from the
// Redis 7.2 that PLOGDB_REDIS_72 names: add a line with only a command, and run this test with `-u`.
import { readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import { startRedis } from "../../../scripts/diff-redis/servers.mjs";
import { clientBytes } from "../../../src/base/key.ts";
import { LocalCommands } from "../../support/local-commands.ts";
import { RespClient } from "../../support/resp-client.mjs";

const FOLDER = fileURLToPath(new URL("transcripts/", import.meta.url));
const ARROW = "  ->  ";
/** Events that replicas derive from the change of an entry. */
const GENERIC = /^(set|del|expire|append) /;

type Server = (words: readonly string[]) => Promise<{ reply: string; events: readonly string[] }>;

function shown(reply: string): string {
  const escaped = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return reply
    .replaceAll("\r\n", " ")
    .trimEnd()
    .replaceAll(/[^ -~]/g, escaped);
}

async function replay(transcript: string, resp2: Server, resp3: Server): Promise<string> {
  let text = "";
  for (const line of transcript.trimEnd().split("\n")) {
    const [command = ""] = line.split(ARROW);
    const [two, three] = [await resp2(command.split(" ")), await resp3(command.split(" "))];
    const replies = [...new Set([two.reply, three.reply])].map(shown).join("  |  ");
    const events = two.events.filter((event) => !GENERIC.test(event)).map((event) => `  [${event}]`);
    text += `${command}${ARROW}${replies}${events.join("")}\n`;
  }
  return text;
}

function local(resp: 2 | 3, tree: object): Server {
  const commands = new LocalCommands(tree);
  commands.resp3 = resp === 3;
  return async (words) => ({
    reply: commands.raw(words),
    events: commands.events.map(([key, , event]) => `${event} ${clientBytes(key)}`),
  });
}

async function redis(resp: 2 | 3, port: number): Promise<Server> {
  const [client, listener] = [new RespClient(port), new RespClient(port)];
  onTestFinished(() => [client, listener].forEach((one) => one.close()));
  const ask = async (at: RespClient, ...words: readonly string[]): Promise<string> => {
    if (words.length > 0) at.send(words);
    const reply = await at.receiveBytes(20_000);
    if (typeof reply === "string") throw new Error(reply);
    return reply.toString("latin1");
  };
  await ask(client, "HELLO", String(resp));
  await ask(client, "SELECT", String(resp));
  await ask(client, "CONFIG", "SET", "notify-keyspace-events", "EA");
  await ask(listener, "PSUBSCRIBE", `__keyevent@${resp}*`);
  return async (words) => {
    const reply = await ask(client, ...words);
    const events: string[] = [];
    for (let message = await ask(listener, "PING"); !message.includes("pong"); message = await ask(listener)) {
      events.push(shown(message).replace(/.*__:(\w+) \S+/, "$1"));
    }
    return { reply, events };
  };
}

describe.each(readdirSync(FOLDER))("%s", (name) => {
  const transcript = readFileSync(FOLDER + name, "utf8");
  const program = process.env.PLOGDB_REDIS_72 ?? "";

  it.skipIf(program === "")("is what Redis answers", async () => {
    const { port, server } = await startRedis(program, tmpdir());
    onTestFinished(async () => {
      await server.end("SIGKILL");
    });
    await expect(await replay(transcript, await redis(2, port), await redis(3, port))).toMatchFileSnapshot(
      FOLDER + name,
    );
  });

  it.each([
    ["within their roots", {}],
    ["in pages", { rootBytes: 24, pageBytes: 48, maxChildren: 3 }],
  ])("is answered alike by structures %s", async (_where, tree) => {
    expect(await replay(transcript, local(2, tree), local(3, tree))).toBe(transcript);
  });
});
