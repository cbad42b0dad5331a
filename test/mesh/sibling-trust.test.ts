// Goal: a worker follows its sibling, but not a leftover that has the sibling's name and another address (M14).
import { expect, it } from "vitest";
import { joinPieces } from "../../src/base/cursor.ts";
import { type ContactMessage, encodeContact } from "../../src/codec/contact.ts";
import { fixedMap, type MapNode } from "../../src/map/cluster-map.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { encodeMap } from "../../src/map/stored-map.ts";
import { Contacts, type ContactsParts } from "../../src/mesh/contacts.ts";

function node(id: string, host: string, port: number): MapNode {
  return { id, zone: "a", peer: { host, port }, client: { host, port: port + 100 } };
}

const SELF = node("n1.1/2", "present", 1);
const SIBLING = node("n1.2/2", "present", 2);
const LEFTOVER = node(SIBLING.id, "earlier", 2);
const GROUPS = [
  { number: 0, space: 1, members: [SELF.id], first: 0, last: 8191 },
  { number: 1, space: 2, members: [SIBLING.id], first: 8192, last: 16_383 },
];

it.each([
  ["the sibling", [SIBLING, { mapOf: SIBLING }], 2],
  ["the sibling, while a leftover is connected", [SIBLING, LEFTOVER, { mapOf: SIBLING }], 2],
  ["a leftover, before the sibling connects", [LEFTOVER, { mapOf: LEFTOVER }, SIBLING], 1],
  ["a leftover, while the sibling is connected", [SIBLING, LEFTOVER, { mapOf: LEFTOVER }], 1],
  ["a leftover that the sibling has overtaken", [LEFTOVER, SIBLING, { mapOf: LEFTOVER }], 1],
] as const)("a map from %s", (_case, steps, version) => {
  const map = new KnownMap();
  map.adopt({ ...fixedMap(GROUPS), nodes: [SELF, SIBLING] });
  const timers: (() => void)[] = [];
  const nothing = (): void => undefined;
  const clock = { tick: () => 1, defer: nothing, after: (_ticks: number, run: () => void) => timers.push(run) };
  const contacts = new Contacts({
    self: SELF,
    map,
    clock,
    port: { clock, limits: { unauthenticatedReports: 1, reportWindowMs: 1000 } },
    relay: { add: nothing },
    limits: { note: nothing },
    replicas: { isConfirmed: true, storageIdsOf: () => [], readVotedMaps: nothing, suspend: nothing },
  } as unknown as ContactsParts);
  for (const step of steps) {
    const message: ContactMessage =
      "mapOf" in step
        ? { type: "map", bytes: encodeMap(fixedMap(GROUPS, 2)) }
        : {
            type: "introduction",
            ...step,
            hasData: true,
            extentBytes: 4096,
            storageId: step.peer.host,
            limitBytes: 2 ** 30,
          };
    const sender = "mapOf" in step ? step.mapOf : step;
    contacts.onFrame(sender.id, sender === SIBLING ? 1 : 2, joinPieces(encodeContact(message)));
  }
  for (const run of timers.splice(0)) run();
  expect(map.version).toBe(version);
});
