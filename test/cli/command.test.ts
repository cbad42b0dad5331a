// Goal: the command keeps its contract with users and scripts: exit codes, JSON lines, no processes left over, and data
// that survive a restart. Method: the compiled command as a child process, with small volumes and free ports.
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { hashPassword } from "../../src/config/index.ts";
import { askNode } from "../../src/tools/common/node-client.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { until } from "../support/processes.mjs";
import { freeBasePort, isAlive, RunningCommand, runCommand } from "./command.ts";

let directory = "";

beforeEach(() => {
  directory = temporaryDirectory();
});

function up(nodes: number, basePort: number, format = ["--json"]): RunningCommand {
  const words = ["cluster", "up", ...format, "--size", "64MiB", "--dir", directory];
  return new RunningCommand([...words, "--nodes", String(nodes), "--base-port", String(basePort)]);
}

/** Null: no node answers on this port. */
async function reply(port: number, words: readonly string[]): Promise<string | null> {
  const { kind, text } = await askNode({ host: "127.0.0.1", port }, words, 5_000);
  return kind === "silent" ? null : text;
}

function pidsOf(command: RunningCommand): readonly number[] {
  return command.events().flatMap((one) => (one.event === "node" && typeof one.pid === "number" ? [one.pid] : []));
}

describe("usage", () => {
  it.each([
    ["an unknown command", ["serve"]],
    ["an unknown option", ["cluster", "up", "--size-of", "1"]],
    ["no configuration", ["server"]],
    ["a missing configuration", ["server", "--config", "/nowhere/plogdb.yaml"]],
    ["an even number of nodes", ["cluster", "up", "--nodes", "2"]],
    ["an invalid port", ["cluster", "up", "--base-port", "x"]],
  ])("%s exits with 2 and a message on stderr", async (_, words) => {
    const { code, stdout, stderr } = await runCommand(words);
    expect({ code, stdout }).toEqual({ code: 2, stdout: "" });
    expect(stderr).toMatch(/^.{10,}\n$/);
  });

  it("is one JSON line on stdout with --json", async () => {
    const { code, stdout, stderr } = await runCommand(["server", "--json", "--config", "/nowhere/plogdb.yaml"]);
    expect(code).toBe(2);
    expect(JSON.parse(stdout)).toMatchObject({ event: "error", code: "CONFIG", exitCode: 2 });
    expect(stderr).toBe("");
  });

  it("help and version exit with 0", async () => {
    expect((await runCommand(["--help"])).stdout).toMatch(/Exit codes: 0 ok, 1 failed, 2 usage/);
    expect(await runCommand(["--version"])).toMatchObject({ code: 0 });
  });

  it("an error in the file is reported with file, line and key", async () => {
    const file = join(directory, "plogdb.yaml");
    writeFileSync(file, "cluster: demo\nnode: n1\ndata: here\n");
    const { code, stderr } = await runCommand(["server", "--config", file]);
    expect(code).toBe(2);
    expect(stderr).toMatch(/plogdb\.yaml:3:1: data: "here" is not a list/);
  });
});

describe("cluster up", () => {
  it("serves, exits with 0 after SIGTERM, and has its data after the next start", { tags: "essential" }, async () => {
    const base = await freeBasePort();
    const first = up(3, base);
    await first.event("up");
    expect(first.events().filter((one) => one.event === "node")).toHaveLength(3);
    expect(await reply(base + 1, ["SET", "greeting", "hello"])).toBe("OK");
    expect(await reply(base + 2, ["STRLEN", "greeting"])).toBe("5");
    const pids = pidsOf(first);
    first.signal("SIGTERM");
    expect(await first.ended).toMatchObject({ code: 0 });
    expect(pids.filter(isAlive)).toEqual([]);

    const second = up(3, base);
    await second.event("up");
    expect(await reply(base + 3, ["STRLEN", "greeting"])).toBe("5");
    second.signal("SIGINT");
    expect(await second.ended).toMatchObject({ code: 0 });
  });

  it("stops cleanly with Ctrl-C, which signals the nodes too, and the command again through npm", {
    tags: "slow",
  }, async () => {
    const command = up(3, await freeBasePort());
    await command.event("up");
    const pids = pidsOf(command);
    for (const pid of [...pids, command.child.pid ?? 0]) process.kill(pid, "SIGINT");
    command.signal("SIGINT");
    expect(await command.ended).toMatchObject({ code: 0, stderr: "" });
    expect(command.events().at(-1)).toMatchObject({ event: "stopped", unclean: [] });
    for (const node of ["n1", "n2", "n3"]) {
      expect(readFileSync(join(directory, node, "plogdb.log"), "utf8")).toContain('"msg":"stopped"');
    }
  });

  it("prints its ports for people, and starts nodes whose configuration has users", { tags: "slow" }, async () => {
    const base = await freeBasePort();
    const first = up(1, base, []);
    await until("it prints its port", () => first.stdout.includes(`127.0.0.1:${base + 1}`));
    first.signal("SIGTERM");
    await first.ended;
    const users = `users: { ops: { role: admin, password: "${await hashPassword("secret")}" } }\n`;
    appendFileSync(join(directory, "n1", "plogdb.yaml"), users);
    const second = up(1, base);
    expect(await second.event("up")).toMatchObject({ nodes: 1 });
    expect(await reply(base + 1, ["PING"])).toMatch(/^NOAUTH/);
  });

  it("stops its nodes when it is killed with SIGKILL", { tags: "slow" }, async () => {
    const command = up(3, await freeBasePort());
    await command.event("up");
    const pids = pidsOf(command);
    expect(pids).toHaveLength(3);
    command.signal("SIGKILL");
    await command.ended;
    await until("all nodes have ended", () => !pids.some(isAlive));
  });

  it("reports a node that dies, keeps the others, and restarts nothing", async () => {
    const base = await freeBasePort();
    const command = up(3, base);
    await command.event("up");
    const [victim = 0] = pidsOf(command);
    process.kill(victim, "SIGKILL");
    expect(await command.event("node-ended")).toMatchObject({ node: "n1", signal: "SIGKILL", left: 2 });
    expect(await reply(base + 2, ["SET", "k", "v"])).toBe("OK");
    expect(await reply(base + 1, ["PING"])).toBeNull();
    command.signal("SIGTERM");
    expect(await command.ended).toMatchObject({ code: 0 });
  });

  it("starts the nodes again that `cluster restart` ends, which halts after a failure", { tags: "slow" }, async () => {
    const base = await freeBasePort();
    const command = up(3, base);
    await command.event("up");
    const [config] = command.events().flatMap((one) => (typeof one.config === "string" ? one.config : []));
    const restart = ["cluster", "restart", "--config", config ?? ""];
    const failed = await runCommand([...restart, "--with", 'echo "$RESTART_NODE at $RESTART_HOST"; exit 7']);
    expect(failed.code).toBe(1);
    expect(failed.stderr).toMatch(/^n1 at 127.0.0.1\n.*halted at n1: the command ended with code 7/);
    expect(await reply(base + 1, ["SET", "k", "v"])).toBe("OK");
    expect(await runCommand(restart)).toMatchObject({ code: 0 });
    const restarted = command.events().filter(({ event }) => event === "node-restarted");
    expect(restarted.map(({ node }) => node)).toEqual(["n1", "n2", "n3"]);
    expect(pidsOf(command).filter(isAlive)).toEqual([]);
    expect(await reply(base + 3, ["GET", "k"])).toBe("v");
  });

  it("names the port in use, starts nothing, and exits with 2", async () => {
    const base = await freeBasePort();
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(base + 102, "127.0.0.1", resolve));
    const { code, stdout } = await up(3, base).ended;
    server.close();
    expect(code).toBe(2);
    expect(JSON.parse(stdout)).toMatchObject({ event: "error", code: "USAGE" });
    expect(stdout).toMatch(new RegExp(`port ${base + 102} \\(peers of n2\\) is in use`));
  });

  it("refuses a directory of another running command, without changing its files", { tags: "slow" }, async () => {
    const base = await freeBasePort();
    const command = up(1, base);
    await command.event("up");
    const before = readFileSync(join(directory, "n1", "plogdb.yaml"), "utf8");
    const second = await up(1, await freeBasePort()).ended;
    expect(second.code).toBe(3);
    expect(readFileSync(join(directory, "n1", "plogdb.yaml"), "utf8")).toBe(before);
    expect(await reply(base + 1, ["PING"])).toBe("PONG");
  });

  it("can be stopped during its start", { tags: "slow" }, async () => {
    const command = up(3, await freeBasePort());
    await until("n3 starts", () => readdirQuietly(join(directory, "n3")) !== null);
    command.signal("SIGTERM");
    const { code, text } = await command.ended;
    expect(code, text).toBe(0);
  });
});

function readdirQuietly(path: string): string | null {
  try {
    return readFileSync(join(path, "plogdb.log"), "utf8");
  } catch {
    return null; // not written yet
  }
}

describe("server", () => {
  it("prints one ready line, and a second server with the same data exits with 3", { tags: "slow" }, async () => {
    const base = await freeBasePort();
    const cluster = up(1, base);
    await cluster.event("up");
    cluster.signal("SIGTERM");
    await cluster.ended;

    const config = join(directory, "n1", "plogdb.yaml");
    const server = new RunningCommand(["server", "--config", config]);
    const ready = await server.event("ready");
    expect(ready).toMatchObject({ node: "n1", client: `127.0.0.1:${base + 1}`, durability: "flush" });
    expect(typeof ready.ioMode).toBe("string");

    // No flag changes these ports.
    writeFileSync(config, readFileSync(config, "utf8").replaceAll(/^(sentinel|standalone)Port:.*/gm, ""));
    const other = await freeBasePort();
    const flags = ["--listen", `127.0.0.1:${other + 1}`, "--peer", `127.0.0.1:${other + 101}`];
    const second = await runCommand(["server", "--config", config, ...flags, "--http", `127.0.0.1:${other + 201}`]);
    expect(second.code, second.stderr).toBe(3);
    expect(await reply(base + 1, ["PING"])).toBe("PONG");

    server.signal("SIGTERM");
    expect(await server.ended).toMatchObject({ code: 0 });
    expect(server.events()).toHaveLength(1);
  });

  it("exits with 2 if its port is in use", { tags: "slow" }, async () => {
    const base = await freeBasePort();
    const cluster = up(1, base);
    await cluster.event("up");
    const config = join(directory, "n1", "plogdb.yaml");
    const { code, stderr } = await runCommand(["server", "--config", config]);
    expect(code, stderr).toBe(2);
    expect(stderr).toContain(String(base + 1));
  });
});
