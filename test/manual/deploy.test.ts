// Goal: the Deploy page leads to a cluster with passwords and TLS that survives a killed node, and so do the programs of
// the recipes for applications. Method: their blocks run as printed, with other addresses and folders (machines.sh).
// @module-tag slow
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { hasCommand, root } from "../../scripts/steps.mjs";
import { LONG } from "../support/cluster.mjs";
import { blocksOf } from "../support/manual.ts";
import { freePorts, until } from "../support/processes.mjs";
import { directoryOfFile } from "../support/temporary-directory.ts";
import { endWithUs } from "../support/reaper.mjs";

const HOSTS = ["127.0.1.1", "127.0.2.1", "127.0.3.1"] as const;
const IDS = Array.from({ length: 40 }, (_, i) => i + 1);
const work = directoryOfFile();
const setup = join(work, "plogdb-setup");
const ports = await freePorts(5);

function withLocalAddresses(text: string): string {
  return text
    .replaceAll(/\b10(?=\.0\.[123]\.1\b)/g, "127")
    .replaceAll(/\b7151\b/g, String(ports[4]))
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
  endWithUs(child, "group");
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

/** Runs the commands of the recipes, and writes their programs. The first line of a program has its name. */
async function followRecipes(): Promise<void> {
  for (const name of ["ioredis", "bullmq", "redis", "connect-redis", "express", "express-session"])
    symlinkSync(join(root, "node_modules", name), join(setup, "node_modules", name));
  const pages = ["applications", "ioredis", "node-redis", "python", "sidekiq"];
  let script = "set -euo pipefail\n";
  for (const { language, text } of pages.flatMap((page) => blocksOf(`docs/use/${page}.md`))) {
    const local = withLocalAddresses(text).replace("listen(3000,", `listen(${ports[3]},`);
    if (language === "sh") script += local;
    else writeFileSync(join(setup, text.slice(text.indexOf(" ") + 1, text.indexOf("\n"))), local);
  }
  const shell = start("bash", ["-c", script], setup);
  expect(await shell.code, shell.all).toBe(0);
}

/** A producer and a worker of each framework. Those that npm does not install run only in the long tests. */
function queues(): (readonly [producer: string[], worker: string[]])[] {
  const python = ["python3", "/usr/bin/python3"].find(
    (one) => LONG && spawnSync(one, ["-c", "import celery, redis"]).status === 0,
  );
  const hasSidekiq = LONG && spawnSync("ruby", ["-rsidekiq", "-e", ""]).status === 0;
  if (LONG && python === undefined)
    console.warn("Celery is left out. Debian: apt-get install python3-celery python3-redis");
  if (LONG && !hasSidekiq) console.warn("Sidekiq is left out. Debian: apt-get install ruby-sidekiq");
  const node = (name: string): string[] => [process.execPath, name];
  const all: [string[], string[]][] = [[node("producer.mjs"), node("worker.mjs")]];
  if (python !== undefined)
    all.push([
      [python, "send.py"],
      [python, "-m", "celery", "--app", "shop", "worker"],
    ]);
  if (hasSidekiq)
    all.push([
      ["ruby", "send.rb"],
      ["sidekiq", "--require", "./jobs.rb"],
    ]);
  return all;
}

/** A visitor with a session. Each call returns the number of its visits. */
function visitor(): () => Promise<unknown> {
  let cookie = "";
  return async () => {
    const response = await fetch(`http://127.0.0.1:${ports[3]}/`, { headers: { cookie } });
    cookie = response.headers.getSetCookie()[0]?.split(";")[0] ?? cookie;
    return response.json();
  };
}

async function runApplications(): Promise<void> {
  const program = ([command = "", ...words]: readonly string[]) => start(command, words, setup);
  const [credit, web] = [program([process.execPath, "credit.mjs"]), program([process.execPath, "web.mjs"])];
  const commands = queues();
  const producers = commands.map(([producer]) => program(producer));
  const workers = commands.map(([, worker]) => program(worker));
  const printed = (what: string, isMet: () => boolean) =>
    until(what, isMet, undefined, () => [credit, web, ...producers, ...workers].map(({ all }) => all).join("\n---\n"));
  const confirmed = (ids: readonly number[], some = workers) =>
    printed("the jobs have run", () => some.every(({ all }) => ids.every((id) => all.includes(`confirmed ${id}\n`))));
  const send = (ids: readonly number[], to = [credit, ...producers]): void => {
    for (const { stdin } of to) stdin.write(`${ids.join("\n")}\n`);
  };
  const visit = visitor();

  send([1]);
  await confirmed([1]);
  await printed("all programs work", () => credit.stdout !== "" && web.stdout !== "");
  expect([await visit(), await visit()]).toEqual([1, 2]);
  // Only these two recipes lose nothing that is under way.
  send(IDS.slice(1, -5), [credit, ...producers.slice(0, 1)]);
  await printed("requests are under way", () => credit.stdout.includes("payment 3:"));
  process.kill(Number(readFileSync(join(work, HOSTS[0], "pid"), "utf8")), "SIGKILL"); // all are connected to n1
  expect(await visit()).toBe(3);
  send([...IDS.slice(-5), 1]);
  for (const one of [credit, ...producers]) {
    one.stdin.end();
    expect(await one.code, one.all).toBe(0);
  }
  expect(credit.stdout).toBe([...IDS, 1].map((id) => `payment ${id}: balance ${10 * id}\n`).join(""));
  await confirmed(IDS, workers.slice(0, 1));
  await confirmed(IDS.slice(-5));

  // Programs also start while the first node of their list is dead.
  for (const late of [[process.execPath, "credit.mjs"], ...commands.map(([producer]) => producer)].map(program)) {
    late.stdin.end("99\n");
    expect(await late.code, late.all).toBe(0);
  }
  await confirmed([99]);
}

it.runIf(["bash", "openssl", "curl", "redis-cli"].every(hasCommand))(
  "the cluster of the Deploy page serves the programs of the recipes while their node is killed",
  async () => {
    await deploy();
    await followRecipes();
    await runApplications();
  },
);
