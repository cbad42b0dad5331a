// Three processes that link the library, each with a node and its callers (log-node.mjs).
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../../test/support/processes.mjs";
import { endWithUs } from "../../../test/support/reaper.mjs";

/** Calls `body` with one function for each process, which runs a task there. `fill` writes into each stopped store first. */
export async function withLibraryNodes(parent, size, body, fill) {
  const home = mkdtempSync(join(parent, "library-"));
  const nodes = Object.fromEntries((await freePorts(3)).map((port, at) => [`n${at + 1}`, `127.0.0.1:${port}`]));
  try {
    if (fill !== undefined) {
      await withProcesses(home, nodes, size, async (all) => {
        for (const task of ["settle", "close"]) await Promise.all(all.map((ask) => ask(task)));
      });
      await Promise.all(Object.keys(nodes).map((node) => fill(join(home, node), node)));
    }
    return await withProcesses(home, nodes, size, body);
  } finally {
    rmSync(home, { recursive: true });
  }
}

async function withProcesses(home, nodes, size, body) {
  const children = Object.keys(nodes).map((node) => {
    const options = { cluster: "bench", node, nodes, data: join(home, node), storage: { size, durability: "flush" } };
    return endWithUs(fork(new URL("log-node.mjs", import.meta.url), [JSON.stringify(options)]));
  });
  const ends = children.map((child) => once(child, "exit"));
  const failed = Promise.race(ends).then(() => Promise.reject(new Error("a node has ended")));
  const answerOf = async (child) => (await Promise.race([once(child, "message"), failed]))[0];
  try {
    await Promise.all(children.map(answerOf));
    return await body(
      children.map((child) => (task, job) => {
        child.send({ task, ...job });
        return answerOf(child);
      }),
    );
  } finally {
    for (const child of children) child.kill("SIGKILL");
    await Promise.all(ends);
  }
}
