// Goal: a work queue loses no job and delivers none twice while its nodes are killed. Each acknowledged push is delivered
// exactly once, or is in the list to which BLMOVE took it. Method: producers and workers at each of three real nodes. The
// queue begins with a backlog that needs pages, and runs empty, so that workers block. PLOGDB_LONG=1 kills more often.
import { expect, it } from "vitest";
import { type ClusterNode, LONG, withCluster } from "../support/cluster.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { type Fate, fateOf, Load, REPLY_MS, type Sent } from "./loads/load.ts";

const NODES = 3;
/** The first client of each node produces. */
const CLIENTS = 5 * NODES;
const KILLS = LONG ? 30 : 3;
const WRITES = LONG ? 500 : 50;
const BACKLOG = LONG ? 2000 : 100;
const JOB_BYTES = 300;

class WorkQueue extends Load {
  isProducing = true;
  /** How often a worker has waited for a job in vain. */
  timeouts = 0;
  readonly #pushed = new Map<string, Fate>();
  /** The jobs that workers have received, each with the fate of its removal from the worker's list. */
  readonly #delivered = new Map<string, Fate>();

  async push(client: RespClient, count: number): Promise<boolean> {
    const jobs = Array.from({ length: count }, (_, i) => `job ${this.#pushed.size + i}`.padEnd(JOB_BYTES));
    for (const job of jobs) this.#pushed.set(job, "unknown");
    const fate = fateOf(await client.call(["LPUSH", "jobs", ...jobs], REPLY_MS));
    for (const job of jobs) this.#pushed.set(job, fate);
    return fate === "replied";
  }

  protected async send(id: number): Promise<Sent> {
    const node = id % NODES;
    const client = await this.connection(id, node);
    if (client === null) return null;
    const isDone = id < NODES ? this.isProducing && (await this.push(client, 1)) : await this.#work(client, id);
    return isDone ? { node, isWrite: true } : null;
  }

  async #work(client: RespClient, id: number): Promise<boolean> {
    const answer = await client.call(["BLMOVE", "jobs", `taken:${id}`, "RIGHT", "LEFT", "0.5"], REPLY_MS);
    if (answer.status === "reply" && answer.value === null) this.timeouts++;
    if (answer.status !== "reply" || typeof answer.value !== "string") return false;
    const job = answer.value;
    expect(this.#delivered.has(job), `${job.trim()} is delivered twice`).toBe(false);
    this.#delivered.set(job, "unknown");
    const removal = await client.call(["LREM", `taken:${id}`, "0", job], REPLY_MS);
    if (fateOf(removal) === "replied") expect(removal).toMatchObject({ value: 1 });
    this.#delivered.set(job, fateOf(removal));
    return true;
  }

  async runEmpty(): Promise<void> {
    const { timeouts } = this;
    this.isProducing = false;
    await this.until("workers find no job", () => this.timeouts > timeouts);
  }

  async expectEachJobOnce(node: ClusterNode): Promise<void> {
    const listed = async (key: string) => (await node.insist(["LRANGE", key, "0", "-1"])) as string[];
    const waiting = await listed("jobs");
    const taken = (await Promise.all(Array.from({ length: CLIENTS }, (_, id) => listed(`taken:${id}`)))).flat();
    const finished = [...this.#delivered].filter(
      ([job, fate]) => fate === "replied" || (fate === "unknown" && !taken.includes(job)),
    );
    const all = [...waiting, ...taken, ...finished.map(([job]) => job)];
    const found = new Set(all);
    expect(all.length, "no job is in two places").toBe(found.size);
    expect(
      [...this.#pushed].filter(([job, fate]) => fate === "replied" && !found.has(job)),
      "lost",
    ).toEqual([]);
    expect(
      all.filter((job) => (this.#pushed.get(job) ?? "not-applied") === "not-applied"),
      "never pushed",
    ).toEqual([]);
    expect(finished.length).toBeGreaterThan(BACKLOG);
    console.log(
      `${this.#pushed.size} jobs: ${finished.length} finished, ${taken.length} in the lists of workers, ${waiting.length} waiting`,
    );
  }
}

it(`a work queue delivers each job once through ${KILLS} kills`, {
  tags: "slow",
  timeout: KILLS * 100_000,
}, async () => {
  await withCluster({ nodes: NODES }, async (cluster) => {
    const queue = new WorkQueue(cluster, CLIENTS);
    const client = await cluster.node(0).connect();
    await cluster.node(0).insist(["LLEN", "jobs"]);
    await queue.until("the backlog is pushed", () => queue.push(client, BACKLOG));
    client.close();
    queue.start();
    for (let kill = 0; kill < KILLS; kill++) {
      if (kill === (2 * KILLS) / 3) await queue.runEmpty();
      queue.isProducing = true;
      await queue.further(WRITES);
      await cluster.node(kill % NODES).kill();
      await queue.further(WRITES);
      await cluster.node(kill % NODES).start();
    }
    await queue.runEmpty();
    await queue.stop();
    await queue.expectEachJobOnce(cluster.node(0));
  });
});
