// Goal: ordinary users can run the commands with any password, and no output shows one. Method: the command itself, with
// passwords in right and wrong places.
import { execFileSync, spawnSync } from "node:child_process";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { loadConfig } from "../../src/config/index.ts";
import { COMMAND } from "../support/built.mjs";
import { canMakeCertificates, Certificates } from "../support/certificates.mjs";
import { freePorts } from "../support/processes.mjs";
import { RespClient } from "../support/resp-client.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { RunningCommand, runCommand, writeConfig } from "./command.ts";

const WITHOUT_SECRET = /^(?!.*secret).+$/s;

it.each([
  "users: secret",
  "users: { app: secret }",
  "users: { app:secret }",
  "users: { app: { role: admin password:secret } }",
  "users: { app: { role: admin, password:secret } }",
  "users: { app: { role: admin, password: a,secret } }",
  ...["secret", "!secret", "!secret!", "*secret", "|secret", '"\\Usecret"', '"a"secret', "]secret"].map(
    (password) => `users:\n  app:\n    role: admin\n    password: ${password}`,
  ),
  "http: http://app:secret@127.0.0.1:1",
  "logLevel: info\n  requirepass secret",
])("the error for %j does not repeat the password", (more) => {
  const file = join(temporaryDirectory(), "n1.yaml");
  writeConfig(file, [1, 2], more);
  expect(() => loadConfig(file, {}, {})).toThrow(WITHOUT_SECRET);
});

it.each([
  "cluster status --password=secret",
  "redis://app:secret@127.0.0.1:1 --json",
  "cluster status --config app:secret@127.0.0.1:1",
  "cluster status --config password",
  "cluster status --config n1.yaml --password-file secret",
  "backup --config n1.yaml --to redis://:secret@127.0.0.1:1",
])("plogdb %s neither prints nor stores the password", (line) => {
  const cwd = temporaryDirectory();
  writeConfig(join(cwd, "n1.yaml"), [1, 2], "");
  writeFileSync(join(cwd, "password"), "secret\n");
  const { status, stdout, stderr } = spawnSync(process.execPath, [COMMAND, ...line.split(" ")], {
    cwd,
    encoding: "utf8",
  });
  expect(stdout + stderr).toMatch(WITHOUT_SECRET);
  expect([status, readdirSync(cwd)]).toEqual([2, ["n1.yaml", "password"]]);
});

it.runIf(canMakeCertificates)(
  "a user without the node's key makes a backup under nice, with a long binary password",
  { tags: "slow" },
  async () => {
    const [files, ports] = [new Certificates(temporaryDirectory()), await freePorts(2)];
    files.authority("ca");
    for (const name of ["n1", "own"]) files.certificate(name, "ca");
    const password = " secret \xc3\xa4\xff\0:\n".padEnd(16_384, "x");
    writeFileSync(files.path("password"), `${password}\n`, "latin1");
    const hash = execFileSync(process.execPath, [COMMAND, "hash-password"], { input: files.bytes("password") })
      .toString()
      .trim();
    const [config, users] = [files.path("n1.yaml"), `users: { default: { role: admin, password: "${hash}" } }`];
    writeConfig(config, ports, `${users}\nlogLevel: debug\ntls: { cert: n1.crt, key: n1.key, clientCa: ca.crt }`);
    const node = new RunningCommand(["server", "--config", config]);
    await node.event("ready");
    rmSync(files.path("n1.key"));

    const backup = [
      "backup",
      "--config",
      config,
      "--to",
      files.path("backup"),
      "--password-file",
      files.path("password"),
    ];
    expect((await runCommand(backup)).text).toContain("--client-cert");
    const own = ["--client-cert", files.path("own.crt"), "--client-key", files.path("own.key")];
    const ordinary = process.getuid?.() === 0 ? ["setpriv", "--bounding-set=-sys_nice", "--inh-caps=-sys_nice"] : [];
    execFileSync("nice", ["-n", "11", ...ordinary, process.execPath, COMMAND, ...backup, ...own]);
    expect(readdirSync(files.path("backup"))).toContain("manifest.json");

    const tls = { ca: files.bytes("ca.crt"), cert: files.bytes("own.crt"), key: files.bytes("own.key") };
    const [client, monitor] = [new RespClient(ports[0] ?? 0, { tls }), new RespClient(ports[0] ?? 0, { tls })];
    for (const one of [client, monitor]) {
      onTestFinished(() => one.close());
      await one.must("AUTH", password);
    }
    await client.must("CONFIG", "SET", "slowlog-log-slower-than", "0");
    await monitor.must("MONITOR");
    const commands = "AUTH secret;HELLO 2 AUTH a secret;CONFIG SET requirepass secret;ACL SETUSER a >secret;ECHO end";
    for (const command of commands.split(";")) await client.ask(...command.split(" "));
    let shown = JSON.stringify(await client.must("SLOWLOG", "GET"));
    while (!shown.includes("ECHO")) shown += JSON.stringify(await monitor.next());
    expect(shown + node.stdout + node.stderr).toMatch(WITHOUT_SECRET);
  },
);
