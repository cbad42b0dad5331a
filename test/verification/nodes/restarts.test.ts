// Goal: replicas come to agree after interrupted work, and the check for that can fail. Method: scripted steps on simulated nodes.
import { describe, expect, it, onTestFinished } from "vitest";
import { Participant } from "../../../src/replica/collection/participant.ts";
import type { OpenSlots } from "../../../src/replica/gate/open-slots.ts";
import { SlotStates } from "../../../src/replica/gate/slot-states.ts";
import { around } from "../swarm/mutants/replaced.ts";
import { A, inScene, type JointScene } from "./joint/scene.ts";
import { findDisagreement } from "./replicas/agreement.ts";

function expectAgreement(scene: JointScene): void {
  scene.runUntil(() => findDisagreement(scene) === null, 20_000, 100);
  expect(findDisagreement(scene)).toBe(null);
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
      expect(findDisagreement(scene)).toMatch(/"ua" has entry \d+ at position 1 at n1, and no entry at n2/);
    });
  });

  it("names a replica that holds keys", () => {
    inScene((scene) => {
      scene.stops = /vote|inquiry/;
      scene.commit("n1");
      scene.arrival(/vote held/);
      expect(findDisagreement(scene)).toBe("n1 still remembers a commit");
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

// A restart can bring either state between the survey and the outcome.
describe("a collection deletes all its dead keys (F10)", () => {
  const tuning = { collection: { collects: true, passSeconds: 0.5, retryMs: 20 } };

  /** `disturb` is called before the first outcome at any replica. */
  function collect(scene: JointScene, disturb: (slots: OpenSlots) => void): OpenSlots {
    const { slots } = scene.loopOf("n2");
    const disturbOnce = around(Participant, "onOutcome", (onOutcome, given) => {
      if (!slots.isOn) disturb(Object.assign(slots, { isOn: true }));
      onOutcome(...given);
    });
    onTestFinished(disturbOnce());
    scene.serve();
    scene.set("n1", A, "value");
    scene.answerOf(scene.command("n1", "DEL", "a"));
    scene.until("n1 has collected the key", () => slots.isOn && !scene.hasRecord("n1", A));
    scene.run(100);
    return slots;
  }

  it("at once, also in slots that are frozen for a move", () => {
    onTestFinished(around(SlotStates, "isFrozen", () => true)());
    const play = (scene: JointScene): void => {
      const ranges = scene.map.ranges.map((range) => ({ ...range, stage: "close", to: 1 }) as const);
      const slots = collect(scene, (own) => own.update({ ...scene.map, ranges }));
      expect(slots.isOpen(A)).toBe(false);
      expect(scene.hasRecord("n2", A)).toBe(false);
      expect(scene.node("n2").stats().frozenRanges).toBe(0);
    };
    inScene(play, 3, { tuning });
  });

  it("as soon as the replica has a map", () => {
    const play = (scene: JointScene): void => {
      const slots = collect(scene, (own) => own.update(null));
      expect(scene.node("n2").stats().frozenRanges).toBe(1);
      slots.update(scene.map);
      scene.until("n2 has collected the key", () => !scene.hasRecord("n2", A));
    };
    inScene(play, 3, { tuning });
  });
});
