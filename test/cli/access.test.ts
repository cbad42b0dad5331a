// Goal: users, TLS and certificates work as docs/operate/security.md describes. Method: real processes with
// certificates made by openssl, and the command itself.
import { execFileSync, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { canMakeCertificates, Certificates } from "../support/certificates.mjs";
import { COMMAND } from "../support/built.mjs";
import { freePorts, until } from "../support/processes.mjs";
import { RespClient } from "../support/resp-client.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { RunningCommand, runCommand, writeConfig } from "./command.ts";

let home = "";

beforeEach(() => {
  home = temporaryDirectory();
});

function hashOf(password: string): string {
  const words = [COMMAND, "hash-password"];
  return execFileSync(process.execPath, words, { input: `${password}\n`, encoding: "latin1" }).trim();
}

const run = (...words: readonly string[]) => runCommand(words);

describe.runIf(canMakeCertificates)("a node with users and TLS", () => {
  it("checks its configuration, serves its users, answers operators, and reloads users on SIGHUP", {
    tags: "slow",
  }, async () => {
    new Certificates(home).authority("n1");
    const ports = await freePorts(2);
    const file = join(home, "n1.yaml");
    const configure = (password: string): void => {
      const users = `users: { ops: { role: admin, password: "${hashOf(password)}" } }\n`;
      writeConfig(file, ports, `${users}tls: { cert: n1.crt, key: n1.key }\n`);
    };
    configure("first");
    expect(await run("server", "--check", "--config", file)).toMatchObject({
      code: 0,
      text: expect.stringContaining("is valid") as string,
    });
    const running = new RunningCommand(["server", "--config", file]);
    await until("the node is ready", () => running.stdout.includes('"event":"ready"'));
    const asOps = (password: string): string[] => {
      writeFileSync(join(home, "password"), `${password}\n`);
      return ["--user", "ops", "--password-file", join(home, "password"), "--config", file, "--json"];
    };
    const status = await run("cluster", "status", ...asOps("first"));
    expect(status).toMatchObject({ code: 0, text: expect.stringContaining('"mode":"voter"') as string });
    const unauthenticated = await run("cluster", "status", "--config", file, "--json");
    expect(unauthenticated).toMatchObject({ code: 1, text: expect.stringContaining("NOAUTH") as string });
    const { text: advice } = await run("cluster", "status", "--config", file);
    expect(advice).toMatch(/unknown: .*--user/);
    expect(advice).not.toContain("replace");

    configure("second");
    running.child.kill("SIGUSR1");
    running.child.kill("SIGHUP");
    await until("the users are reloaded", () => running.stderr.includes("reloaded; applied changes: users.ops"));
    expect((await run("cluster", "status", ...asOps("first"))).text).toContain("WRONGPASS");
    expect(await run("verify", "--now", ...asOps("second"))).toMatchObject({ code: 0 });
    const backup = join(home, "backup");
    expect(await run("backup", "--to", backup, ...asOps("second"))).toMatchObject({ code: 0 });
    expect(await run("restore", "--from", backup, ...asOps("second"))).toMatchObject({ code: 0 });
    const refused = await run("backup", "--to", join(home, "other"), "--config", file, "--json");
    expect(refused).toMatchObject({ code: 1, text: expect.stringContaining("NOAUTH") as string });

    writeFileSync(file, "users: nonsense");
    running.child.kill("SIGHUP");
    await until("the error is reported", () => running.stderr.includes("was not applied"));
    configure("second");
    expect((await run("cluster", "status", ...asOps("second"))).code).toBe(0);
    running.child.kill("SIGTERM");
    expect(await running.exited).toBe(0);
    expect(running.stderr).not.toMatch(/debugger|inspector/i);
  });

  it("--check reports invalid TLS files with their key", async () => {
    const file = join(home, "n1.yaml");
    writeConfig(file, [7001, 7101], "tls: { cert: n1.crt, key: n1.key }\n");
    const { code, text } = await run("server", "--check", "--config", file);
    expect(code).toBe(2);
    expect(text).toMatch(/tls\.cert: .*n1\.crt cannot be read \(ENOENT\)/);
  });

  it("--check refuses the rules that a start refuses", async () => {
    const file = join(home, "n1.yaml");
    const user = `{ role: write, rules: "~a:*\u00a0&a:*", password: "${hashOf("secret")}" }`;
    writeConfig(file, [7001, 7101], `users: { shop: ${user} }\n`);
    const { code, text } = await run("server", "--check", "--config", file);
    expect([code, text]).toEqual([2, expect.stringMatching(/users\.shop\.rules: .*use a plain space/)]);
  });

  it("an empty password has no hash", () => {
    const done = spawnSync(process.execPath, [COMMAND, "hash-password"], { input: "\n", encoding: "latin1" });
    expect(done).toMatchObject({ status: 2, stdout: "" });
  });
});

describe.runIf(canMakeCertificates)("three nodes that speak TLS to each other", { tags: "slow" }, () => {
  it("serve, reject a node with a foreign certificate, and accept it with its own after SIGHUP", async () => {
    const made = new Certificates(home);
    made.authority("ca");
    const ids = ["n1", "n2", "n3"];
    for (const id of ids) made.certificate(id, "ca", { subject: `/O=demo/CN=${id}` });
    const ports = await freePorts(6);
    const nodes = ids.map((id, i) => `${id}: { peer: 127.0.0.1:${ports[i + 3]}, client: 127.0.0.1:${ports[i]} }`);
    const fileOf = (i: number): string => join(home, `${ids[i] ?? ""}.yaml`);
    const write = (i: number, certificate = ids[i] ?? ""): void => {
      const own = `listen: 127.0.0.1:${ports[i]}\npeer: 127.0.0.1:${ports[i + 3]}`;
      const tls = `peerTls: { cert: ${certificate}.crt, key: ${certificate}.key, ca: ca.crt }`;
      const head = `cluster: demo\nnode: ${ids[i] ?? ""}\ndata: [./${ids[i] ?? ""}]\n${own}\n`;
      writeFileSync(fileOf(i), `${head}nodes: { ${nodes.join(", ")} }\nstorage: { size: 64MiB }\n${tls}\n`);
    };
    const start = (i: number) => new RunningCommand(["server", "--config", fileOf(i)]);
    for (const i of [0, 1, 2]) write(i);
    const processes = [start(0), start(1), start(2)];
    const ask = async (i: number, ...words: string[]): Promise<unknown> => {
      const client = await RespClient.connect(ports[i] ?? 0);
      const answer = await client?.call(words, 5000);
      client?.close();
      return answer?.status === "reply" ? answer.value : answer?.status;
    };
    await until("the cluster serves", async () => (await ask(0, "SET", "k", "v")) === "OK");
    await until("every node serves", async () => (await ask(2, "GET", "k")) === "v");

    await processes[2]?.end("SIGTERM");
    write(2, "n2");
    const wrong = start(2);
    await until("the node is rejected", () => wrong.stderr.includes("presents a certificate of"));
    expect(await ask(0, "SET", "k", "w")).toBe("OK"); // the other two nodes are a majority
    expect(await ask(2, "GET", "k")).not.toBe("w");
    write(2);
    wrong.child.kill("SIGHUP");
    await until("the node is accepted again", async () => (await ask(2, "GET", "k")) === "w");
  });
});
