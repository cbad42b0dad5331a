// Goal: large writes go to one host only as long as they meet calls of other nodes there (H7). Method: scripted reports.
import { expect, it } from "vitest";
import { Gathering } from "../../src/executor/hosts/gathering.ts";
import { GATHERING } from "../../src/executor/tuning.ts";

/** One call of 100 keys every 10 ms, of which `met` keys meet others. Returns the tick at which the node stops or the calls end. */
function send(gathering: Gathering, fromTick: number, calls: number, met: number): number {
  let tick = fromTick;
  for (let call = 0; call < calls && gathering.isOn(tick); call++) gathering.onHosted(100, met, (tick += 10));
  return tick;
}

it("continues while keys meet, and ends after the last call", () => {
  const gathering = new Gathering();
  gathering.onTakingTurns(0);
  const endTick = send(gathering, 0, 1000, 1);
  expect(endTick).toBe(10_000);
  expect([gathering.isOn(endTick), gathering.isOn(endTick + GATHERING.lastingTicks)]).toEqual([true, false]);
});

it.each([0, 1000])("ends soon if no keys meet, also after %i calls that did", (before) => {
  const gathering = new Gathering();
  gathering.onTakingTurns(0);
  const fromTick = send(gathering, 0, before, 5);
  expect(send(gathering, fromTick, 1000, 0) - fromTick).toBeLessThan(1000);
});

it("pauses between its trials if its shares keep seeming to wait, although no keys meet", () => {
  const gathering = new Gathering();
  let sent = 0;
  for (let tick = 0; tick < 300_000; tick += 10) {
    gathering.onTakingTurns(tick);
    if (gathering.isOn(tick)) sent++;
    gathering.onHosted(100, 0, tick);
  }
  expect(sent).toBeGreaterThan(100);
  expect(sent).toBeLessThan(30_000 / 10);
});

it("stops soon for a lone caller of small writes, however often large ones have met before", () => {
  const gathering = new Gathering();
  gathering.onTakingTurns(0);
  const tick = send(gathering, 0, 100, 5);
  let calls = 0;
  for (; gathering.isOn(tick); calls++) gathering.onHosted(8, 0, tick);
  expect(calls).toBeLessThanOrEqual(GATHERING.keys / 8);
});
