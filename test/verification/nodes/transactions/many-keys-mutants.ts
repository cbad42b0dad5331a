/** Each mutant breaks one condition of the read of many keys (P39). In its scenario, n1 reads the keys a and b together. */
import { userKey } from "../../../../src/base/key.ts";
import { GENESIS } from "../../../../src/paxos/entry.ts";
import { PeerSessions } from "../../../../src/replica/peers/peer-sessions.ts";
import { HashRanges } from "../../../../src/replica/gate/ranges.ts";
import { Confirmations } from "../../../../src/replica/loop/confirmations.ts";
import { KeyStates } from "../../../../src/replica/loop/key-states.ts";
import type { Loaded } from "../../../../src/executor/transactions/commits.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { NodesMutant } from "../profile.ts";
import { NodesScene } from "../scene.ts";
import { call } from "./scenarios.ts";

const [A, B] = [userKey("a"), userKey("b")];

/** What n1 finds at a. "none": the read has no answer yet. */
function read(scene: NodesScene, part: "value" | "stamp" = "value"): string {
  const found: Loaded[] = [];
  scene.node("n1").commits.load([A, B], "strong", (all) => found.push(...all));
  scene.runUntil(() => found.length > 0, 200, 1);
  const [first] = found;
  if (first?.status !== "ok") return "none";
  return part === "stamp"
    ? String(first.stamp)
    : first.content === null
      ? "absent"
      : Buffer.from(first.content.value).toString();
}

function scenario(
  play: (scene: NodesScene) => readonly [found: string, allowed: readonly string[]],
): () => string | null {
  return () => {
    const scene = new NodesScene(3, { tuning: { collection: { collects: true, passSeconds: 0.5, retryMs: 20 } } });
    scene.set("n1", B, "other");
    const [found, allowed] = play(scene);
    scene.end();
    return allowed.includes(found) ? null : `the read has found ${found}, not ${allowed.join(" or ")}`;
  };
}

/** While `during` runs, the replicas with these numbers get no message about a single key, and n2 no question of n1. */
function withDeaf<Result>(replicas: readonly number[], during: () => Result): Result {
  const restores = [
    around(PeerSessions, "send", (send, all) => (replicas.includes(all[0]) ? undefined : send(...all)))(),
    around(PeerSessions, "notify", () => undefined)(),
    around(PeerSessions, "frameFor", (frameFor, all) => (replicas.includes(all[0]) ? null : frameFor(...all)))(),
    around(PeerSessions, "sendPositions", (send, all) => (all[0] === 1 ? undefined : send(...all)))(),
  ];
  try {
    return during();
  } finally {
    for (const restore of restores) restore();
  }
}

/** Only n2 knows that the new value is chosen, and n3 has accepted it. */
function writeWithoutFirst(scene: NodesScene): void {
  scene.set("n2", A, "old");
  scene.run(100);
  withDeaf([0], () => scene.set("n2", A, "new"));
}

const missedWrite = scenario((scene) => {
  writeWithoutFirst(scene);
  return [withDeaf([0, 2], () => read(scene)), ["new", "none"]];
});

const lostDisk = scenario((scene) => {
  writeWithoutFirst(scene);
  return withDeaf([0, 2], () => {
    scene.wipe(scene.host("n3"));
    scene.start(scene.host("n3"));
    scene.until("n3 serves", () => scene.isServing);
    scene.run(300);
    return [read(scene), ["new", "none"]];
  });
});

/** A frozen replica must give no state: a collection may be deleting the key (F4). */
const frozen = scenario((scene) => {
  scene.set("n1", A, "old");
  scene.run(100);
  const restore = around(HashRanges, "pauseOf", () => "frozen" as const)();
  const found = read(scene);
  restore();
  return [found, ["none"]];
});

const expired = scenario((scene) => {
  call(scene, "n1", (keyspace) => {
    keyspace.setString(A, Buffer.from("brief"));
    keyspace.setExpiry(A, keyspace.nowMs + 20);
  });
  scene.run(40);
  return [read(scene), ["absent"]];
});

const forgotten = scenario((scene) => {
  scene.set("n1", A, "brief");
  call(scene, "n1", (keyspace) => keyspace.delete(A));
  for (let looks = 0; looks < 100 && read(scene, "stamp") === "2"; looks++) scene.run(200);
  scene.run(200);
  return [Number(read(scene, "stamp")) > 2 ? "a higher stamp" : "an old stamp", ["a higher stamp"]];
});

const BY_NAME: Record<string, readonly [apply: NodesMutant["apply"], scenario: () => string | null]> = {
  "many-keys-not-confirmed": [
    around(Confirmations, "confirm", (confirm, [keys, at, done]) => confirm(keys, at, () => done([]))),
    missedWrite,
  ],
  "many-keys-ignore-accepted": [around(KeyStates, "hasAccepted", () => false), missedWrite],
  "many-keys-count-learner": [
    around(KeyStates, "highestPosition", (highest, all) => (Number.isFinite(highest(...all)) ? highest(...all) : 0)),
    lostDisk,
  ],
  "many-keys-pass-freeze": [around(KeyStates, "takesPart", () => true), frozen],
  "many-keys-return-expired": [around(KeyStates, "isPastExpiry", () => false), expired],
  "many-keys-ignore-horizon": [around(KeyStates, "absentAs", () => GENESIS), forgotten],
};

export const MANY_KEYS_MUTANTS: readonly NodesMutant[] = Object.entries(BY_NAME).map(([name, [apply, play]]) => ({
  name,
  rule: "P39",
  apply,
  scenario: play,
}));
