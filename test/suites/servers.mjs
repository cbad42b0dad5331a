// The servers of the suites, and the programs that test them. Suites delete all keys, so each gets servers of its own.
import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../support/cluster.mjs";
import { freePort } from "../support/processes.mjs";
import { RedisServer } from "../support/redis-server.mjs";
import { WORK } from "./debian.mjs";
import { endWithUs } from "../support/reaper.mjs";

/** Calls `body` with the client ports of a new cluster, and returns its result. */
export async function withPlogdb(nodes, body) {
  // The suites judge results, also on a busy machine. Those of access rules give "default" a password.
  const extra = "timeouts: { requestMs: 25000 }\nsecret: the secret of a test cluster";
  const cluster = await Cluster.start({ nodes, extra, storage: "{ size: 1GiB }", clusterClientPorts: nodes > 5 });
  try {
    await cluster.allServing();
    return await body(...cluster.nodes.map(({ plan }) => plan.clientPort));
  } finally {
    await cluster.destroy();
  }
}

export async function withRedis(body) {
  const server = await RedisServer.start(await freePort(), WORK, ["--bind", "127.0.0.1"]);
  try {
    return await body(server.port);
  } finally {
    await server.close();
  }
}

/** Keeps the result of `run` against Redis until redis-server or one of `files` changes. */
export async function reference(name, files, run) {
  const hash = createHash("sha256").update(execFileSync("redis-server", ["--version"]));
  for (const file of files) hash.update(readFileSync(file));
  const kept = join(WORK, `reference-${name}-${hash.digest("hex").slice(0, 12)}.json`);
  if (!existsSync(kept)) writeFileSync(kept, JSON.stringify(await run()));
  return JSON.parse(readFileSync(kept, "utf8"));
}

/** Runs a program, and ends it with all its children when it has printed nothing for `silentSeconds`. */
export async function runProgram([command, ...words], { cwd, env, silentSeconds }) {
  const stdio = ["ignore", "pipe", "pipe"];
  const child = spawn(command, words, { cwd, env: { ...process.env, ...env }, detached: true, stdio });
  endWithUs(child, "group");
  const kill = () => {
    try {
      process.kill(-child.pid, "SIGKILL");
    } catch (error) {
      if (error.code !== "ESRCH") throw error;
    }
  };
  await once(child, "spawn");
  const timer = setTimeout(kill, silentSeconds * 1000);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      output += chunk;
      timer.refresh();
    });
  }
  child.once("exit", kill);
  const [code] = await once(child, "close");
  clearTimeout(timer);
  return { code, output };
}
