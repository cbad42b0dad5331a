/**
 * The profile `copies`: every repair is a stream (P37), however few keys it has. Clients write meanwhile, dead keys are
 * collected, disks are damaged and lost, and nodes die while they send a page.
 */
import { NO_BALLOT } from "../../../src/paxos/ballot.ts";
import { type Entry, isAbsent } from "../../../src/paxos/entry.ts";
import { CopiedKeys } from "../../../src/replica/loop/copied-keys.ts";
import { PagePoll } from "../../../src/replica/repair/page-poll.ts";
import { Stream } from "../../../src/replica/repair/stream.ts";
import { oneOf } from "../draw.ts";
import type { ClusterTamper } from "../group/cluster.ts";
import { loseAcknowledged } from "../swarm/mutants/loss-mutants.ts";
import { around } from "../swarm/mutants/replaced.ts";
import { Scene, sceneKey, set } from "../swarm/mutants/scene.ts";
import { forge, rewritten, streamedIn } from "../swarm/mutants/tampered-frames.ts";
import { KeyWorkload } from "./keys.ts";
import type { Profile, World } from "./profile.ts";

const ALWAYS_STREAMS = { manyKeys: 0, verifySeconds: 1 } as const;

/** A page is under way while its receiver promises a ballot above the entry. Then a lower ballot asks. */
function promiseAboveLatePage(): string | null {
  const late: { from: number; payload: Uint8Array; base: Entry }[] = [];
  const granted = new Set<number>();
  const frames: ClusterTamper["frames"] = {
    onFrame: (_network, from, _to, payload) => {
      const [streamed] = late.length === 0 ? streamedIn(payload) : [];
      if (streamed !== undefined) late.push({ from, payload: payload.slice(), base: streamed.entry });
      const seen = rewritten(payload, (message) => {
        if (message.type === "promise" && message.granted && from === 2) granted.add(message.ballot.round);
        return message;
      });
      return streamed === undefined ? [seen] : [];
    },
  };
  const scene = new Scene(1, { collects: false }, ALWAYS_STREAMS, { frames });
  const [{ cluster }, key] = [scene, sceneKey("key")];
  scene.write(0, key, set("old"));
  cluster.run(100);
  cluster.kill(2);
  scene.write(0, key, set("missed"));
  cluster.run(100);
  cluster.start(2);
  cluster.time.runUntil(cluster.time.nowUs + 5_000_000, () => late.length > 0);
  const [page] = late;
  if (page === undefined) throw new Error("the replica has got no page");
  const { base } = page;
  const prepare = (round: number): void => {
    const ballot = { round, replica: 1, incarnation: 1 };
    forge(cluster.network, 1, 2, {
      type: "prepare",
      key,
      position: base.position + 1,
      ballot,
      baseBallot: NO_BALLOT,
      base,
    });
    cluster.run(50);
  };
  prepare(200);
  cluster.network.forge(page.from, 2, page.payload);
  cluster.run(50);
  prepare(100);
  if (!granted.has(200)) throw new Error("the replica has promised nothing");
  return scene.end() ?? (granted.has(100) ? "a replica has promised round 200, and then round 100" : null);
}

function probes(world: World): (() => () => void)[] {
  return [
    around(CopiedKeys, "judge", (judge, [item, plog, top]) => {
      const verdict = judge(item, plog, top);
      if (verdict !== "store") return verdict;
      world.count(top > 0 ? "copied over a record" : "copied anew");
      if (item.entry.tombstone) world.count("copied a tombstone");
      if (isAbsent(plog.chosen) && plog.chosen.position > 0) world.count("copied above a horizon");
      if (plog.learner && item.votesFrom !== null) world.count("copied with a vote");
      return verdict;
    }),
    around(CopiedKeys, "put", (put, [items]) => {
      const copied = put(items);
      world.count("left to an instance", copied.singles.length);
      return copied;
    }),
    around(Stream, "onPage", (onPage, [from, page]) => {
      const source = world.plan.changes.length === 0 ? world.cluster.map.groups[0]?.members[from] : undefined;
      if (source !== undefined && page.rest === "some" && world.random.chance(0.2)) {
        world.count("source died");
        world.crash(source);
      }
      onPage(from, page);
    }),
  ];
}

export const COPIES: Profile = {
  name: "copies",
  plan: (random) => ({
    ...oneOf(random, [
      { nodes: 3, changes: [] },
      { nodes: 3, changes: [] },
      { nodes: 5, changes: [] },
      { nodes: 3, changes: ["grow"] },
    ] as const),
    faults: ["kill", "isolation", ...oneOf(random, [["disk-lost"], ["bit-flip", "bad-blocks", "old-copy"]] as const)],
    faultEveryMs: 400,
    faultyMs: 6000,
    thinkMs: 60,
    // A low rate makes the pages small, so that a stream has several.
    tuning: { repair: { ...ALWAYS_STREAMS, keysPerSecond: oneOf(random, [100, 20_000]) } },
  }),
  workload: (world) => new KeyWorkload(world),
  probes,
  mustOccur: [
    ...["copied anew", "copied over a record", "copied a tombstone", "copied above a horizon", "copied with a vote"],
    ...["left to an instance", "source died"],
  ],
  mutants: [
    {
      name: "copy_overwrites_promise",
      rule: "a copied entry replaces a promise above it",
      scenario: promiseAboveLatePage,
      apply: around(CopiedKeys, "judge", (judge, [item, plog, top]) =>
        top > item.entry.position ? "store" : judge(item, plog, top),
      ),
    },
    {
      name: "copy_votes_without_poll",
      rule: "a copied entry gives the vote back, whatever the peers hold",
      scenario: () => loseAcknowledged("down", {}, ALWAYS_STREAMS),
      apply: around(PagePoll, "result", (result) =>
        result().map((item) => ({ ...item, votesFrom: item.entry.position + 1 })),
      ),
    },
  ],
};
