// Goal: the guide to an application works as it is printed. Method: its program runs against a server with TLS and its user, and
// its functions run through an outage of a simulated cluster.
import { deepStrictEqual } from "node:assert";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { compileFunction } from "node:vm";
import { expect, it, onTestFinished } from "vitest";
import { simulate } from "../../src/api/simulation.ts";
import { type ClientOptions, connect, loadConfig, openServer, type PlogDatabase } from "../../src/index.ts";
import { askNode, clientTlsOf } from "../../src/tools/common/node-client.ts";
import { addresses, STORAGE } from "../api/real-nodes.ts";
import { canMakeCertificates, Certificates } from "../support/certificates.mjs";
import { blocksOf } from "../support/manual.ts";
import { PATIENT_MS } from "../support/patience.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const textOf = (wanted: string): string =>
  blocksOf("docs/use/guide.md")
    .flatMap(({ language, text }) => (language === wanted ? text : []))
    .join("");

/** The names stand for the imports of the code. */
function run<Result>(code: string, names: Readonly<Record<string, unknown>>): Promise<Result> {
  const compiled = compileFunction(`return (async () => {${code}})()`, Object.keys(names));
  return Reflect.apply(compiled, undefined, Object.values(names)) as Promise<Result>;
}

it.runIf(canMakeCertificates)("its program gives the printed results, with its user and TLS", async () => {
  const made = new Certificates(temporaryDirectory());
  made.authority("ca");
  made.certificate("n1", "ca", { subject: "/O=demo/CN=n1" });
  const [peer = "", listen = ""] = await addresses(2);
  const tls = { ca: made.path("ca.crt"), cert: made.path("n1.crt"), key: made.path("n1.key") };
  const node = { cluster: "demo", node: "n1", data: ["data"], peer, listen, nodes: { n1: { peer, client: listen } } };
  const file = join(temporaryDirectory(), "n1.yaml");
  writeFileSync(file, JSON.stringify({ ...node, tls, storage: STORAGE, timeouts: { requestMs: PATIENT_MS } }));
  const config = loadConfig(file, {}, {});
  const server = await openServer(config);
  onTestFinished(() => server.close());
  await server.node.ready;
  const access = { user: null, password: "", tls: clientTlsOf(config) };
  for (const command of [textOf("redis").trim(), "ACL SETUSER default off"])
    expect(await askNode(config.listen, command.split(" "), PATIENT_MS, access)).toMatchObject({ text: "OK" });

  const program = textOf("js")
    .replaceAll(/^import .*$/gm, "")
    .replace(/\["10\.0\.0\.1.*?\]/, JSON.stringify([listen]))
    .replace('"tls/ca.crt"', JSON.stringify(tls.ca))
    .replaceAll(/^(.*); \/\/ => (.*)$/gm, "check($1, $2);");
  let checks = 0;
  await run(program, {
    connect: (options: ClientOptions) => connect({ ...options, requestMs: PATIENT_MS }),
    sleep,
    process: { env: { CHAT_PASSWORD: "PASSWORD" } },
    check: (actual: unknown, printed: unknown) => {
      deepStrictEqual(actual, printed);
      checks++;
    },
  });
  expect(checks).toBe(textOf("js").split("// =>").length - 1);
});

interface Functions {
  send(room: string, members: string[], text: string, requestId: string): Promise<unknown[]>;
  repeated<Result>(write: () => Promise<Result>): Promise<Result>;
  keepCopy(prefix: string, copy: Map<string, string>, signal: AbortSignal): Promise<void>;
}

it("its message, its watches and its copy outlast the death of all nodes", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    const code = textOf("js")
      .match(/^(async )?function .*?^\}$/gms)
      ?.join("\n");
    const names = { db, sleep: (ms: number) => sim.sleep(ms) };
    const guide = await run<Functions>(`${code}; return { send, repeated, keepCopy };`, names);
    await Promise.all([db.set("title/old", "v"), guide.send("7", ["bob"], "first", "ann-1")]);
    const copy = new Map<string, string>();
    const stop = new AbortController();
    const copying = guide.keepCopy("title/", copy, stop.signal);
    const watch = db.watch("title/new");
    const follower = db.logs.follow("chat/room/7", { from: 2 });
    await watch.next();
    const news = Promise.all([watch.next(), follower.next()]);
    await sim.sleep(100);
    expect([...copy.keys()]).toEqual(["title/old"]);

    const sent = guide.repeated(() => guide.send("7", ["bob"], "second", "ann-2"));
    for (const index of [0, 1, 2]) sim.kill(index);
    await sim.sleep(10_000);
    expect(copy.size).toBe(0);
    for (const index of [0, 1, 2]) sim.start(index);
    expect([(await sent)[0], String(await db.hash("chat/unread/bob").get("7"))]).toEqual([2, "2"]);
    const other = sim.nodes[1] as PlogDatabase;
    await guide.repeated(() => Promise.all([other.delete("title/old"), other.set("title/new", "v")]));
    expect((await news).map(({ value }) => String(value?.value))).toEqual(["v", "second"]);
    await sim.sleep(2000);
    expect([...copy.keys()]).toEqual(["title/new"]);
    stop.abort();
    await Promise.all([copying, db.close()]);
  });
});
