/** Scenes of commits by shares, each with the result that the rules demand. */
import { Resolver } from "../../../../src/executor/transactions/resolver.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import { AMPLE_MS, reads, writes } from "../joint/scene.ts";
import { DECIDED, inShareScene, READ, SHARED, type ShareScene } from "./scene.ts";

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
