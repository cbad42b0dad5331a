/** Races of the page sweep with a commit, which a random search seldom reaches (C18). Each returns a violation, or null. */
import { userKey } from "../../../../src/base/key.ts";
import { Random } from "../../../../src/base/random.ts";
import type { Keyspace } from "../../../../src/values/keyspace.ts";
import { List } from "../../../../src/values/structures/list.ts";
import { NodesScene } from "../scene.ts";
import { type Reached, reachedPages } from "./audit.ts";
import { Mishaps } from "./mishaps.ts";
import { INTENTS } from "../transactions/tuning.ts";

const OWNER = userKey("list");
const PAGES = { sizes: { rootBytes: 100, pageBytes: 128 }, freeDelayMs: 0, sweepPauseMs: 12, sweepStepMs: 1 };

function fill(keyspace: Keyspace): void {
  const list = new List(keyspace.create(OWNER, "list"));
  for (let at = 0; at < 100; at++) list.push("right", `element ${at}`);
}

/** n1 has written the pages of a new list. `race` decides when it commits the root. The sweeps must leave all pages. */
function besideCommit(race: (scene: NodesScene, commit: () => void) => void): string | null {
  const scene = new NodesScene(3, { tuning: { pages: PAGES, commits: INTENTS } });
  // No mishap happens, but mutants reach the nodes in this way.
  const mishaps = new Mishaps({ cluster: scene, random: new Random(1), crash: () => undefined });
  mishaps.isOn = false;
  mishaps.coverNewNodes();

  const { commits, executor } = scene.node("n1");
  const commit = commits.commit.bind(commits);
  const held: (() => void)[] = [];
  const outcomes: string[] = [];
  commits.commit = (...all) => void held.push(() => commit(...all));
  executor.submit({ keys: [OWNER], access: "write", run: fill }, ({ status }) => outcomes.push(status));
  scene.until("the pages are written", () => held.length > 0);
  commits.commit = commit;
  race(scene, () => {
    for (const release of held) release();
    scene.until("the list is committed", () => outcomes.includes("ok"));
  });
  scene.run(2000);

  const found: Reached[] = [];
  reachedPages(scene.node("n1"), [OWNER], (reached) => found.push(reached));
  scene.until("the pages are read", () => found.length > 0);
  scene.end();
  return typeof found[0] === "string" ? `pages of the list are ${found[0]}` : null;
}

/** The sweep reads the owner before the commit, and gets the answer after it. */
export function lateOwner(): string | null {
  return besideCommit((scene, commit) => {
    const { commits, pages } = scene.node("n2");
    const passes = pages.counters.sweeps;
    const load = commits.load.bind(commits);
    const answers: (() => void)[] = [];
    // Only the first reads of the next pass are delayed.
    commits.load = (keys, how, done) =>
      load(
        keys,
        how,
        keys.includes(OWNER) && pages.counters.sweeps > passes ? (...all) => answers.push(() => done(...all)) : done,
      );
    scene.until("the sweep has read the owner", () => answers.length > 0);
    commits.load = load;
    commit();
    for (const answer of answers) answer();
  });
}

/** A replica sweeps its pages, and has missed their root. */
export function missedRoot(): string | null {
  return besideCommit((scene, commit) => {
    scene.run(20);
    scene.isolate("n3");
    commit();
    scene.run(100);
    scene.network.heal();
  });
}
