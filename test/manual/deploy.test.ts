// Goal: the Deploy page leads to a cluster with passwords and TLS that survives a killed node, and so do the programs of
// the page for applications. Method: their blocks run as printed, with other addresses and folders (machines.sh).
// @module-tag slow
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { hasCommand, root } from "../../scripts/steps.mjs";
import "../support/built.mjs";
import { blocksOf } from "../support/manual.js";
import { freePorts, until } from "../support/processes.mjs";
import { directoryOfFile } from "../support/temporary-directory.js";

const HOSTS = ["127.0.1.1", "127.0.2.1", "127.0.3.1"] as const;
const IDS = Array.from({ length: 40 }, (_, i) => i + 1);
const work = directoryOfFile();
const setup = join(work, "plogdb-setup");
const ports = await freePorts(3);

function withLocalAddresses(text: string): string {
  return text
    .replaceAll(/\b10(?=\.0\.[123]\.1\b)/g, "127")
    .replaceAll(/\b7([012])01\b/g, (_, kind: string) => String(ports[Number(kind)]));
}

/** The first line of a block says where it runs. */
function scriptOf(block: string): string {
  const text = withLocalAddresses(block)
    .replace("data: [/var", `data: [${work}/\${at[$node]}/var`)
    .replace("size: 4GiB", "size: 64MiB");
  if (text.startsWith("# on the workstation")) return text;
  expect(text).toMatch(/^# on (each machine|n1),/);
  const commands = text.replaceAll(/(?<=\s)\/(?=\w)/g, "./");
  const hosts = text.startsWith("# on n1") ? [HOSTS[0]] : HOSTS;
  return hosts.map((host) => `pushd "$MACHINES/${host}" >/dev/null\n${commands}popd >/dev/null\n`).join("");
}

/** The program and all that it starts end with the test. */
function start(command: string, words: readonly string[], cwd: string) {
  const env = { PATH: process.env["PATH"], HOME: work, MACHINES: work, CHECKOUT: root };
  const child = spawn(command, words, { cwd, env, detached: true });
  const run = { stdin: child.stdin, stdout: "", all: "", code: once(child, "close").then(() => child.exitCode) };
  child.stdout.on("data", (chunk) => (run.stdout += String(chunk)));
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (run.all += String(chunk)));
  onTestFinished(() => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
    } catch {
      // the whole group has ended
    }
  });
  return run;
}

async function deploy(): Promise<void> {
  for (const host of HOSTS) mkdirSync(join(work, host, "etc/systemd/system"), { recursive: true });
  const script = blocksOf("docs/operate/deploy.md").map(({ text }) => scriptOf(text));
  const shell = start("bash", ["-c", `. test/manual/machines.sh\n${script.join("")}`], root);
  expect(await shell.code, shell.all).toBe(0);
  expect(shell.stdout).toMatch(/^OK\nhello\nnode .*\n(n\d .* voter .*\n){3}/m);
  expect(shell.stdout).toMatch(/^OK\nnode .*\nn1 .* not reached [^]*^a node is missing\n[^]*^still here\n$/m);
  expect(existsSync(join(setup, "backups/first/manifest.json"))).toBe(true);

  const stranger = ["-h", HOSTS[1], "-p", String(ports[0]), "get", "greeting"];
  expect(await start("redis-cli", stranger, setup).code).toBe(1);
  const withoutPassword = start("redis-cli", ["--tls", "--cacert", "tls/ca.crt", ...stranger], setup);
  await withoutPassword.code;
  expect(withoutPassword.all).toContain("NOAUTH");
}

async function runApplications(): Promise<void> {
  for (const name of ["ioredis", "bullmq"])
    symlinkSync(join(root, "node_modules", name), join(setup, "node_modules", name));
  for (const { text } of blocksOf("docs/use/applications.md")) {
    writeFileSync(join(setup, text.slice("// ".length, text.indexOf("\n"))), withLocalAddresses(text));
  }
  const program = (name: string) => start(process.execPath, [`${name}.mjs`], setup);
  const [credit, producer, worker] = [program("credit"), program("producer"), program("worker")];
  const printed = (what: string, isMet: () => boolean) =>
    until(what, isMet, undefined, () => credit.all + producer.all + worker.all);
  const send = (ids: readonly number[]): void => {
    for (const { stdin } of [credit, producer]) stdin.write(`${ids.join("\n")}\n`);
  };

  send([1]);
  await printed("all programs work", () => [credit, producer, worker].every(({ stdout }) => stdout !== ""));
  send(IDS.slice(1, -5));
  await printed("requests are under way", () => credit.stdout.includes("payment 3:"));
  process.kill(Number(readFileSync(join(work, HOSTS[0], "pid"), "utf8")), "SIGKILL"); // all are connected to n1
  send([...IDS.slice(-5), 1]);
  for (const one of [credit, producer]) {
    one.stdin.end();
    expect(await one.code, one.all).toBe(0);
  }
  expect(credit.stdout).toBe([...IDS, 1].map((id) => `payment ${id}: balance ${10 * id}\n`).join(""));
  await printed("every job has run", () => IDS.every((id) => worker.stdout.includes(`confirmed ${id}\n`)));

  // Programs also start while the first node of their list is dead.
  for (const late of [program("credit"), program("producer")]) {
    late.stdin.end("99\n");
    expect(await late.code, late.all).toBe(0);
  }
  await printed("the late job has run", () => worker.stdout.includes("confirmed 99\n"));
}

it.runIf(["bash", "openssl", "curl", "redis-cli"].every(hasCommand))(
  "the cluster of the Deploy page serves the programs for applications while a node is killed",
  async () => {
    await deploy();
    await runApplications();
  },
);
