/**
 * Scripted scenarios of collections. `strikeDuringCollection` injects a fault at each step of a collection: replicas
 * die, stop for a second, or lose a disk. The others are short schedules that catch mutants. Each returns a problem, or
 * null.
 */
import type { Key } from "../../../../src/base/key.ts";
import { Registers } from "../../../../src/replica/collection/registers.ts";
import { AntiEntropy } from "../../../../src/replica/repair/anti-entropy.ts";
import { replaced } from "./replaced.ts";
import { DELETE, REPLICAS, Scene, sceneKey, set } from "./scene.ts";
import { watching } from "./tampered-frames.ts";

export interface Strike {
  readonly seed: number;
  /** Number of the step at which the fault occurs. A step: a batch is submitted or becomes durable. */
  readonly step: number;
  readonly victims: readonly number[];
  readonly kind: "crash" | "pause" | "lost-disk";
}

const OFTEN = { collects: true, passSeconds: 0.02, retryMs: 5 };
const STRIKE_MS = 1000;
/** By then, the messages of a step have arrived. */
const IN_TRANSIT_US = 160;

/** A key is written, deleted and collected, and then written again. Another key of the hash range must stay unchanged. */
export function strikeDuringCollection({ seed, step, victims, kind }: Strike): string | null {
  const scene = new Scene(seed, OFTEN);
  const { cluster } = scene;
  const [key, neighbour, added] = [sceneKey("key"), sceneKey("neighbour"), sceneKey("added")];
  let steps = -1;
  const strike = (): void => {
    for (const victim of victims) {
      if (kind === "crash") cluster.kill(victim, "silent");
      else if (kind === "pause") cluster.pause(victim);
      else scene.loseDisk(victim);
    }
    cluster.time.after(STRIKE_MS * 1000, () => {
      for (const victim of victims) {
        if (kind === "pause") cluster.resume(victim);
        else if (!cluster.isUp(victim)) cluster.start(victim);
      }
    });
  };
  scene.onStep = () => {
    if (steps < 0 || ++steps !== step) return;
    cluster.time.after(0, strike);
  };
  scene.write(0, key, set("old"));
  scene.write(2, neighbour, set("stays"));
  steps = 0;
  scene.write(1, key, DELETE);
  const survivor = REPLICAS.find((replica) => !victims.includes(replica));
  // The others end the attempt, and continue without the victim.
  if (survivor !== undefined && victims.length === 1) {
    cluster.run(250);
    scene.write(survivor, added, set("meanwhile"));
  }
  cluster.run(100);
  scene.expect(key, null, "after the strike");
  if (survivor !== undefined && victims.length === 1) {
    cluster.run(STRIKE_MS);
    scene.expect(added, "meanwhile", "after the strike");
  }
  scene.write(2, key, set("new"));
  scene.expect(key, "new", "after the next write");
  scene.restart(REPLICAS);
  cluster.run(300);
  scene.expect(key, "new", "after another restart");
  scene.expect(neighbour, "stays", "after another restart");
  scene.write(0, key, DELETE);
  cluster.run(300);
  scene.expect(key, null, "after the second deletion");
  return scene.end();
}

/**
 * One replica misses a live key of a hash range with a dead key. Collections begin only after `collect` and a restart.
 */
function sceneWithMissedKey(): { scene: Scene; key: Key; collect: () => void } {
  const options = { ...OFTEN, passSeconds: 0.005, collects: false };
  const scene = new Scene(1, options);
  const [dead, key] = [sceneKey("dead"), sceneKey("key")];
  scene.write(0, dead, set("x"));
  // Late votes make the proposer ask all replicas (P8). So their records of the tombstone are equal after a restart.
  scene.cluster.run(100);
  scene.cluster.network.lag(0, 20_000);
  scene.write(0, dead, DELETE);
  scene.cluster.network.lag(0, 0);
  scene.cluster.run(100);
  scene.cluster.kill(2);
  scene.write(0, key, set("acknowledged"));
  const collect = (): void => {
    options.collects = true;
  };
  return { scene, key, collect };
}

/** Starts all replicas. For a while, the messages of anti-entropy are lost, so that collections come first. */
function startWithoutRepair({ cluster }: Scene): void {
  const putBack = replaced(AntiEntropy.prototype, "onMessage", () => () => undefined);
  try {
    cluster.startAll();
    cluster.run(3000);
  } finally {
    putBack();
  }
}

/** All replicas are up when the collection begins. */
export function collectMissedKey(): string | null {
  const { scene, key, collect } = sceneWithMissedKey();
  const { cluster } = scene;
  cluster.run(100);
  collect();
  for (const replica of [0, 1]) cluster.kill(replica);
  startWithoutRepair(scene);
  scene.expect(key, "acknowledged", "after the collection");
  return scene.end();
}

/** The same, but no replica knows after the restart that the newest entries were chosen. */
export function collectUnknownWrite(): string | null {
  const { scene, key, collect } = sceneWithMissedKey();
  const { cluster } = scene;
  collect();
  for (const replica of [0, 1]) cluster.kill(replica, "silent");
  startWithoutRepair(scene);
  scene.expect(key, "acknowledged", "after a restart of all");
  return scene.end();
}

/** At this step of a collection, a client writes a new key of the hash range through each replica. */
export function writeDuringCollection(step: number): string | null {
  const scene = new Scene(step, OFTEN);
  const { cluster } = scene;
  const dead = sceneKey("dead");
  const added = REPLICAS.map((replica) => sceneKey(`added${replica}`));
  let steps = 0;
  let answers: (() => boolean)[] = [];
  scene.write(0, dead, set("x"));
  scene.onStep = () => {
    if (++steps !== step) return;
    cluster.time.after(0, () => {
      answers = added.map((key, replica) => scene.tryWrite(replica, key, set("meanwhile")));
    });
  };
  scene.write(0, dead, DELETE);
  cluster.run(1000);
  for (const [replica, key] of added.entries()) {
    if (answers[replica]?.() === true) scene.expect(key, "meanwhile", "after the collection");
  }
  return scene.end();
}

/**
 * At this step, the collector stops and another replica is isolated. The third one ends the attempt with the first of
 * them that returns, and continues.
 */
export function endAttemptLate(step: number, paused: number, cut: number): string | null {
  const scene = new Scene(1, OFTEN);
  const { cluster } = scene;
  const [dead, added] = [sceneKey("dead"), sceneKey("added")];
  const survivor = REPLICAS.find((replica) => replica !== paused && replica !== cut) ?? 0;
  let steps = 0;
  scene.write(0, dead, set("x"));
  scene.onStep = () => {
    if (++steps !== step) return;
    cluster.time.after(IN_TRANSIT_US, () => {
      cluster.pause(paused);
      scene.isolate(cut, true);
    });
  };
  scene.tryWrite(survivor, dead, DELETE);
  cluster.run(1000);
  cluster.resume(paused);
  cluster.run(500);
  const isWritten = scene.tryWrite(survivor, added, set("meanwhile"));
  cluster.run(500);
  scene.isolate(cut, false);
  cluster.run(1000);
  if (isWritten()) scene.expect(added, "meanwhile", "after the late end of the attempt");
  return scene.end();
}

/**
 * The collector's write to the register is delayed, and another replica dies while it is frozen. The other two
 * abort the attempt and write a new key. Then the delayed write arrives, and the frozen replica returns.
 */
export function decideAfterAbort(): string | null {
  let collector = 0;
  const tamper = watching((to) => ({
    onCollection: ({ type }) => {
      if (type === "survey") collector = to;
    },
  }));
  const scene = new Scene(1, OFTEN, {}, tamper);
  const { cluster } = scene;
  const [dead, added] = [sceneKey("dead"), sceneKey("added")];
  const delayed: (() => void)[] = [];
  const putBack = replaced(
    Registers.prototype,
    "decide",
    (original) =>
      function (this: Registers, range, value, version, done) {
        const write = (): void => original.call(this, range, value, version, done);
        if (value.horizon > 0) delayed.push(write);
        else write();
      },
  );
  try {
    scene.write(0, dead, set("x"));
    scene.write(0, dead, DELETE);
    cluster.time.runUntil(cluster.time.nowUs + 5_000_000, () => delayed.length > 0);
  } finally {
    putBack();
  }
  if (delayed.length === 0) scene.problems.push("no attempt reaches its decision");
  const frozen = (collector + 1) % REPLICAS.length;
  cluster.kill(frozen);
  scene.write(collector, added, set("meanwhile"));
  cluster.run(1000);
  for (const write of delayed) cluster.enterNode(collector, write);
  cluster.run(500);
  cluster.start(frozen);
  cluster.run(1000);
  scene.expect(added, "meanwhile", "after the late decision");
  return scene.end();
}

/** After a collection, another key is deleted while one replica is isolated. Then the others restart. */
export function restartAfterCollection(): string | null {
  const scene = new Scene(2, OFTEN);
  const { cluster } = scene;
  const [first, later] = [sceneKey("first"), sceneKey("later")];
  scene.write(0, first, set("x"));
  scene.write(0, first, DELETE);
  scene.awaitForgotten(first);
  scene.write(0, later, set("old"));
  cluster.run(100);
  scene.isolate(2, true);
  scene.write(0, later, DELETE);
  cluster.run(50);
  scene.restart([0, 1]);
  cluster.run(500);
  scene.isolate(2, false);
  cluster.run(500);
  scene.expect(later, null, "after the restarts");
  return scene.end();
}

/** A replica loses its disk after a collection, and then votes for a new value of the collected key. */
export function loseDiskAfterCollection(): string | null {
  const scene = new Scene(3, OFTEN);
  const { cluster } = scene;
  const [key, other] = [sceneKey("key"), sceneKey("other")];
  for (const one of [key, other]) scene.write(0, one, set("x"));
  scene.write(0, key, DELETE);
  scene.awaitForgotten(key);
  scene.loseDisk(2);
  const isRestored = (): boolean => cluster.node(2)?.stats().mode === "voter";
  cluster.time.runUntil(cluster.time.nowUs + 20_000_000, isRestored);
  if (!isRestored()) scene.problems.push("votes do not return after a lost disk");
  scene.isLossExpected = false;
  cluster.run(50);
  cluster.kill(0);
  scene.write(2, key, set("again"));
  scene.restart([1, 2]);
  scene.expect(key, "again", "after a lost disk", [1, 2]);
  return scene.end();
}

/**
 * Two replicas lose their disks while the third one is frozen. The operator's command to accept that loss also ends the
 * attempt.
 */
export function loseTwoDisksWhileFrozen(step: number): string | null {
  const scene = new Scene(4, OFTEN);
  const { cluster } = scene;
  const [dead, live] = [sceneKey("dead"), sceneKey("live")];
  scene.write(2, live, set("kept"));
  scene.write(0, dead, set("x"));
  cluster.run(100);
  let steps = 0;
  scene.onStep = () => {
    if (++steps !== step) return;
    cluster.time.after(0, () => {
      for (const replica of [0, 1]) scene.loseDisk(replica);
    });
  };
  scene.write(0, dead, DELETE);
  cluster.run(3000);
  const isWhole = (): boolean => REPLICAS.every((replica) => cluster.node(replica)?.stats().mode === "voter");
  for (let tries = 0; tries < 40 && !isWhole(); tries++) {
    for (const replica of [0, 1]) cluster.node(replica)?.acceptLoss();
    cluster.run(500);
  }
  if (!isWhole()) scene.problems.push("the command to accept the loss has no effect");
  scene.expect(live, "kept", "after the command");
  scene.write(1, dead, set("again"));
  scene.expect(dead, "again", "after the command");
  return scene.end();
}
