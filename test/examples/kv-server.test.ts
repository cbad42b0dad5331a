// Goal: the example server works as its README describes, also without one of its three nodes. Method: three processes,
// started like a reader would, on free ports and with small volumes in a temporary directory.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { freePorts } from "../support/processes.mjs";
import "../support/built.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { PATIENT_MS } from "../support/patience.mjs";
import { endWithUs } from "../support/reaper.mjs";

const SERVER = fileURLToPath(new URL("../../examples/kv-server/server.mjs", import.meta.url));

interface Example {
  readonly url: string;
  readonly child: ChildProcess;
  readonly ended: Promise<number | null>;
}

interface Census {
  readonly leader: unknown;
  readonly last: { readonly by: string; readonly token: number };
}

/** Returns the function that starts a process. Those with other names than n1 to n3 are clients. */
async function starter(): Promise<(name: string) => Promise<Example>> {
  const directory = temporaryDirectory();
  const ports = await freePorts(3);
  const nodes = ports.map((port, index) => `n${index + 1}=127.0.0.1:${port}`).join(",");
  const children: Example[] = [];
  onTestFinished(async () => {
    for (const { child } of children) child.kill("SIGKILL");
    await Promise.all(children.map(({ ended }) => ended));
  });
  return async (node: string): Promise<Example> => {
    const args = ["--node", node, "--nodes", nodes, "--http", "0"];
    if (nodes.includes(`${node}=`)) args.push("--data", join(directory, node), "--size", "64MiB");
    const child = spawn(process.execPath, [SERVER, ...args], { stdio: ["ignore", "pipe", "pipe"] });
    endWithUs(child);
    const ended = new Promise<number | null>((resolve) => child.once("close", resolve));
    let output = "";
    const url = new Promise<string>((resolve, reject) => {
      const look = (chunk: Buffer): void => {
        output += chunk.toString();
        const found = /serves (http:\/\/[^/]+)\//.exec(output);
        if (found?.[1] !== undefined) resolve(found[1]);
      };
      child.stdout.on("data", look);
      child.stderr.on("data", look);
      void ended.then(() => reject(new Error(`the example ended: ${output}`)));
    });
    const example = { child, ended };
    children.push({ ...example, url: "" });
    return { ...example, url: await url };
  };
}

async function startThree(): Promise<readonly [Example, Example, Example]> {
  const start = await starter();
  return Promise.all([start("n1"), start("n2"), start("n3")]);
}

async function ask(server: Example, method: string, path: string, body?: string, headers: Record<string, string> = {}) {
  const request: RequestInit = { method, headers };
  if (body !== undefined) request.body = body;
  const response = await fetch(`${server.url}${path}`, request);
  return { status: response.status, etag: response.headers.get("etag"), text: await response.text() };
}

async function expectDistinctKeys(server: Example): Promise<void> {
  const keys = ["u", "u/", "u/1", "u/2", "u//1", "u/increment", "u%3F", "u%252F1", "%C3%BFtransfers"];
  for (const key of keys) await ask(server, "PUT", `/kv/${key}`, key);
  for (const key of ["u?x", "%FFtransfers", "u?ttlMs=0"])
    expect((await ask(server, "PUT", `/kv/${key}`, "")).status).toBe(400);
  for (const key of keys) expect((await ask(server, "GET", `/kv/${key}`)).text).toBe(key);
}

async function expectConditions(server: Example): Promise<void> {
  for (const [method, path] of [
    ["PUT", "/kv/c"],
    ["DELETE", "/kv/c"],
    ["POST", "/kv/c/increment"],
  ] as const) {
    const etag = (await ask(server, "PUT", "/kv/c", "7")).etag ?? "";
    const statusWith = async (name: string, tags: string) =>
      (await ask(server, method, path, "1", { [name]: tags })).status;
    for (const tags of ['"0"', '"998", "999"', `W/${etag}`]) expect(await statusWith("If-Match", tags)).toBe(412);
    for (const tags of ["*", `"0", W/${etag}`]) expect(await statusWith("If-None-Match", tags)).toBe(412);
    for (const tags of ["", "1"]) expect(await statusWith("If-Match", tags)).toBe(400);
    expect((await ask(server, "GET", "/kv/c", undefined, { "If-None-Match": etag })).status).toBe(304);
    expect(await statusWith("If-Match", `"999", ${etag}`)).toBeLessThan(300);
  }
  for (const tags of ["*", '"0"'])
    expect((await ask(server, "PUT", "/kv/absent", "", { "If-Match": tags })).status).toBe(412);
}

async function expectAtomicWrites(servers: readonly [Example, ...Example[]]): Promise<void> {
  const race = async (method: string, path: string, headers = {}) =>
    (await Promise.all([...servers, ...servers].map((one) => ask(one, method, path, "100", headers))))
      .map(({ status }) => status)
      .sort();
  expect(await race("PUT", "/kv/ann", { "If-None-Match": "*" })).toEqual([204, 412, 412, 412, 412, 412]);
  expect(await race("POST", "/transfers?from=ann&to=bob&amount=30")).toEqual([204, 204, 204, 409, 409, 409]);
  const read = async (path: string): Promise<unknown> => JSON.parse((await ask(servers[0], "GET", path)).text);
  const transfer = { from: "ann", to: "bob", amount: "30" };
  expect(await Promise.all(["/kv/ann", "/kv/bob", "/transfers"].map(read))).toEqual([
    10,
    90,
    [transfer, transfer, transfer],
  ]);
}

async function expectDocuments(one: Example, two: Example): Promise<void> {
  for (const id of "123") await ask(one, "PUT", `/docs/${id}`, JSON.stringify({ tags: [id === "2" ? "a/" : "a"] }));
  const first = JSON.parse((await ask(one, "GET", "/docs?tag=a&limit=1")).text) as { cursor: string };
  expect(first).toMatchObject({ items: [{ id: "1" }], stored: 3 });
  const second = await ask(two, "GET", `/docs?tag=a&cursor=${first.cursor}`);
  expect(JSON.parse(second.text)).toMatchObject({ items: [{ id: "3" }], cursor: null });
  for (const path of ["/docs?cursor=x", "/docs?limit=0", "/kv/%00count"])
    expect((await ask(one, "GET", path)).status).toBe(400);
  for (const body of ["{", "null", '{"tags":1}']) expect((await ask(one, "PUT", "/docs/4", body)).status).toBe(400);
  let feed = "";
  for await (const chunk of (await fetch(`${two.url}/changes`)).body ?? []) {
    feed += Buffer.from(chunk as Uint8Array).toString();
    if (feed.includes("null")) break;
    if (feed.includes('"3"')) await ask(one, "DELETE", "/docs/3");
  }
  expect(feed).toMatch(/"id":"1".*{"id":"3","document":null}/s);
}

describe("the example server", () => {
  it("passes its own test under faults", { tags: "slow" }, () => {
    expect(String(execFileSync(process.execPath, [join(SERVER, "../faults.mjs")]))).toMatch(/are right after .*kill/);
  });

  it("elects another leader for its periodic job when the first one is killed", { tags: "slow" }, async () => {
    const all = await startThree();
    const servers = new Map(all.map((server, at) => [`n${at + 1}`, server]));
    /** Waits for a result of the present leader, with a token above this one. */
    const resultAbove = (server: Example, token: number): Promise<Census["last"]> =>
      vi.waitFor(async () => {
        const { leader, last } = JSON.parse((await ask(server, "GET", "/census")).text) as Census;
        expect(last.token).toBeGreaterThan(token);
        expect(leader).toEqual({ value: last.by, token: last.token });
        return last;
      }, PATIENT_MS);
    const first = await resultAbove(all[0], 0);
    servers.get(first.by)?.child.kill("SIGKILL");
    servers.delete(first.by);
    const [survivor = all[0]] = servers.values();
    expect([...servers.keys()]).toContain((await resultAbove(survivor, first.token)).by);
  });

  it("works as its README describes, also without one of three nodes", async () => {
    const [one, two, three] = await startThree();
    expect((await ask(one, "PUT", "/kv/greeting", "hello")).status).toBe(204);
    const first = await ask(two, "GET", "/kv/greeting");
    expect(first).toMatchObject({ status: 200, text: "hello" });
    const etag = first.etag ?? "";
    const match = { "If-Match": etag };
    expect((await ask(three, "PUT", "/kv/greeting", "hi", match)).status).toBe(204);
    expect((await ask(one, "PUT", "/kv/greeting", "no", match)).status).toBe(412);
    expect((await ask(one, "PUT", "/kv/greeting", "no", { "If-None-Match": "*" })).status).toBe(412);
    expect((await ask(one, "PUT", "/kv/new", "yes", { "If-None-Match": "*" })).status).toBe(204);
    expect((await ask(two, "POST", "/kv/visits/increment?by=2")).text).toBe("2\n");
    expect((await ask(two, "POST", "/kv/greeting/increment")).status).toBe(400);

    await expectDistinctKeys(one);
    await expectConditions(two);
    await expectAtomicWrites([one, two, three]);
    await expectDocuments(one, two);

    three.child.kill("SIGKILL");
    await three.ended;
    expect((await ask(one, "POST", "/kv/visits/increment")).text).toBe("3\n");
    expect(await ask(two, "GET", "/kv/greeting")).toMatchObject({ status: 200, text: "hi" });
    expect((await ask(two, "DELETE", "/kv/greeting")).status).toBe(204);
    expect((await ask(one, "GET", "/kv/greeting")).status).toBe(404);
    expect((await ask(one, "GET", "/nope")).status).toBe(404);

    one.child.kill("SIGTERM");
    expect(await one.ended).toBe(0);
  });
});

it("as eight processes without data, it loses and doubles no write while these and a node are killed", {
  tags: "slow",
}, async () => {
  const start = await starter();
  const [node] = await Promise.all(["n1", "n2", "n3"].map(start));
  const webs: Example[] = [];
  while (webs.length < 8) webs.push(await start(`web${webs.length}`));
  // Each increment has a key of its own, so its final value shows how often it was applied.
  const outcomes: ("ok" | "not-applied" | "unknown")[] = [];
  let [isOver, acknowledged] = [false, 0];
  const load = webs.map(async (_, at) => {
    for (let turn = at; !isOver; turn++) {
      const number = outcomes.push("unknown") - 1;
      const response = await fetch(`${webs[turn % webs.length]?.url}/kv/${number}/increment`, { method: "POST" }).catch(
        () => null,
      );
      await response?.text().catch(() => "");
      if (response?.ok === true) [outcomes[number], acknowledged] = ["ok", acknowledged + 1];
      else if (response?.headers.get("x-plogdb-outcome") === "not-applied") outcomes[number] = "not-applied";
    }
  });
  for (const victim of [webs[0], node, webs[1], webs[2], undefined]) {
    const wanted = acknowledged + 100;
    await expect.poll(() => acknowledged, { timeout: PATIENT_MS }).toBeGreaterThan(wanted);
    victim?.child.kill("SIGKILL");
  }
  isOver = true;
  await Promise.all(load);
  const allowed = { ok: ["1"], "not-applied": ["absent"], unknown: ["1", "absent"] };
  for (const [number, outcome] of outcomes.entries()) {
    const { status, text } = await ask(webs.at(-1) as Example, "GET", `/kv/${number}`);
    expect(allowed[outcome], `write ${number}`).toContain(status === 404 ? "absent" : text);
  }
});
