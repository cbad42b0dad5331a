// Real programs at a fixed rate on three nodes, with a fault every minute. Shows whether anything creeps.
// Exit code 1: an invariant of a program does not hold, a node has ended by itself, or a figure has grown.
//
// npm run bench -- endurance [--seconds 3600] [--rate 1] [--fault-seconds 60] [--out build/endurance] [--json]
//
// --help explains the columns.
import { mkdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../../test/support/cluster.mjs";
import { AGEING_PASSES, collectAllRanges } from "./ageing.mjs";
import { FAULTS, restart } from "./faults.mjs";
import { compareLevels, drawCurves, readSample } from "./levels.mjs";
import { check, eventually, PATIENCE_MS, Traffic } from "./traffic.mjs";
import { withHome } from "../lib/home.mjs";
import { readBenchOptions } from "../lib/options.mjs";

const SAMPLE_SECONDS = 10;
/** In a shorter run, the period that is compared lies in the warm-up of the nodes. */
const JUDGED_SECONDS = 3600;
/** Dead keys are level after one pass, which takes an hour by default. */
const SETTINGS = "logLevel: warn\ncollection: { passSeconds: 240 }\ntimeouts: { requestMs: 10000 }";

const { seconds, rate, faultSeconds, out, dir, json } = readBenchOptions(
  "bench:endurance",
  "Real programs under faults, for an hour. --rate multiplies their work.",
  { seconds: 3600, rate: 1, "fault-seconds": 60, out: "build/endurance", dir: tmpdir() },
);
const { PROGRAMS } = await import("./programs.mjs"); // their packages take seconds to load

const traffic = new Traffic();
const samples = [];
let faults = 0;

/** Calls `step` at each multiple of `everySeconds` within the run, unless the previous call still runs. */
async function periodically(everySeconds, lastSecond, step) {
  const beganMs = performance.now();
  for (let second = everySeconds; second <= lastSecond; second += everySeconds) {
    const waitMs = beganMs + second * 1000 - performance.now();
    if (waitMs < 0) continue;
    await sleep(waitMs);
    await step(second);
  }
}

async function recover({ nodes }) {
  for (const node of nodes) {
    check(node.alive, `${node.plan.id} has ended by itself\n${node.describe().slice(-2000)}`);
    await eventually(`${node.plan.id} votes again`, async () => (await node.info()).get("mode") === "voter");
  }
}

async function causeFault(cluster, second) {
  if (!(await traffic.judge("nodes", () => recover(cluster)))) return;
  const [name, cause] = FAULTS[faults++ % FAULTS.length];
  if (!json) console.error(`${second} s: ${name}; n1 has ${JSON.stringify(samples.at(-1)?.[0])}`);
  await traffic.judge("nodes", () => cause(cluster.nodes).catch((error) => check(false, `${name}: ${error.message}`)));
}

mkdirSync(out, { recursive: true });
await withHome(dir, async (home) => {
  const cluster = await Cluster.plan({ parent: home, storage: "{ size: 64MiB }", extra: SETTINGS });
  for (const node of cluster.nodes) node.spawn();
  await Promise.all(cluster.nodes.map((node) => node.serving(PATIENCE_MS)));
  if (seconds >= JUDGED_SECONDS) {
    for (let pass = 0; pass < AGEING_PASSES; pass++) await collectAllRanges(cluster.nodes[0]);
    // The memory that this has taken would hide a later growth.
    await Promise.all(cluster.nodes.map((node) => restart(node, "SIGTERM")));
    await recover(cluster);
  }
  const ports = cluster.nodes.map(({ plan }) => plan.clientPort);
  const programs = await Promise.all(PROGRAMS.map(([, open]) => open(ports, traffic)));
  for (const [at, [name, , perSecond]] of PROGRAMS.entries())
    void traffic.repeat(name, perSecond * rate, programs[at].flow);
  await Promise.all([
    periodically(faultSeconds, seconds - 1, (second) => causeFault(cluster, second)),
    periodically(SAMPLE_SECONDS, seconds, async () => {
      samples.push(await readSample(cluster.nodes, traffic.takeDurations()));
      writeFileSync(join(out, "samples.json"), JSON.stringify(samples));
      writeFileSync(join(out, "curves.svg"), drawCurves(samples, samples.length * SAMPLE_SECONDS));
    }),
  ]);
  await traffic.end();
  await traffic.judge("nodes", () => recover(cluster));
  for (const [at, [name]] of PROGRAMS.entries()) {
    const { done, failed } = traffic.counts[name];
    await traffic.judge(name, async () => {
      check(done > failed, `${failed} flows have failed, and only ${done} have ended well`);
      await Promise.resolve(programs[at].finish?.()).catch((error) => check(false, error.message));
    });
    await programs[at].close?.();
  }
  writeFileSync(join(out, "nodes.log"), cluster.describe());
});

const levels = compareLevels(samples);
const grown = seconds < JUDGED_SECONDS ? [] : levels.filter(({ isLevel }) => !isLevel);
const problems = [
  ...traffic.violations,
  ...grown.map(({ figure, early, late }) => `${figure} grew from ${early} to ${late}`),
];
if (!json) {
  for (const table of [traffic.counts, traffic.errors, levels]) console.table(table);
  if (seconds < JUDGED_SECONDS) console.log(`Levels are not judged in a run of less than ${JUDGED_SECONDS} s.`);
  console.log(`The curves are in ${join(out, "curves.svg")}.`);
}
console.log(JSON.stringify({ problems, faults, flows: traffic.counts, errors: traffic.errors, levels }));
process.exitCode = problems.length === 0 ? 0 : 1;
