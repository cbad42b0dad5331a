// Three Node.js processes that only move and flush the bytes of requests (bare-node.mjs). They are not a database. They show
// how much of a request's cost comes from Node.js, the kernel and the disk.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts, ServerProcess, until } from "../../../test/support/processes.mjs";

const NODES = 3;
const PROGRAM = fileURLToPath(new URL("bare-node.mjs", import.meta.url));

export async function startBare(dir) {
  const all = await freePorts(3 * NODES);
  const [clients, nexts, thirds] = [0, 1, 2].map((kind) => all.slice(kind * NODES, (kind + 1) * NODES));
  const processes = clients.map((client, i) => {
    const listen = { client, next: nexts[i], third: thirds[i] };
    const dial = { next: nexts[(i + 1) % NODES], third: thirds[(i + 2) % NODES] };
    const plan = { path: join(dir, `bare-${i + 1}`), listen, dial };
    return new ServerProcess(process.execPath, [PROGRAM, JSON.stringify(plan)], dir);
  });
  await until(
    "the bare nodes are ready",
    () => processes.every(({ stdout }) => stdout.includes("ready")),
    undefined,
    () => processes.map(({ stderr }) => stderr).join("\n"),
  );
  return {
    name: "bare",
    protocol: "resp",
    ports: clients,
    processes,
    async counters() {
      return { flushes: Number.NaN, messages: Number.NaN };
    },
  };
}
