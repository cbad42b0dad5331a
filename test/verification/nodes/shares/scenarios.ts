/** Scenes of commits by shares, each with the result that the rules demand. */
import { type Key, userKey } from "../../../../src/base/key.ts";
import { Random } from "../../../../src/base/random.ts";
import { Resolver } from "../../../../src/executor/transactions/intents/resolver.ts";
import { REQUEST_MS } from "../../../../src/sim/nodes.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import { fillAbruptly } from "../joint/full-store.ts";
import { besideDeadGroup, type Stage } from "../joint/outages.ts";
import { AMPLE_MS, overwrites, reads, textOf, writes } from "../joint/scene.ts";
import { DECIDED, inShareScene, READ, SHARED, type ShareScene } from "./scene.ts";

const OTHER = userKey("{b}o");
const BOTH = [writes(SHARED), writes(DECIDED)];
/** The sweep ends all that a transaction has left within this time (T15). */
const SWEPT_MS = 6000;

function scenario(expected: string, play: (scene: ShareScene) => string): () => string | null {
  return () => {
    let found: string;
    try {
      found = inShareScene(play);
    } catch (error) {
      found = String(error);
    }
    return found === expected ? null : `the scene has ended with "${found}", not with "${expected}"`;
  };
}

function valuesOf(scene: ShareScene): string {
  return [scene.get("n2", SHARED), scene.get("n5", DECIDED)].join();
}

/** The client of n4 has its reply, and the share has not learned of the decision. */
function commitWithoutWord(scene: ShareScene): string {
  scene.stopsCall = "end-share";
  return scene.answerOf(scene.commit("n4", BOTH));
}

export const lostWord = scenario("ok,new,new", (scene) => {
  const outcome = commitWithoutWord(scene);
  scene.run(1000);
  return `${outcome},${valuesOf(scene)}`;
});

/** n2 and n3 make the share intents. Its coordinator knows nothing of that when the word arrives. */
export const lateWord = scenario("ok,new,new", (scene) => {
  scene.stops = /n1>n. (inquiry|testimony)|n[23]>n1 (verdict|inquiry)/;
  const outcome = commitWithoutWord(scene);
  scene.arrival(/n[23]>n1 verdict/);
  scene.deliverCalls("n1");
  scene.run(AMPLE_MS);
  return `${outcome},${valuesOf(scene)}`;
});

/** n3 never holds the share, and its coordinator dies. So recovery finds a reason to abort. */
export const heldByMajority = scenario("ok,new,new", (scene) => {
  scene.stops = /n1>n3 hold|inquiry/;
  const outcome = commitWithoutWord(scene);
  scene.kill(scene.host("n1"));
  scene.stops = null;
  scene.run(AMPLE_MS);
  return `${outcome},${valuesOf(scene)}`;
});

export const deathBeforeDecision = scenario("absent,absent", (scene) => {
  scene.stopsCall = "joint";
  scene.commit("n1", BOTH);
  scene.untilCallIsStopped();
  scene.kill(scene.host("n1"));
  return valuesOf(scene);
});

export const lostShare = scenario("lost,plain,absent", (scene) => {
  scene.set("n1", SHARED, "plain");
  return `${scene.answerOf(scene.commit("n4", BOTH))},${valuesOf(scene)}`;
});

export const lostDecision = scenario("lost,absent,plain", (scene) => {
  scene.set("n4", DECIDED, "plain");
  return `${scene.answerOf(scene.commit("n4", BOTH))},${valuesOf(scene)}`;
});

/** A client changes the key that the transaction has read, and then finds the old value of its other key. So it must not commit. */
export const writeOfReadKey = scenario("ok,absent,absent", (scene) => {
  scene.stopsCall = "joint";
  scene.commit("n1", [reads(READ), writes(DECIDED)]);
  scene.untilCallIsStopped();
  const before = [scene.set("n2", READ, "plain"), scene.get("n5", DECIDED)];
  scene.deliverCalls("n4");
  scene.run(AMPLE_MS);
  return [...before, scene.get("n5", DECIDED)].join();
});

/** The answer of the decision is lost, and other nodes finish the transaction before its origin asks. */
export const finishedByOthers = scenario("unknown,new,new", (scene) => {
  const inquiries: (() => void)[] = [];
  const delayInquiries = around(Resolver, "abort", (abort, given) => void inquiries.push(() => abort(...given)))();
  scene.stopsCall = "joint-outcome";
  const answer = scene.commit("n1", BOTH);
  scene.run(SWEPT_MS);
  delayInquiries();
  for (const inquire of inquiries) scene.enter(scene.host("n1"), inquire);
  return `${scene.answerOf(answer)},${valuesOf(scene)}`;
});

function stageOf(cluster: ShareScene, seed: number, counted: string[]): Stage {
  return { cluster, random: new Random(seed), requestMs: REQUEST_MS, count: (name) => void counted.push(name) };
}

/** The outage is repeated until it has left a key with an intent. */
export const deadGroup = scenario("all succeed", (scene) => {
  const counted: string[] = [];
  for (let seed = 1; seed <= 10 && !counted.includes("key that waits for a dead group"); seed++) {
    const wrong = besideDeadGroup(stageOf(scene, seed, counted));
    if (wrong !== null) return wrong;
    scene.until("the cluster serves", () => scene.isServing);
    scene.run(AMPLE_MS);
  }
  return counted.includes("key that waits for a dead group") ? "all succeed" : "no key has kept an intent";
});

/** The coordinator of a decision dies with its answer. The pipeline has overwritten the value that its GET has found. */
export const lostAnswer = scenario("old,OK,OK,null", (scene) => {
  scene.set("n4", userKey("{a}k"), "old");
  scene.serve();
  scene.stopsCall = "joint-outcome";
  const replies: string[] = [];
  const line = scene.server("n1").connect((reply) => replies.push(textOf(reply)));
  line.sendAtOnce([
    ["GET", "{a}k"],
    ["SET", "{a}k", "new"],
    ["SET", "{b}k", "new"],
    ["GET", "{a}none"],
  ]);
  scene.untilCallIsStopped();
  scene.kill(scene.host("n4"));
  scene.stopsCall = null;
  scene.until("the pipeline is answered", () => replies.length === 4);
  return replies.join();
});

/** n3 settles nothing, so the register keeps the verdicts of many shares, between commits that have needed none. */
export const longRegister = scenario("new", (scene) => {
  scene.stops = /n3>n. settled|n.>n3 settled/;
  const commit = (...keys: Key[]): string =>
    scene.answerOf(
      scene.commit(
        "n1",
        keys.map((key) => overwrites(key)),
      ),
    );
  for (let round = 0; round < 150; round++) {
    if ([commit(READ, DECIDED), commit(READ, OTHER)].join() !== "ok,ok") return "a commit has failed";
  }
  scene.stopsCall = "joint";
  const answer = scene.commit("n1", [writes(SHARED), overwrites(DECIDED)]);
  scene.untilCallIsStopped();
  for (const id of ["n1", "n2", "n3"]) fillAbruptly(scene.host(id), 0);
  scene.kill(scene.host("n3"));
  scene.deliverCalls("n4");
  scene.answerOf(answer);
  return scene.get("n2", SHARED);
});
