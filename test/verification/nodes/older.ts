/** Nodes of the previous release in a simulated cluster. All begin with that release, and some are upgraded when they start again. */
import { createRequire } from "node:module";
import { resolve } from "node:path";
import type { Random } from "../../../src/base/random.ts";
import type { openGroups } from "../../../src/node/open-groups.ts";
import type { Host, SimulatedNodes } from "../../../src/sim/nodes.ts";

const UPGRADE_CHANCE = 0.3;

export class OlderRelease {
  readonly level: number;
  readonly openGroups: typeof openGroups;
  readonly #folder: string;
  readonly #random: Random;
  /** Null until the first upgrade. */
  #older: Set<string> | null = null;

  /** `folder`: a built checkout or an installed package. */
  constructor(folder: string, random: Random) {
    this.#folder = folder;
    this.#random = random;
    this.level = (this.load("base/levels") as { PROTOCOL_VERSION: number }).PROTOCOL_VERSION;
    this.openGroups = (this.load("node/open-groups") as { openGroups: typeof openGroups }).openGroups;
  }

  /** The exports of these modules together. */
  load(...modules: string[]): unknown {
    const require = createRequire(import.meta.url);
    return Object.assign({}, ...modules.map((name) => require(resolve(this.#folder, "dist", `${name}.js`))));
  }

  has(nodeId: string): boolean {
    return this.#older?.has(nodeId) ?? true;
  }

  runsAt({ id }: Host): boolean {
    if (this.#random.chance(UPGRADE_CHANCE)) this.#older?.delete(id);
    return this.has(id);
  }

  /** Upgrades the first node, and others by chance. */
  upgradeSome(cluster: SimulatedNodes): void {
    const { hosts } = cluster;
    const staying = hosts.filter((_, at) => at > 0 && (at === hosts.length - 1 || this.#random.chance(0.4)));
    this.#older = new Set(staying.map(({ id }) => id));
    for (const host of hosts.filter((one) => !staying.includes(one))) {
      cluster.kill(host);
      cluster.start(host);
    }
  }
}
