// The faults of bench:endurance, which take turns. The first node is never restarted, because a restart hides what has crept.
import { setTimeout as sleep } from "node:timers/promises";
import { PATIENCE_MS } from "./traffic.mjs";

const OUTAGE_MS = 5000;

export async function restart(node, signal, meanwhile = () => undefined) {
  await node.process.end(signal);
  meanwhile();
  await sleep(OUTAGE_MS);
  node.spawn();
  await node.serving(PATIENCE_MS);
}

async function freeze(node) {
  node.process.child.kill("SIGSTOP");
  await sleep(OUTAGE_MS);
  node.process.child.kill("SIGCONT");
}

async function cutClients(node) {
  for (const type of ["normal", "pubsub"]) await node.ask(["CLIENT", "KILL", "TYPE", type]);
}

/** @type {[name: string, cause: (nodes: any[]) => Promise<unknown>][]} */
export const FAULTS = [
  ["n2 is killed", ([, n2]) => restart(n2, "SIGKILL")],
  ["n1 freezes", ([n1]) => freeze(n1)],
  ["n3 loses its disk", ([, , n3]) => restart(n3, "SIGKILL", () => n3.eraseData())],
  ["n1 cuts its clients off", ([n1]) => cutClients(n1)],
  ["n2 is restarted", ([, n2]) => restart(n2, "SIGTERM")],
  ["n3 freezes", ([, , n3]) => freeze(n3)],
  ["n3 is killed", ([, , n3]) => restart(n3, "SIGKILL")],
  ["n2 freezes", ([, n2]) => freeze(n2)],
  ["n2 and n3 are killed", ([, ...others]) => Promise.all(others.map((node) => restart(node, "SIGKILL")))],
  ["n2 cuts its clients off", ([, n2]) => cutClients(n2)],
];
