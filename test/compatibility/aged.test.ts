// Goal: what a release leaves after long use is whole in this version. Method: the recordings of aged.mjs, and the
// program of the previous release beside this one.
import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { placeOf } from "../../src/tools/disk/crash/circumstances.ts";
import { COMMAND } from "../support/built.mjs";
import { Cluster, type ClusterNode, LONG, runCommand, withCluster } from "../support/cluster.mjs";
import { AGED_NODE, Contents, JOBS, wordsOfJob } from "./aged.mjs";
import { repliesTo } from "./contents.mjs";
import { hasProgram, PREVIOUS, releasesWith, unpack, unpackProgram } from "./recorded.ts";

async function expectAt(node: ClusterNode, { values, expiries }: Contents): Promise<void> {
  expect(await node.insist(["MGET", ...values.keys()])).toEqual([...values.values()]);
  for (const [key, atMs] of expiries) {
    expect(await node.insist(["GET", key])).toBe(values.get(key));
    expect(await node.insist(["PEXPIRETIME", key])).toBe(atMs);
  }
}

const releases = releasesWith("aged").filter((_, at) => LONG || at === 0);

describe.each(releases)("after long use of %s", { tags: "slow" }, (release) => {
  it("an aged store with renewed strings opens whole, and again after further use", async () => {
    const folder = unpack(`${release}-aged`);
    const replies = JSON.parse(readFileSync(join(folder, "replies.json"), "utf8")) as Record<string, string>;
    const cluster = await Cluster.plan(AGED_NODE);
    onTestFinished(() => cluster.destroy());
    const node = cluster.node(0);
    renameSync(join(folder, "n1"), node.plan.dataDir);
    await node.start();
    expect(await repliesTo(node, Object.keys(replies))).toEqual(replies);

    const contents = new Contents(1_000_000);
    await contents.renew(node);
    await contents.age(node);
    await node.kill();
    await node.start();
    await expectAt(node, contents);
    const untouched = Object.keys(replies).filter((command) => !command.includes(" key:"));
    expect(replies).toMatchObject(await repliesTo(node, untouched));
  });

  it.each(JOBS)("the state of a job with %s passes an intact file, and finds a damaged one", async (job) => {
    const dir = join(unpack(`${release}-aged`), `job-${JOBS.indexOf(job)}`);
    const state = join(dir, readdirSync(dir).find((name) => name.endsWith(".state")) ?? "");
    // Some blocks get a verdict only at the path and on the disk of their writes, and until the machine restarts.
    let text = readFileSync(state, "utf8");
    for (const [name, value] of Object.entries(placeOf(join(dir, "data"))))
      text = text.replace(new RegExp(`(?<="${name}":)"[^"]*"`), JSON.stringify(value));
    writeFileSync(state, text);
    const check = async (): Promise<string> => {
      const { exitCode, stdout, stderr } = await runCommand(wordsOfJob(`${job} verify_only verify_state_load=1`), dir);
      return `${exitCode} ${stdout}${stderr}`;
    };
    expect(await check()).toMatch(/^0 .*PASSED/s);
    writeFileSync(join(dir, "data"), readFileSync(join(dir, "data")).fill(7, 0, 32 << 10));
    expect(await check()).toMatch(/^[1-9] .*FAILED/s);
  });
});

it.runIf(hasProgram)(
  `beside ${PREVIOUS}, both releases renew and change strings, and the copies agree`,
  { tags: "slow" },
  () =>
    withCluster({ ...AGED_NODE, nodes: 3, command: unpackProgram() }, async (cluster) => {
      const newer = cluster.node(0);
      const older = cluster.node(1);
      const contents = new Contents();
      await contents.renew(older);
      await newer.kill();
      newer.command = COMMAND;
      await newer.start();
      await cluster.node(2).kill(); // so each majority has both releases
      if (LONG) await contents.age(newer);
      for (const node of [newer, older]) {
        await contents.append(node);
        await contents.renew(node);
      }
      await cluster.node(2).start();
      for (const node of cluster.nodes) await expectAt(node, contents);
      const verify = await runCommand(["verify", "--now", "--config", "n1.yaml"], cluster.dir);
      expect(verify.exitCode, verify.stdout + verify.stderr).toBe(0);
    }),
);
