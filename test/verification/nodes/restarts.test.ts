// Goal: replicas come to agree after interrupted work, and the check for that can fail. Method: scripted steps on simulated nodes.
import { describe, expect, it, onTestFinished } from "vitest";
import { isDataKey } from "../../../src/base/key.js";
import { Participant } from "../../../src/replica/collection/participant.js";
import { OpenSlots } from "../../../src/replica/gate/open-slots.js";
import { around } from "../swarm/mutants/replaced.js";
import { A, inScene, type JointScene } from "./joint/scene.js";
import { findDisagreement } from "./replicas/agreement.js";
import { HeldSlots } from "./replicas/held-slots.js";

const disagreementIn = (scene: JointScene): string | null =>
  findDisagreement(scene, ({ id }) => new HeldSlots(() => scene.map, id));

function expectAgreement(scene: JointScene): void {
  scene.runUntil(() => disagreementIn(scene) === null, 20_000, 100);
  expect(disagreementIn(scene)).toBe(null);
}

describe("the check of agreement", () => {
  it("names a key that a replica lacks", () => {
    inScene((scene) => {
      scene.set("n1", A, "value");
      expectAgreement(scene);
      const store = scene.host("n2").process?.store;
      store?.drop(A);
      store?.submit();
      scene.until("the record is gone", () => !scene.hasRecord("n2", A));
      expect(disagreementIn(scene)).toMatch(/"ua" has entry \d+ at position 1 at n1, and no entry at n2/);
    });
  });

  it("names a replica that holds keys", () => {
    inScene((scene) => {
      scene.stops = /vote|inquiry/;
      scene.commit("n1");
      scene.arrival(/vote held/);
      expect(disagreementIn(scene)).toBe("n1 still remembers a commit");
    });
  });
});

describe("a restarted replica catches up", () => {
  it("although a peer has bare promises for keys of a flushed database", () => {
    inScene((scene) => {
      scene.serve();
      scene.set("n1", A, "value");
      scene.answerOf(scene.command("n1", "FLUSHDB"));
      scene.run(200);
      scene.isolate("n1");
      const writes = Array.from({ length: 20 }, (_, at) => scene.command("n1", "SET", `k${at}`, "value", "XX"));
      for (const write of writes) scene.answerOf(write);
      scene.network.heal();
      scene.run(1000);
      scene.restart("n3");
      expectAgreement(scene);
    });
  });

  it("if it has no peers", () => {
    inScene((scene) => {
      scene.restart("n1");
      expectAgreement(scene);
    }, 1);
  });
});

it("a collection deletes its dead keys also if their slots are frozen when its outcome arrives (F8)", () => {
  const tuning = { collection: { collects: true, passSeconds: 0.5, retryMs: 20 } };
  inScene(
    (scene) => {
      // As after a restart with the note of a freeze, for a move that is then cancelled.
      const { slots } = scene.loopOf("n2");
      const freezeAtOutcome = around(Participant, "onOutcome", (onOutcome, given) => {
        slots.isFrozen ||= isFirst;
        onOutcome(...given);
      });
      const closeFrozen = around(OpenSlots, "isOpen", (isOpen, [key], own) =>
        own.isFrozen ? !isDataKey(key) : isOpen(key),
      );
      let isFirst = true;
      for (const apply of [freezeAtOutcome, closeFrozen]) onTestFinished(apply());
      scene.serve();
      scene.set("n1", A, "value");
      scene.answerOf(scene.command("n1", "DEL", "a"));
      scene.until("n1 has collected the key", () => slots.isFrozen && !scene.hasRecord("n1", A));
      scene.run(100);
      isFirst = slots.isFrozen = false;
      expectAgreement(scene);
    },
    3,
    { tuning },
  );
});
