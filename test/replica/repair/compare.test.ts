/**
 * Goal: what a replica does about one key, given its own state and its peers' lists (P26 to P31). Method: the rules are
 * a table, and each row is tested.
 */
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { ABSENT_HASH } from "../../../src/paxos/plog.ts";
import {
  type Action,
  compare,
  type OwnState,
  type PeerState,
  type Standing,
} from "../../../src/replica/repair/compare.ts";

const KEY = userKey("k");

/** An entry with this hash is chosen at position `chosen`. `accepted` is the hash at the next position, 0 = none. */
function held(chosen: number, hash: number, change: Partial<OwnState> = {}): OwnState {
  const state = { key: KEY, top: chosen, chosenPosition: chosen, chosenHash: hash, acceptedHash: 0 };
  return { ...state, learner: false, votes: true, loss: 0, damaged: false, ...change };
}

function undecided(chosen: number, hash: number, accepted: number): OwnState {
  return held(chosen, hash, { top: chosen + 1, acceptedHash: accepted });
}

function peers(one: OwnState | null, two: OwnState | null, open = false): PeerState[] {
  return [
    { replica: 1, state: one, open },
    { replica: 2, state: two, open: false },
  ];
}

const whole: Standing = { loss: 0, lossOpen: false, isPoll: true, acceptsLoss: false };
const lost: Standing = { loss: 3, lossOpen: true, isPoll: true, acceptsLoss: false };
const learner = { learner: true, votes: false, loss: 3 };
const damaged = held(0, 0, { top: 2, learner: true, votes: false, loss: 4, damaged: true });

it.each<[string, OwnState | null, PeerState[], Standing, Action]>([
  ["does nothing when all hold the same", held(4, 9), peers(held(4, 9), held(4, 9)), whole, { kind: "none" }],
  ["does nothing about entries that peers lack", held(4, 9), peers(held(3, 8), null), whole, { kind: "none" }],
  ["fetches a newer entry", held(3, 8), peers(held(3, 8), held(4, 9)), whole, { kind: "fetch", from: 2, position: 4 }],
  [
    "fetches nothing for an absent key at which a peer has only promised (F1)",
    null,
    peers(held(4, ABSENT_HASH, { top: 5 }), null),
    whole,
    { kind: "none" },
  ],
  ["fetches a missing key", null, peers(held(4, 9), null), whole, { kind: "fetch", from: 1, position: 4 }],
  [
    // Anti-entropy must not record this notice itself: an instance of the key may have been opened on the old record,
    // and merge would drop the base of what that instance writes.
    "leaves the commit notice of an accepted entry to the key's instance (P13)",
    undecided(3, 8, 9),
    peers(held(4, 9), null),
    whole,
    { kind: "none" },
  ],
  [
    "fetches an entry that it has only accepted, if a peer has accepted the next one",
    undecided(3, 8, 9),
    peers(undecided(4, 9, 10), null),
    whole,
    { kind: "fetch", from: 1, position: 4 },
  ],
  [
    "fetches the chosen entry where another one was accepted",
    undecided(3, 8, 7),
    peers(held(4, 9), null),
    whole,
    { kind: "fetch", from: 1, position: 4 },
  ],
  [
    "reports another entry at the same position (P6)",
    held(4, 9),
    peers(held(4, 9), held(4, 7)),
    whole,
    { kind: "diverged", from: 2, position: 4 },
  ],
  [
    "opens an instance for its own undecided position (P27)",
    undecided(3, 8, 9),
    peers(held(3, 8), held(3, 8)),
    whole,
    { kind: "open-instance" },
  ],
  [
    "opens an instance for a peer's undecided position (P27)",
    held(3, 8),
    peers(undecided(3, 8, 9), null),
    whole,
    { kind: "open-instance" },
  ],
  [
    "does nothing about a promise without an entry (P19)",
    held(3, 8, { top: 4 }),
    peers(held(3, 8, { top: 4 }), held(3, 8)),
    whole,
    { kind: "none" },
  ],
  [
    "restores above every chosen, accepted and promised position of the others (P31)",
    held(3, 8, learner),
    peers(undecided(4, 9, 7), held(4, 9)),
    lost,
    { kind: "restore", votesFrom: 6, from: 1, position: 4 },
  ],
  [
    "restores a missing key (P31)",
    null,
    peers(held(4, 9), null),
    lost,
    { kind: "restore", votesFrom: 5, from: 1, position: 4 },
  ],
  [
    "restores a key with promises only (P31)",
    null,
    peers(held(0, 0, { top: 1 }), null),
    lost,
    { kind: "restore", votesFrom: 2, from: 1, position: 0 },
  ],
  [
    "restores a key that nobody else holds from position 1 on (P31)",
    held(0, 0, { top: 1, ...learner }),
    peers(null, null),
    lost,
    { kind: "restore", votesFrom: 1, from: -1, position: 0 },
  ],
  ["does nothing about a key that nobody holds (P31)", null, peers(null, null), lost, { kind: "none" }],
  [
    "only fetches before all peers were polled (P31)",
    held(3, 8, learner),
    peers(held(4, 9), null),
    { ...lost, isPoll: false },
    { kind: "fetch", from: 1, position: 4 },
  ],
  [
    "does not restore a key that was damaged after the poll (P31)",
    held(4, 9, { ...learner, loss: 4 }),
    peers(held(4, 9), held(4, 9)),
    lost,
    { kind: "learner" },
  ],
  [
    "refuses a key that a peer has lost too (P31)",
    held(4, 9, learner),
    peers(held(4, 9, learner), held(4, 9)),
    lost,
    { kind: "refused" },
  ],
  [
    "votes again above the newest chosen entry when an operator gives up the rest (P31)",
    held(4, 9, { ...learner, top: 5 }),
    peers(held(4, 9, learner), undecided(4, 9, 7)),
    { ...lost, acceptsLoss: true },
    { kind: "restore", votesFrom: 5, from: 1, position: 4 },
  ],
  [
    // The mutant SECOND_LOSS of test/verification/spin/repair.pml: A lost its vote for position 5. B lost its vote
    // before A had learned what was chosen there. A, restored from 6 on, reported nothing above 4, and B voted at 5
    // again, for another entry.
    "refuses a key that a peer votes for again, but has not learned (P31)",
    held(4, 9, learner),
    peers(held(4, 9, { votes: false }), held(4, 9)),
    lost,
    { kind: "refused" },
  ],
  [
    "has the position recovered that it was restored above (P31)",
    held(4, 9, { votes: false }),
    peers(held(3, 8), held(4, 9, { top: 5 })),
    whole,
    { kind: "recover", from: 2, position: 5 },
  ],
  [
    "first has a peer find out that the entry below it is chosen (P31)",
    held(4, 9, { votes: false }),
    peers(undecided(3, 8, 9), null),
    whole,
    { kind: "recover", from: 1, position: 4 },
  ],
  [
    "has a peer without a record recover the first position of a key (P31)",
    held(0, ABSENT_HASH, { votes: false, top: 1 }),
    peers(null, null),
    whole,
    { kind: "recover", from: 1, position: 1 },
  ],
  [
    "leaves that position alone while no voter holds the entry below it (P31)",
    held(4, 9, { votes: false }),
    peers(held(3, 8), held(4, 9, { votes: false })),
    whole,
    { kind: "none" },
  ],
  [
    "refuses a key that a peer may have lost without knowing it (P31)",
    held(4, 9, learner),
    peers(null, held(4, 9), true),
    lost,
    { kind: "refused" },
  ],
  [
    "first replaces a damaged record by the fetched entry (P30)",
    damaged,
    peers(held(4, 9), null),
    lost,
    { kind: "fetch", from: 1, position: 4 },
  ],
  [
    // The replica was once restored from position 1 on although a peer had accepted there, and an acknowledged write
    // was lost. The key's instance took the input for the result of a poll, because it knew of the damage from before
    // the loss.
    "does not restore a damaged key, even if no peer holds a chosen entry (P31)",
    damaged,
    peers(undecided(0, 0, 9), null),
    lost,
    { kind: "record-learner" },
  ],
])("a replica %s", (_, own, others, standing, action) => {
  expect(compare(own, others, standing)).toEqual(action);
});
