// Goal: the configuration file can set whatever CONFIG SET changes. Method: one server gets each value from CONFIG SET,
// another one from its file.
import { describe, expect, it } from "vitest";
import { parseConfig } from "../../../src/config/index.ts";
import type { RespClient } from "../../support/resp-client.mjs";
import { startTestServer } from "../harness.ts";
import { bulk, errorLike, OK } from "../sessions.ts";

/** For each parameter, a value that is not its default. */
const VALUES: Readonly<Record<string, string>> = {
  "acllog-max-len": "9",
  "command-order": "key",
  "latency-monitor-threshold": "5",
  "latency-tracking": "no",
  "latency-tracking-info-percentiles": "10 99.5",
  "notify-keyspace-events": "AKE",
  "slowlog-log-slower-than": "-1",
  "slowlog-max-len": "7",
  timeout: "900",
  "tracking-table-max-keys": "10",
};

function fromFile(fields: string) {
  const text = `{ cluster: c, node: n1, data: [d], listen: "127.0.0.1:1", peer: "127.0.0.1:2",
    nodes: { n1: { client: "127.0.0.1:1", peer: "127.0.0.1:2" } }, parameters: { ${fields} } }`;
  return { parameters: parseConfig(text, "/n1.yaml", {}, {}).parameters ?? {} };
}

async function allOf(client: RespClient): Promise<Record<string, string>> {
  const words = ((await client.ask("CONFIG", "GET", "*")) as { bulk: string }[]).map((word) => word.bulk);
  return Object.fromEntries(words.flatMap((word, at) => (at % 2 === 0 ? [[word, words[at + 1] ?? ""]] : [])));
}

describe("parameters", () => {
  it("that CONFIG SET changes can all be written in the file", async () => {
    const { client } = await startTestServer();
    for (const [name, usual] of Object.entries(await allOf(client))) {
      expect(VALUES[name]).not.toBe(usual);
      const reply = await client.ask("CONFIG", "SET", name, VALUES[name] ?? usual);
      expect(reply, name).toEqual(name in VALUES ? OK : errorLike(/immutable/));
    }
    expect(await allOf(client)).toMatchObject(VALUES);
    const fields = Object.entries(VALUES).map(([name, value]) => `${name}: ${value}`);
    const { connect, client: configured } = await startTestServer(fromFile(fields.join(", ")));
    expect(await allOf(configured)).toMatchObject(VALUES);
    await configured.ask("SUBSCRIBE", "__keyevent@0__:set");
    await connect().ask("SET", "a", "1");
    expect(await configured.receive()).toEqual(["message", "__keyevent@0__:set", "a"].map(bulk));
  });

  it("can have the types of YAML, and are checked", () => {
    const fields = 'latency-tracking: false, latency-tracking-info-percentiles: [1, 2], notify-keyspace-events: ""';
    expect(Object.values(fromFile(fields).parameters)).toEqual([false, [1, 2], ""]);
    expect(() => fromFile("slowlog-max-len: 5000")).toThrow(/parameters.slowlog-max-len: 5000 .* between 0 and 4096/);
    expect(() => fromFile("timeuot: 1")).toThrow(/did you mean timeout/);
  });
});
