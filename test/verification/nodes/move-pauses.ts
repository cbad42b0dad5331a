/** An operator pauses and resumes the moves, again and again. A pause gives up the copy that is under way (M3). */
import { type ClusterMap, mapHolders } from "../../../src/map/index.ts";
import { withPause } from "../../../src/map/move-orders.ts";
import { oneOf } from "../draw.ts";
import type { World } from "./profile.ts";

const LOOK_US = 5000;
/** Pause before an order without an answer is given again. */
const REPEAT_US = 200_000;

export class MovePauses {
  readonly #world: World;
  /** The moves should be paused until then. */
  #untilUs = 0;
  #askAtUs = 0;
  #isOver = false;
  /** At each look during a copy. */
  readonly #chance: number;
  #left: number;

  constructor(world: World) {
    this.#world = world;
    this.#chance = oneOf(world.random, [0.3, 0.05]);
    this.#left = oneOf(world.random, [1, 2, 4, 20]);
    this.#look();
  }

  /** The moves are resumed for good. */
  end(): void {
    this.#isOver = true;
  }

  get #wantsPause(): boolean {
    return !this.#isOver && this.#world.nowUs() < this.#untilUs;
  }

  #look(): void {
    const { cluster, random, nowUs } = this.#world;
    const { order, ranges } = cluster.map;
    const isCopying = order?.isPaused === false && ranges.some(({ stage }) => stage === "copy");
    if (isCopying && !this.#wantsPause && random.chance(this.#chance) && this.#left-- > 0)
      this.#untilUs = nowUs() + random.below(oneOf(random, [50_000, 500_000, 1_500_000]));
    if (order === undefined || order.isPaused === this.#wantsPause) this.#askAtUs = 0;
    else if (nowUs() >= this.#askAtUs) this.#ask();
    cluster.time.after(LOOK_US, () => this.#look());
  }

  #ask(): void {
    const { cluster, random, count, nowUs } = this.#world;
    const { process } = cluster.host(oneOf(random, mapHolders(cluster.map)));
    if (process?.opened === undefined || process.opened === null || !process.events.isOpen) return;
    this.#askAtUs = nowUs() + REPEAT_US;
    const edit = (map: ClusterMap): ClusterMap | string => withPause(map, this.#wantsPause);
    process.opened.map.change(edit, (map) => {
      if (!(map instanceof Error) && map.order?.isPaused === true) count("paused moves");
    });
  }
}
