/** Each seed draws which operations occur, and how often. Some are left out, so that the others follow each other closely. */
import { oneOf } from "../../draw.ts";
import { before } from "../clients.ts";
import { fillDisks } from "../connections/ballast.ts";
import { DATABASES, type Database, FlushWorkload } from "../flushes/workload.ts";
import type { Client, Workload, World } from "../profile.ts";
import { Bursts } from "./bursts.ts";

type Operation = (client: Client, database: Database) => void;

/** Only FLUSHALL empties it, so it has keys for a move to lose. */
const RESTING: Database = 2;
/** A change of the cluster can take long. Further operations only read a key, which bounds the cost of a seed. */
const MOST_OPERATIONS = 100;

export class EverythingWorkload implements Workload {
  readonly #world: World;
  readonly #flushes: FlushWorkload;
  readonly #bursts: Bursts;
  /** Each is there as often as its weight says. */
  readonly #operations: readonly Operation[];
  readonly #databases: readonly Database[];
  readonly #unfilled: Database[];
  #begun = 0;
  #finished = 0;

  constructor(world: World) {
    const { random } = world;
    const flushes = new FlushWorkload(world);
    const bursts = new Bursts(world, flushes, oneOf(random, [10, 30, 60, 60, 150]));
    const weighted: readonly (readonly [Operation, readonly number[]])[] = [
      [(client, database) => flushes.append(client, database), [0, 0, 4, 16]],
      [(client) => flushes.read(client, oneOf(random, DATABASES)), [1]],
      [(client, database) => flushes.flush(client, database, oneOf(random, ["ASYNC", "FLUSHDB"])), [0, 0, 1, 4]],
      [(client, database) => this.#flushAndRefill(client, database, 2 + random.below(3)), [0, 0, 1, 4]],
      [(client, database) => flushes.flush(client, database), [0, 0, 1]],
      [(client) => flushes.backUp(client), [0, 0, 1]],
      [(client, database) => bursts.write(client, database, "writes"), [1, 4, 4]],
      [(client, database) => bursts.write(client, database, "deletions"), [0, 0, 1]],
      [(client, database) => bursts.write(client, database, "expiring"), [0, 0, 1]],
      [(client) => bursts.read(client, oneOf(random, DATABASES)), [0, 1]],
    ];
    this.#world = world;
    this.#flushes = flushes;
    this.#bursts = bursts;
    this.#operations = weighted.flatMap(([operation, weights]) => Array(oneOf(random, weights)).fill(operation));
    this.#databases = oneOf(random, [[0], [0], [0, 1]]);
    this.#unfilled = random.chance(0.5) ? [...this.#databases] : [...this.#databases, RESTING];
  }

  next(client: Client): void {
    const { random, plan } = this.#world;
    if (++this.#begun > MOST_OPERATIONS) return this.#flushes.read(client, RESTING, ["k0"]);
    const unfilled = this.#unfilled.pop();
    if (this.#begun === 1 && plan.capacityBytes !== undefined) fillDisks(this.#world);
    if (unfilled === undefined) oneOf(random, this.#operations)(client, oneOf(random, this.#databases));
    else this.#bursts.writeAll(client, unfilled);
  }

  /** As a test suite or a cache does it, several times in quick succession. */
  #flushAndRefill(client: Client, database: Database, times: number): void {
    const { cluster, random, plan } = this.#world;
    const { process } = cluster.host(client.nodeId);
    const again = (): void => {
      const pauseUs = 1 + random.below(1000 * oneOf(random, [1, 1 + 4 * (plan.slowDiskMs ?? 0)]));
      cluster.time.after(pauseUs, () => process?.events.enter(() => this.#flushAndRefill(client, database, times - 1)));
    };
    const refill = (): void => this.#bursts.write(times > 1 ? before(client, again) : client, database, "writes");
    this.#flushes.flush(before(client, refill), database, "ASYNC");
  }

  finish(client: Client): void {
    const database = DATABASES[this.#finished++ % DATABASES.length] ?? RESTING;
    this.#bursts.readAll(client, database);
  }

  waitsFor(): string | null {
    return this.#flushes.waitsFor();
  }

  check(): void {
    this.#flushes.check();
    this.#bursts.check();
  }
}
