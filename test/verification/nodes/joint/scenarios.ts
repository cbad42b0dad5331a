/** Scenes of joint commits, each with the result that the rules demand. Unless a comment says otherwise, n1 writes a and b. */
import { SLOTS, slotOfName } from "../../../../src/base/hash-slot.ts";
import type { Key } from "../../../../src/base/key.ts";
import { Random } from "../../../../src/base/random.ts";
import type { Branch } from "../../../../src/executor/transactions/commits.ts";
import { type ClusterMap, rangeOfSlot } from "../../../../src/map/cluster-map.ts";
import { Collector } from "../../../../src/replica/collection/collector.ts";
import type { NodeTuning } from "../../../../src/sim/nodes.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import { Operator } from "../operator.ts";
import { A, AMPLE_MS, type Answer, B, C, D, inScene, type JointScene, overwrites, reads, writes } from "./scene.ts";

/** Marks are stored and reported twice within this time (J6). */
const SETTLED_MS = 700;
/** While these are stopped, no holder but the coordinator finds a verdict. */
const UNINFORMED = "verdict|inquiry";
export const EAGER_COLLECTIONS: NodeTuning = { collection: { collects: true, passSeconds: 0.5, retryMs: 20 } };

function scenario(
  expected: string,
  play: (scene: JointScene) => string,
  nodes = 3,
  tuning: NodeTuning = {},
): () => string | null {
  return () => {
    let found: string;
    try {
      found = inScene(play, nodes, { tuning });
    } catch (error) {
      found = String(error);
    }
    return found === expected ? null : `the scene has ended with "${found}", not with "${expected}"`;
  };
}

/** The client has its reply. The last node has never heard of the commit, and the other peers lack the verdict. */
function commitByMajority(scene: JointScene, branches?: readonly Branch[]): void {
  scene.stops = new RegExp(`>n${scene.hosts.length} hold|${UNINFORMED}`);
  const outcome = scene.answerOf(scene.commit("n1", branches));
  if (outcome !== "ok") throw new Error(`the commit has ended as ${outcome}`);
}

/** Besides, the coordinator is dead. Only n2's hold shows that the keys have changed. */
function leaveToHolder(scene: JointScene): void {
  commitByMajority(scene);
  scene.kill(scene.host("n1"));
}

/** All replicas hold the commit, and nobody can tell. */
function holdUndecided(scene: JointScene, branches?: readonly Branch[]): Answer {
  scene.stops = /vote|inquiry/;
  scene.letters.length = 0;
  const answer = scene.commit("n1", branches);
  scene.arrival(/n2>n1 vote held/);
  scene.arrival(/n3>n1 vote held/);
  return answer;
}

// Holding.

/** The peers choose a plain write of the key, before the commit reaches them or although it never does. */
export function overtaken(key: Key, branches: readonly Branch[], holds: "late" | "lost" = "late"): () => string | null {
  return scenario("lost,absent,plain", (scene) => {
    scene.stops = /hold|inquiry/;
    const answer = scene.commit("n1", branches);
    scene.arrival(/n3 hold/);
    scene.set("n2", key, "plain");
    scene.run(AMPLE_MS);
    scene.stops = null;
    if (holds === "late") scene.deliver(/hold/);
    return [scene.answerOf(answer), scene.get("n3", A), scene.get("n3", key)].join();
  });
}

export const rivals = scenario("ok,lost,n1,n1", (scene) => {
  const answers = ["n1", "n2"].map((id) => scene.commit(id, [writes(A, id), writes(B, id)]));
  return [...answers.map((answer) => scene.answerOf(answer)), scene.get("n3", A), scene.get("n3", B)].join();
});

export function writeOfReadKey(restarted: readonly string[]): () => string | null {
  return scenario("waited, ok", (scene) => {
    holdUndecided(scene, [writes(A), reads(C)]);
    for (const id of restarted) scene.restart(id);
    return scene.afterWait(scene.write("n2", C));
  });
}

/** n3 is younger, and writes a key that the undecided commit reads. Its commit must not end first. */
export const commitOfReadKey = scenario("waited", (scene) => {
  scene.stops = /n1>n3 hold|>n1 vote|n[12]>n. inquiry/;
  scene.commit("n1", [writes(A), reads(C)]);
  scene.arrival(/n2>n1 vote held/);
  const answer = scene.commit("n3", [writes(C), writes(D)]);
  scene.run(AMPLE_MS);
  return answer.text === "ok" ? "overtook" : "waited";
});

export const stalledVotes = scenario("waited, ok", (scene) => {
  for (const host of scene.hosts) host.stalledUntilUs = scene.time.nowUs + 2000 * AMPLE_MS;
  const answer = scene.commit("n1");
  scene.run(AMPLE_MS);
  return `${scene.letters.some(({ name }) => name.endsWith("held")) ? "voted" : "waited"}, ${scene.answerOf(answer)}`;
});

export const restartedHolder = scenario("waited, new", (scene) => {
  leaveToHolder(scene);
  scene.restart("n2");
  scene.run(AMPLE_MS);
  return scene.afterWait(scene.read("n3", A));
});

/** The commit renews a value, and reaches n2 when that has expired. */
export const lateRenewal = scenario("n2>n1 vote unfit", (scene) => {
  scene.serve();
  scene.answerOf(scene.command("n1", "SET", "a", "old", "PX", "200"));
  scene.run(10);
  scene.stops = /hold|inquiry/;
  scene.commit("n1", [overwrites(A), writes(B)]);
  scene.arrival(/n2 hold/);
  scene.kill(scene.host("n3")); // so no majority removes the value
  scene.run(1300);
  scene.deliver(/n2 hold/);
  return scene.arrival(/n2>n1 vote/);
});

// Work beside a hold.

export const plainRead = scenario("waited, new", (scene) => {
  leaveToHolder(scene);
  return scene.afterWait(scene.read("n3", A));
});

export const plainWrite = scenario("waited, failed", (scene) => {
  leaveToHolder(scene);
  return scene.afterWait(scene.write("n3", A, { kind: "absent" }));
});

export function commandBesideHold(expected: string, ...words: string[]): () => string | null {
  return scenario(`waited, ${expected}`, (scene) => {
    scene.serve();
    leaveToHolder(scene);
    return scene.afterWait(scene.command("n3", ...words));
  });
}

/** The flush comes after the commit, so it removes its keys. */
export const flush = scenario("waited, OK,absent,absent", (scene) => {
  scene.serve();
  scene.set("n1", C, "old");
  leaveToHolder(scene);
  return [scene.afterWait(scene.command("n3", "FLUSHALL")), scene.get("n2", A), scene.get("n2", C)].join();
});

/** The commit gives a deleted key a value again. Its tombstone is the only one. */
export const collection = scenario(
  "0 forgotten",
  (scene) => {
    scene.serve();
    scene.set("n1", A, "old");
    scene.answerOf(scene.command("n1", "DEL", "a"));
    scene.run(5);
    holdUndecided(scene, [{ ...writes(A), needsOnlyAbsence: true }, writes(B)]);
    scene.run(2500);
    return `${scene.node("n1").stats().forgottenKeys} forgotten`;
  },
  3,
  EAGER_COLLECTIONS,
);

function hasLeftFirstGroup(map: ClusterMap, key: Key): boolean {
  const { group, stage } = rangeOfSlot(map, slotOfName(key));
  return group !== 0 || stage === "take";
}

/** The cluster grows, and the slots of the keys go to other groups. */
export const move = scenario(
  "stayed,ok,new,new",
  (scene) => {
    const answer = holdUndecided(scene);
    new Operator(scene, new Random(1), true).carryOut(["grow"]);
    const hasLeft = (): boolean => [A, B].some((key) => hasLeftFirstGroup(scene.map, key));
    const first = scene.runUntil(hasLeft, 2000) ? "moved" : "stayed";
    scene.stops = null;
    scene.until("a key has moved", hasLeft);
    return [first, scene.answerOf(answer), scene.get("n2", A), scene.get("n2", B)].join();
  },
  3,
  { slotsPerMove: SLOTS / 2 },
);

/** The notes of one backup begin before the hold, and those of another one during it. */
export const notes = scenario("a b,a b", (scene) => {
  const changing = scene.node("n2").groupKeys(0)?.changing;
  const watched = new Set<Key>();
  changing?.watch((key) => watched.add(key));
  holdUndecided(scene);
  return [watched, changing?.list() ?? []].map((keys) => [...keys].map((key) => key.slice(1)).join(" ")).join();
});

// Deciding.

/** Of five replicas, two of the four holders die. The others cannot tell that the commit had a majority. */
export const twoDeaths = scenario(
  "waited, new",
  (scene) => {
    leaveToHolder(scene);
    scene.kill(scene.host("n4"));
    return scene.afterWait(scene.read("n5", A));
  },
  5,
);

/** The coordinator has replied without the register, and is dead. */
export const unanimous = scenario("ok,new,new", (scene) => {
  scene.stops = /verdict/;
  const outcome = scene.answerOf(scene.commit("n1"));
  scene.kill(scene.host("n1"));
  return [outcome, scene.get("n2", A), scene.get("n3", B)].join();
});

/** The network has doubled the commit. n3 refuses the first copy for an older commit, and holds the second one. */
export const refusedThenHeld = scenario("ok,new", (scene) => {
  commitByMajority(scene, [writes(C), writes(D)]); // so n1 writes the register at once, without a read
  const answer = holdUndecided(scene);
  const message = scene.stopped.at(-1)?.message;
  if (message?.type !== "vote") throw new Error("no vote was stopped");
  scene.stops = /n1>n. verdict/;
  scene.hand({ from: "n3", to: "n1", message: { ...message, vote: "older" } });
  scene.run(0.02);
  scene.deliver(/vote/);
  return [scene.answerOf(answer), scene.get("n2", A)].join();
});

/** n2 aborts the commit because n3 does not hold it. Then the commit reaches n3, and all votes reach n1. */
export const holdAfterInquiry = scenario("n3>n1 vote unfit,ok,new", (scene) => {
  scene.stops = /n3 hold|vote|n1>n. inquiry|>n1 inquiry|verdict|settled/;
  const answer = scene.commit("n1");
  scene.arrival(/n3>n2 testimony not-held/);
  scene.arrival(/n2>n1 verdict/);
  scene.deliver(/n3 hold/);
  const vote = scene.arrival(/n3>n1 vote/);
  scene.stops = null;
  scene.deliver(/vote/);
  return [vote, scene.answerOf(answer), scene.get("n2", A)].join();
});

export const stalledWitness = scenario("waited", (scene) => {
  scene.stops = /n3 hold|vote|>n[12] inquiry|settled/;
  scene.commit("n1");
  scene.arrival(/n2>n1 vote/);
  scene.host("n3").stalledUntilUs = scene.time.nowUs + 10_000_000;
  scene.arrival(/>n3 inquiry/);
  scene.run(AMPLE_MS);
  return scene.letters.some(({ name }) => name.includes("not-held")) ? "testified" : "waited";
});

// Applying.

/** n2 has missed a first commit, and n3 misses the one that builds on it. */
export const holderWithoutBase = scenario("ok,second", (scene) => {
  scene.stops = /n2 hold/;
  const first = scene.answerOf(scene.commit("n1"));
  scene.run(10);
  scene.letters.length = 0;
  commitByMajority(scene, [overwrites(A, "second"), overwrites(B, "second")]);
  scene.arrival(/n1>n2 verdict/);
  scene.kill(scene.host("n1"));
  scene.deliver(/n2 verdict/);
  return [first, scene.get("n3", A)].join();
});

/** n2 restarts before it has settled the commit, so it holds a key that has got further entries. */
export const heldAgain = scenario("later,new", (scene) => {
  scene.answerOf(scene.commit("n1"));
  for (const value of ["next", "later"]) scene.set("n2", A, value);
  scene.run(30);
  scene.restart("n2");
  scene.run(AMPLE_MS);
  return [scene.get("n2", A), scene.get("n2", B)].join();
});

/**
 * The commit is never settled, because an earlier one stays undecided. Key a is deleted, and n2 and n3 die when a
 * collection has removed its tombstone, but has not recorded the horizon. They hold the commit again.
 */
export const heldAgainInCollection = scenario(
  "absent,absent,new",
  (scene) => {
    const victims = [scene.host("n2"), scene.host("n3")];
    holdUndecided(scene, [writes(C), writes(D)]);
    scene.stops = /inquiry/;
    scene.answerOf(scene.commit("n1"));
    scene.serve();
    scene.answerOf(scene.command("n1", "DEL", "a"));
    scene.until("all have both keys", () => victims.every(({ id }) => scene.hasRecord(id, A)));
    scene.until("the tombstone is gone at both", () => {
      for (const host of victims) if (host.process !== null && !scene.hasRecord(host.id, A)) scene.kill(host);
      return victims.every(({ process }) => process === null);
    });
    for (const { id } of victims) scene.restart(id);
    // The verdicts must come before the registers of the frozen hash ranges are read.
    for (const { to, message } of scene.letters.filter(({ name }) => name.endsWith("verdict")))
      scene.hand({ from: "n1", to, message });
    scene.stops = null;
    scene.run(SETTLED_MS);
    return [scene.get("n2", A), scene.get("n3", A), scene.get("n2", B)].join();
  },
  3,
  EAGER_COLLECTIONS,
);

/** A collection was aborted, so its freeze is still on the disks when the commit begins. The commit must not be lost. */
export const heldAfterAbortedCollection = scenario(
  "ok,new",
  (scene) => {
    const restore = around(Collector, "isSame", () => false)();
    scene.serve();
    scene.set("n1", A, "old");
    scene.answerOf(scene.command("n1", "DEL", "a"));
    scene.run(1500);
    restore();
    scene.stops = /verdict|inquiry/;
    const outcome = scene.answerOf(scene.commit("n1", [overwrites(A), overwrites(B)]));
    for (const id of ["n2", "n3"]) scene.arrival(new RegExp(`${id} verdict`));
    for (const host of scene.hosts) scene.kill(host);
    // Alone, n2 cannot read the register.
    scene.restart("n2");
    scene.deliver(/n2 verdict/);
    scene.run(AMPLE_MS);
    scene.restart("n3");
    scene.deliver(/n3 verdict/);
    scene.run(SETTLED_MS);
    return [outcome, scene.get("n2", A)].join();
  },
  3,
  EAGER_COLLECTIONS,
);

// Forgetting.

/** A later write of the register must keep the verdict for which n2 has still to ask. */
export const laterVerdict = scenario("waited, new", (scene) => {
  commitByMajority(scene);
  commitByMajority(scene, [writes(C), writes(D)]);
  scene.kill(scene.host("n1"));
  return scene.afterWait(scene.read("n3", A));
});

/** All hold the commit. n3 asks for its verdict long after the others have settled it. */
export const lateHolder = scenario("waited, new", (scene) => {
  scene.stops = /n3 verdict|inquiry/;
  scene.answerOf(scene.commit("n1"));
  scene.run(SETTLED_MS);
  return scene.afterWait(scene.read("n3", A));
});

/** n3 has the verdict, but cannot store the entries. After a restart it would ask again. */
export const stalledEntries = scenario("1,1", (scene) => {
  scene.stops = /verdict/;
  scene.answerOf(scene.commit("n1"));
  scene.host("n3").stalledUntilUs = scene.time.nowUs + 10_000_000;
  scene.stops = null;
  scene.deliver(/verdict/);
  scene.run(SETTLED_MS);
  return ["n1", "n2"].map((id) => scene.remembered(id)).join();
});

/** The commit was aborted, and all have forgotten it, when it reaches n2. */
export const holdAfterEnd = scenario("declined,n2>n1 vote unfit", (scene) => {
  scene.stops = /hold/;
  const outcome = scene.answerOf(scene.commit("n1"));
  scene.until("the commit is finished", () => scene.remembered("n1") === 0);
  scene.deliver(/n2 hold/);
  return [outcome, scene.arrival(/n2>n1 vote/)].join();
});

// Lost disks.

/** All have held the commit, and n2 hears only from n3, which has lost its disk since. */
export const witnessWithoutDisk = scenario("n3>n2 testimony lost,waited, new", (scene) => {
  scene.stops = /verdict|>n1 inquiry/;
  scene.answerOf(scene.commit("n1"));
  scene.loseDisk("n3");
  return [scene.arrival(/n3>n2 testimony/), scene.afterWait(scene.read("n2", A))].join();
});

/** All have held the commit. n2 hears only from n3, whose files are a copy from before it. */
export const witnessOnCopy = scenario("waited, new", (scene) => {
  const startOnCopy = scene.copyFiles("n3");
  scene.stops = /verdict|inquiry/;
  scene.answerOf(scene.commit("n1"));
  scene.network.cut(["n1"], ["n3"]);
  scene.network.cut(["n3"], ["n1"]);
  startOnCopy();
  scene.stops = /verdict|>n1 inquiry/;
  return scene.afterWait(scene.read("n2", A));
});

/** n3 starts on a copy from while it held a commit. That is long finished, and only n1 knows that the copy is old. */
export const holderOnCopy = scenario(
  "new",
  (scene) => {
    const cut = (a: string, b: string): (() => void)[] => [scene.network.cut([a], [b]), scene.network.cut([b], [a])];
    const apart = ["n2", "n4", "n5"].flatMap((id) => cut(id, "n3"));
    scene.stops = />n3 verdict|inquiry/;
    scene.answerOf(scene.commit("n1"));
    scene.stop("n3");
    const startOnCopy = scene.copyFiles("n3");
    scene.stops = null;
    scene.restart("n3");
    scene.run(4 * SETTLED_MS);
    const unconfirmed = cut("n1", "n3");
    scene.kill(scene.host("n3"));
    for (const heal of apart) heal();
    startOnCopy();
    scene.run(3 * SETTLED_MS);
    for (const heal of unconfirmed) heal();
    return scene.answerOf(scene.read("n2", A));
  },
  5,
);

/** n1 and n3 hold the commit, and n3 loses its disk. n3 must not vote for the keys while n1 may count its vote. */
function loseHolder(scene: JointScene): Answer {
  scene.stops = /n1>n2 hold|>n1 vote|n1>n. inquiry/;
  const answer = scene.commit("n1");
  scene.arrival(/n3>n1 vote held/);
  scene.loseDisk("n3");
  scene.run(AMPLE_MS);
  return answer;
}

export const pollBesideHold = scenario("waited,ok,new", (scene) => {
  const answer = loseHolder(scene);
  const isWhole = scene.runUntil(() => scene.whyNeeded() === null, 1500);
  scene.stops = null;
  scene.deliver(/vote/);
  scene.untilWhole();
  return [isWhole ? "voted" : "waited", scene.answerOf(answer), scene.get("n3", A)].join();
});

/** The peers learn the verdict while their disks hang. So their lists would lack the keys. */
export const pollBeforeFlush = scenario("ok,waited,new", (scene) => {
  const answer = holdUndecided(scene);
  scene.loseDisk("n3");
  scene.run(AMPLE_MS);
  for (const id of ["n1", "n2"]) scene.host(id).stalledUntilUs = scene.time.nowUs + 2_000_000;
  scene.deliver(/vote/);
  const outcome = scene.answerOf(answer);
  const isWhole = scene.runUntil(() => scene.isWhole(scene.host("n3")), 1500);
  scene.untilWhole();
  return [outcome, isWhole ? "voted" : "waited", scene.get("n3", A)].join();
});

/** n2 has ended a commit that an earlier, undecided one keeps unsettled. It would hold it again, and only n1 could testify. */
export const heldAgainAfterPoll = scenario("new", (scene) => {
  scene.kill(scene.host("n3"));
  scene.run(AMPLE_MS);
  scene.stops = /n2 verdict|inquiry/;
  scene.answerOf(scene.commit("n1", [writes(C), writes(D)]));
  scene.restart("n3");
  scene.run(SETTLED_MS);
  scene.stops = /inquiry/;
  scene.answerOf(scene.commit("n1"));
  scene.run(AMPLE_MS);
  scene.loseDisk("n3");
  if (!scene.runUntil(() => scene.whyNeeded() === null, 1500)) scene.stops = null;
  scene.untilWhole();
  scene.kill(scene.host("n1"));
  scene.restart("n2");
  scene.stops = null;
  scene.run(SETTLED_MS);
  return scene.get("n2", A);
});

/** n3 was away without a disk when n2 began to hold. It is restored, and then the coordinator dies. */
export const witnessWasNoMember = scenario("absent,ok", (scene) => {
  scene.wipe(scene.host("n3"));
  scene.run(AMPLE_MS);
  scene.stops = /vote|inquiry/;
  scene.commit("n1");
  scene.arrival(/n2>n1 vote held/);
  scene.restart("n3");
  scene.untilWhole();
  scene.kill(scene.host("n1"));
  scene.stops = null;
  scene.run(2000);
  return [scene.get("n2", A), scene.set("n3", B, "later")].join();
});

export const holdBehindFence = scenario("n2>n1 vote unfit", (scene) => {
  loseHolder(scene);
  scene.deliver(/n2 hold/);
  return scene.arrival(/n2>n1 vote/);
});

export const learnerIsAsked = scenario("n3>n2 vote unfit", (scene) => {
  loseHolder(scene);
  scene.commit("n2", [writes(C), writes(D)]);
  return scene.arrival(/n3>n2 vote/);
});

// One replica.

/** The process dies as soon as its store shows a key. */
export const loneDeath = scenario(
  "new,new",
  (scene) => {
    const host = scene.host("n1");
    scene.commit("n1");
    scene.until("a key is stored", () => scene.node("n1").countKeys() > 0);
    const stored = scene.node("n1").countKeys();
    scene.kill(host, "silent");
    scene.restart("n1");
    return stored === 2 ? [A, B].map((key) => scene.get("n1", key)).join() : "half of the commit in the store";
  },
  1,
);

export const loneWrite = scenario(
  "failed,ok,new",
  (scene) => {
    scene.host("n1").stalledUntilUs = scene.time.nowUs + 50_000;
    const answer = scene.commit("n1");
    scene.run(10);
    return [
      scene.answerOf(scene.write("n1", A, { kind: "absent" })),
      scene.answerOf(answer),
      scene.get("n1", A),
    ].join();
  },
  1,
);
