// Real nodes in this process, with files and sockets, opened as the server opens them.
import { join } from "node:path";
import { pino } from "pino";
import { expect, onTestFinished } from "vitest";
import { userKey } from "../../src/base/key.js";
import { readKey, writeKey } from "../../src/node/promises.js";
import { openRunningNode, type NodeSettings, type RunningNode } from "../../src/server/replica.js";
import { NO_PLACEMENT, placementOf } from "../../src/map/placement.js";
import { testConfig } from "../server/harness.js";
import { freePorts, until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.js";
import { set } from "../replica/harness.js";

const silent = pino({ level: "silent" });
/** The nodes n1, n2, ... of a cluster. The last ones are not in its configuration, and join it. */
export class RealNodes {
  readonly #settings: readonly NodeSettings[];
  readonly #open = new Map<string, RunningNode>();

  constructor(
    directory: string,
    ports: readonly number[],
    joining: number,
    requestMs = testConfig().timeouts.requestMs,
  ) {
    const count = ports.length / 2;
    const at = (index: number) => ({ host: "127.0.0.1", port: ports[index] ?? 0 });
    const all = Array.from({ length: count }, (_, i) => {
      // A single node that joins can take the place of n3.
      const zone = joining === 1 && i === count - 1 ? "c" : "abc".charAt(i % 3);
      return { id: `n${i + 1}`, replica: i, zone, peer: at(i), client: at(count + i) };
    });
    const first = all.slice(0, -joining);
    const placement = placementOf(first);
    if (typeof placement === "string") throw new Error(placement);
    this.#settings = all.map((node) => {
      const config = testConfig();
      const storage = { ...config.storage, sizeBytes: 64 << 20 };
      const timeouts = { ...config.timeouts, requestMs };
      const common = {
        ...config,
        storage,
        timeouts,
        nodeId: node.id,
        data: [join(directory, node.id)],
        peer: node.peer,
      };
      if (first.includes(node)) return { ...common, nodes: first, placement };
      return { ...common, nodes: [node], placement: NO_PLACEMENT, join: [at(0), at(1)] };
    });
  }

  get(id: string): RunningNode {
    const node = this.#open.get(id);
    if (node === undefined) throw new Error(`${id} does not run`);
    return node;
  }

  async start(...ids: string[]): Promise<void> {
    for (const id of ids) {
      const settings = this.#settings.find(({ nodeId }) => nodeId === id);
      if (settings !== undefined) this.#open.set(id, await openRunningNode(settings, silent));
    }
  }

  /** Opens the node on an empty disk, with a configuration that lists no other nodes, only addresses to join. */
  async startAnew(id: string): Promise<void> {
    const settings = this.#settings.find(({ nodeId }) => nodeId === id);
    if (settings === undefined) throw new Error(`there is no ${id}`);
    const nodes = settings.nodes.filter((node) => node.id === id);
    const others = settings.nodes.filter((node) => node.id !== id).map(({ peer }) => peer);
    const data = settings.data.map((path) => `${path}-new`);
    const anew = { ...settings, data, nodes, placement: NO_PLACEMENT, join: others };
    this.#open.set(id, await openRunningNode(anew, silent));
  }

  async stop(...ids: string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.get(id).close()));
    for (const id of ids) this.#open.delete(id);
  }

  async stopAll(): Promise<void> {
    await this.stop(...this.#open.keys());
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
export async function newNodes(count = 3, joining = 1, requestMs?: number): Promise<RealNodes> {
  const nodes = new RealNodes(temporaryDirectory(), await freePorts(2 * (count + joining)), joining, requestMs);
  onTestFinished(() => nodes.stopAll());
  return nodes;
}
