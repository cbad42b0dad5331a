/**
 * Rare events at the edges of a node's executor, made frequent: late commits and answers, unknown outcomes, refused
 * pages, lost reports of changes, and a crash between the steps of a commit. The interfaces allow all of them.
 */
import { isPageKey } from "../../../../src/base/key.ts";
import type { Node } from "../../../../src/node/node.ts";
import type { World } from "../profile.ts";

const UNKNOWN = { status: "unknown", message: "the answer was lost" } as const;

type Surroundings = Pick<World, "cluster" | "random" | "crash">;

export class Mishaps {
  isOn = true;
  readonly #world: Surroundings;
  readonly #nodes = new WeakSet<Node>();

  constructor(world: Surroundings) {
    this.#world = world;
  }

  coverNewNodes(): void {
    for (const { id, process } of this.#world.cluster.hosts) {
      const node = process?.opened?.node;
      if (process === null || node === undefined || this.#nodes.has(node)) continue;
      this.#nodes.add(node);
      this.cover(node, id, (run) => {
        const { cluster, random } = this.#world;
        cluster.time.after(1 + random.below(random.chance(0.2) ? 200_000 : 10_000), () => process.events.enter(run));
      });
    }
  }

  /** Mutants extend this method, so that they see the mishaps as the executor does. */
  cover(node: Node, nodeId: string, later: (run: () => void) => void): void {
    const world = this.#world;
    const { commits, executor } = node;
    const happens = (chance: number): boolean => this.isOn && world.random.chance(chance);
    const maybeLater = (chance: number, run: () => void): void => (happens(chance) ? later(run) : run());
    const [commit, load] = [commits.commit.bind(commits), commits.load.bind(commits)];
    const [write, onChange] = [node.write.bind(node), executor.onChange.bind(executor)];
    commits.commit = (branches, ageMs, deadlineTick, done, terms) => {
      const isUnknown = happens(0.05);
      if (isUnknown) later(() => done(UNKNOWN));
      if (isUnknown && happens(0.3)) return;
      if (happens(0.003)) world.crash(nodeId);
      maybeLater(isUnknown ? 0.7 : 0.15, () => {
        commit(
          branches,
          ageMs,
          deadlineTick,
          (outcome) => {
            if (happens(0.003)) world.crash(nodeId);
            if (!isUnknown) done(outcome);
          },
          terms,
        );
      });
    };
    commits.load = (keys, how, done) => load(keys, how, (...all) => maybeLater(0.05, () => done(...all)));
    node.write = (key, operation, sink, tag) => {
      if (operation.kind === "resolve") maybeLater(0.2, () => write(key, operation, sink, tag));
      else if (!isPageKey(key) || !happens(0.02)) write(key, operation, sink, tag);
      else if (happens(0.5))
        later(() => sink.onWrite(tag, { status: "not-applied", code: "BUSY", message: "overloaded" }));
      else {
        later(() => sink.onWrite(tag, UNKNOWN));
        later(() => write(key, operation, { onRead: () => undefined, onWrite: () => undefined }, 0));
      }
    };
    executor.onChange = (...change) => {
      if (!happens(0.1)) onChange(...change);
    };
  }
}
