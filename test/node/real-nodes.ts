// Reads and writes the nodes of a TestCluster by their names, and below their servers.
import { expect } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { readKey, writeKey } from "../../src/node/promises.ts";
import { type RunningNode } from "../../src/services/replica.ts";
import { until } from "../support/processes.mjs";
import { TestCluster } from "../support/test-cluster.ts";
import { set } from "../replica/harness.ts";

const indexOf = (id: string): number => Number(id.slice(1)) - 1;

export class RealNodes {
  readonly #cluster: TestCluster;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  get(id: string): RunningNode {
    return this.#cluster.node(indexOf(id));
  }

  async start(...ids: string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.#cluster.open(indexOf(id))));
  }

  startAnew(id: string): Promise<void> {
    return this.#cluster.openAnew(indexOf(id));
  }

  async stop(...ids: string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.#cluster.stop(indexOf(id))));
  }

  async serving(...ids: string[]): Promise<void> {
    await until(`${ids.join()} serve`, () => ids.every((id) => this.get(id).service.stats().state === "serving"));
  }

  /** Waits until the node votes for all keys, also those that others held before it. */
  async restored(id: string): Promise<void> {
    await until(`${id} votes`, () => {
      const { mode, restoring } = this.get(id).service.stats();
      return mode === "voter" && !restoring;
    });
  }

  /** Writes a value, again if a busy machine does not decide it in time. */
  async write(id: string, key: string, value: string): Promise<void> {
    await until(`${id} writes ${key}`, async () => {
      const outcome = await writeKey(this.get(id).service, userKey(key), set(value));
      const isLate = outcome.status === "unknown" || (outcome.status === "not-applied" && isPassing(outcome.code));
      if (!isLate) expect(outcome).toMatchObject({ status: "ok" });
      return !isLate;
    });
  }

  async read(id: string, key: string): Promise<string | null> {
    let outcome = await readKey(this.get(id).service, userKey(key));
    await until(`${id} reads ${key}`, async () => {
      if (outcome.status !== "refused" || !isPassing(outcome.code)) return true;
      outcome = await readKey(this.get(id).service, userKey(key));
      return false;
    });
    if (outcome.status === "refused") throw new Error(outcome.message);
    return outcome.found ? Buffer.from(outcome.value).toString() : null;
  }
}

function isPassing(code: string): boolean {
  return code === "NOQUORUM" || code === "BUSY";
}

/** `count`: nodes of the configuration. `joining`: others, which can join them. */
export async function newNodes(count = 3, joining = 1, requestMs = 3000): Promise<RealNodes> {
  const spares = ["a", "b", "c"].slice(-joining);
  return new RealNodes(
    await TestCluster.plan(count, { spares, store: "files", settings: { timeouts: { requestMs } } }),
  );
}
