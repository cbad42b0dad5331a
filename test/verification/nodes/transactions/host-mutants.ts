/** Each mutant breaks one rule of docs/internals/hosts.md. Its scenario lets one increment of n2 run at n1. */
import { AttemptCommit } from "../../../../src/executor/attempt-commit.ts";
import { Guest, Offers } from "../../../../src/executor/hosts/guest.ts";
import { Trip, Trips } from "../../../../src/executor/hosts/trips.ts";
import { IntentCoordinator } from "../../../../src/executor/transactions/intents/coordinator.ts";
import { Resolver } from "../../../../src/executor/transactions/intents/resolver.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { NodesMutant } from "../profile.ts";
import { COUNTER, HostScene } from "./host-scene.ts";

/** `play` gets the function that waits for the reply. `expected`: that reply, and the counter in the end. */
function scenario(expected: string, play: (scene: HostScene, reply: () => unknown) => void): () => string | null {
  return () => {
    const scene = new HostScene(3, { tuning: { requestMs: 20_000 } });
    scene.hold("n2", "done");
    scene.hold("n2", "working");
    scene.hold("n2", "returned");
    scene.hold("n1", "recall");
    const reply = scene.begin("n2");
    play(scene, reply);
    const answer = reply();
    scene.run(50);
    const found = `${answer}, ${scene.get("n3", COUNTER)}`;
    scene.end();
    return found === expected ? null : `reply and counter are ${found}, not ${expected}`;
  };
}

const doneIsLost = scenario("1, 1", () => undefined);
const offerIsLost = scenario("1, 1", (scene) => scene.hold("n2", "offer"));

/** The decision arrives when the origin has given up, but before it commits itself. */
const lateDecision = scenario("1, 1", (scene) => {
  scene.hold("n1", "commit");
  const own = scene.hold("n2", "replace");
  scene.until("the origin runs the call", () => own.length > 0);
  scene.release("n1", "commit");
  scene.run(50);
  scene.release("n2", "replace");
});

const recordIsSwept = scenario("unknown, 1", (scene) => {
  scene.hold("n2", "abort");
  scene.run(6000);
  scene.release("n2", "abort");
});

/** The first attempt loses after its confirmation. Returns both offers. The origin has got only the first. */
function offerTwice(scene: HostScene, pauseMs = 50): (() => void)[] {
  const offers = scene.hold("n2", "offer");
  scene.hold("n1", "commit");
  scene.until("the host offers", () => offers.length > 0);
  offers[0]?.();
  scene.run(pauseMs);
  scene.set("n3", COUNTER, "10");
  scene.release("n1", "commit");
  scene.until("the host offers again", () => offers.length > 1);
  return offers;
}

const olderOfferComesLast = scenario("11, 11", (scene) => {
  for (const deliver of offerTwice(scene).toReversed()) deliver();
});

const olderConfirmationComesLast = scenario("11, 11", (scene) => {
  const confirmations = scene.hold("n1", "confirm");
  scene.time.after(20_000, () => confirmations[0]?.());
  offerTwice(scene);
  confirmations[0]?.();
});

const offerDuringInquiry = scenario("11, 11", (scene) => {
  const inquiries = scene.hold("n2", "abort");
  const [, second] = offerTwice(scene, 500);
  scene.until("the origin asks", () => inquiries.length > 0);
  second?.();
  scene.run(50);
  scene.release("n2", "abort");
});

/** The origin takes itself for late, and the only message about its call is lost. */
function directCallIsUnanswered(): string | null {
  const scene = new HostScene();
  for (const from of ["n1", "n3"])
    scene.node("n2").health.onReport(from, { complaints: [{ node: "n2", sickness: "late" }], isBusy: false });
  scene.hold("n2", "done");
  const found = `${scene.begin("n2")()}, ${scene.get("n3", COUNTER)}`;
  scene.end();
  return found === "unknown, 1" ? null : `reply and counter are ${found}`;
}

const BY_NAME: Record<string, readonly [rule: string, apply: NodesMutant["apply"], scenario: () => string | null]> = {
  "host-makes-no-offer": ["H3", around(AttemptCommit, "offersOf", () => undefined), doneIsLost],
  "host-decides-unconfirmed": ["H3", around(Offers, "whenAnswered", (_when, [then]) => then()), offerIsLost],
  "host-keeps-no-record-for-one-key": [
    "H3",
    around(IntentCoordinator, "decide", (decide, [attempt]) => decide({ ...attempt, named: [] })),
    doneIsLost,
  ],
  "host-takes-any-confirmation": [
    "H3",
    around(Guest, "onConfirmed", (onConfirmed, _count, { offer }) => onConfirmed(offer?.count ?? 0)),
    olderConfirmationComesLast,
  ],
  "origin-confirms-older-offer": [
    "H3",
    around(Trip, "mayConfirm", (_may, _offer, trip) => !trip.isRecalled),
    olderOfferComesLast,
  ],
  "origin-confirms-after-recall": [
    "H4",
    around(Trip, "mayConfirm", (_may, [{ count }], { confirmed }) => count > (confirmed?.count ?? 0)),
    offerDuringInquiry,
  ],
  "origin-does-not-ask": [
    "H4",
    around(Trips, "recall", (recall, [trip, tick]) => recall(Object.assign(trip, { confirmed: null }), tick)),
    doneIsLost,
  ],
  "origin-asks-without-abort": [
    "H4",
    around(Resolver, "inquire", (_inquire, [{ transaction }, , done], resolver) =>
      resolver.query(transaction, (verdict) => done(verdict === "committed" ? verdict : "aborted")),
    ),
    lateDecision,
  ],
  "origin-ignores-witness": [
    "H4",
    around(Resolver, "inquire", (inquire, [receipt, untilTick, done]) =>
      inquire(receipt, untilTick, (outcome) => done(outcome === "unknown" ? "aborted" : outcome)),
    ),
    recordIsSwept,
  ],
  "origin-repeats-direct-call": [
    "H6",
    around(Trips, "recall", (recall, [trip, tick]) => {
      trip.job.clock.onProgress(tick);
      recall(Object.assign(trip, { route: { ...trip.route, way: "hot" } }), tick);
    }),
    directCallIsUnanswered,
  ],
  "host-drops-record-unreceived": ["H5", around(Offers, "whenReceived", (_when, [then]) => then()), doneIsLost],
  "sweep-leaves-witness": ["H5", around(Resolver, "raiseWitness", (_raise, [, done]) => done(true)), recordIsSwept],
};

export const HOST_MUTANTS: readonly NodesMutant[] = Object.entries(BY_NAME).map(([name, [rule, apply, play]]) => ({
  name,
  rule,
  apply,
  scenario: play,
}));
