// Goal: suspicion (P10), the retry timeout, and leadership (P17). Method: the function, with measurements as input.
import { describe, expect, it } from "vitest";
import { MemberHealth } from "../../../src/base/health.ts";
import {
  isReady,
  isSilent,
  judgePeers,
  needsHeartbeat,
  newPeer,
  noteReceived,
  noteRoundTrip,
  noteSent,
  type OwnState,
  type Peer,
  type PeerJudgement,
} from "../../../src/replica/peers/peers.ts";

function judgementAt(tick: number): PeerJudgement {
  return {
    self: 0,
    tick,
    suspected: [false, true, true],
    peerOrder: [1, 2],
    retryTimeoutTicks: 0,
    leavesOut: false,
    lateTicks: 30,
    lateVoters: 0,
    nextLeader: 0,
    lagging: [false, false, false],
    avoided: [false, false, false],
    aside: [false, false, false],
  };
}

function own(flushUs: number, more: Partial<OwnState> = {}): OwnState {
  return { flushUs, openFlushUs: 0, isDrained: false, isDrill: false, health: new MemberHealth("n1"), ...more };
}

function answerAfter({ answerTimes }: Peer, ticks: number): void {
  answerTimes.onSent(1);
  answerTimes.pass(ticks);
  answerTimes.onAnswer(1);
}

function readyPeers(): [Peer, Peer] {
  const peers: [Peer, Peer] = [newPeer(1, "n2"), newPeer(2, "n3")];
  for (const peer of peers) {
    peer.connected = true;
    peer.boundHere = true;
    peer.boundThere = true;
  }
  return peers;
}

/** The judgement of a node whose own flush takes `flushUs`. */
function judged(peers: [Peer, Peer], tick = 1, flushUs = 0): PeerJudgement {
  const judgement = judgementAt(tick);
  judgePeers(judgement, peers, own(flushUs));
  return judgement;
}

describe("the order of peers", () => {
  function quickestIsBehind(otherUs: number): [Peer, Peer] {
    const peers = readyPeers();
    noteRoundTrip(peers[0], 300);
    noteRoundTrip(peers[1], otherUs);
    peers[0].standing = { ...peers[0].standing, isBehind: true };
    return peers;
  }

  it("has a peer that is behind after a near one, and before a distant one (P26)", () => {
    expect(judged(quickestIsBehind(1500)).peerOrder).toEqual([2, 1]);
    expect(judged(quickestIsBehind(20_000)).peerOrder).toEqual([1, 2]);
  });

  it("ends with a suspected peer, however quick it was", () => {
    const peers = quickestIsBehind(100);
    peers[1].connected = false;
    expect(judged(peers).peerOrder).toEqual([1, 2]);
  });
});

describe("a peer that lags", () => {
  function peersWith(...roundTripsUs: readonly [number, number]): [Peer, Peer] {
    const peers = readyPeers();
    for (const [i, peer] of peers.entries()) {
      noteRoundTrip(peer, 500);
      peer.roundTripUs = peer.worstRoundTripUs = roundTripsUs[i] ?? 0;
      answerAfter(peer, peer.roundTripUs / 1000);
    }
    return peers;
  }

  it("is avoided (P17)", () => {
    expect(judged(peersWith(29_000, 1000)).avoided).toEqual([false, false, false]);
    expect(judged(peersWith(30_000, 1000)).avoided).toEqual([false, true, false]);
  });

  it("still sets the retry timeout, because collections and keys with a learner need its answers", () => {
    expect(judged(peersWith(80_000, 1000))).toMatchObject({ lagging: [false, true, false], retryTimeoutTicks: 250 });
  });

  it("is not confused with a distant one, which never answered quickly", () => {
    const peers = readyPeers();
    for (let i = 0; i < 200; i++) noteRoundTrip(peers[0], 80_000);
    answerAfter(peers[0], 80);
    expect(judged(peers).lagging).toEqual([false, false, false]);
  });

  it("is not avoided if no majority is quicker", () => {
    expect(judged(peersWith(200_000, 100_000)).avoided).toEqual([false, false, false]);
    const peers = peersWith(200_000, 1000);
    peers[1].connected = false;
    expect(judged(peers).avoided).toEqual([false, false, false]);
  });

  it("is not named as the next leader by a drained replica, although its disk is the quickest", () => {
    const peers = peersWith(80_000, 1000);
    peers[0].flushUs = 300;
    peers[1].flushUs = 400;
    const judgement = judgementAt(1);
    judgePeers(judgement, peers, own(400, { isDrained: true }));
    expect(judgement.nextLeader).toBe(2);
  });

  it("is noticed by its unanswered heartbeat", () => {
    const peers = peersWith(1000, 1000);
    peers[0].answerTimes.onSent(5);
    peers[0].answerTimes.pass(45);
    peers[0].answerTimes.onAnswer(4);
    expect(judged(peers).avoided[1], "the answer was to an earlier one").toBe(true);
    expect(peers[0].health.complaint).toBe(null);
    peers[0].answerTimes.pass(100);
    judged(peers);
    expect(peers[0].health.complaint).toBe("late");
  });

  it.each([
    [[60_000, 1], null],
    [[50, 1, 1, 50, 1, 1, 50], null],
    [[50, 50, 50], "late"],
    [[500, 50], "late"],
  ])("causes a complaint only if that happens often (S1): %j", (times, complaint) => {
    const peers = peersWith(1000, 1000);
    judged(peers);
    for (const ticks of times) answerAfter(peers[0], ticks);
    judged(peers);
    expect(peers[0].health.complaint).toBe(complaint);
  });

  it("sets no timeout once it has stepped aside (S3)", () => {
    const peers = peersWith(80_000, 1000);
    peers[0].health.verdict = { sickness: "late", isAside: true, isLasting: false };
    expect(judged(peers)).toMatchObject({ aside: [false, true, false], retryTimeoutTicks: 10 });
  });
});

describe("a leader with a slow disk", () => {
  function avoided(ownUs: number, theirs: number, before = false): boolean {
    const peers = readyPeers();
    peers[0].flushUs = theirs;
    peers[1].flushUs = 400;
    peers[0].health.symptom = before ? "slow-disk" : null;
    const judgement = judgementAt(1);
    judgePeers(judgement, peers, own(ownUs));
    return judgement.avoided[1] ?? false;
  }

  it("is avoided by replicas with quick disks until it is quick again (P17)", () => {
    expect([500, 2999, 3001, 50_000].map((theirs) => avoided(500, theirs))).toEqual([false, false, true, true]);
    expect([3001, 2001, 2000].map((theirs) => avoided(500, theirs, true))).toEqual([true, true, false]);
  });

  it("is avoided while it is drained, and not reported as slow (P17)", () => {
    const peers = readyPeers();
    for (const peer of peers) peer.flushUs = 400;
    peers[0].isDrained = true;
    const judgement = judgementAt(1);
    judgePeers(judgement, peers, own(400));
    expect([judgement.avoided, judgement.nextLeader]).toEqual([[false, true, false], 0]);
    judgePeers({ ...judgement, tick: 9000 }, peers, own(400));
    expect(peers[0].health.isLastinglySlow(9000)).toBe(false);
    peers[0].isDrained = false;
    judgePeers(judgement, peers, own(400));
    expect(judgement.avoided[1]).toBe(false);
  });

  it("is avoided for a while after it returned, and then leads again (P17)", () => {
    const peers = readyPeers();
    for (const peer of peers) peer.flushUs = 400;
    peers[0].returnedTick = 5000;
    const judgement = judgementAt(1);
    const isAvoidedAt = (tick: number): boolean | undefined => {
      judgePeers({ ...judgement, tick }, peers, own(400));
      return judgement.avoided[1];
    };
    expect([5001, 7999, 8000].map(isAvoidedAt)).toEqual([true, true, false]);
  });

  it("is not named by a drained replica while another one can lead (P17)", () => {
    const peers = readyPeers();
    peers[0].flushUs = 300;
    peers[1].flushUs = 400;
    const judgement = judgementAt(1);
    judgePeers(judgement, peers, own(400, { isDrained: true }));
    expect(judgement.nextLeader).toBe(1);
    peers[0].isDrained = true;
    judgePeers(judgement, peers, own(400, { isDrained: true }));
    expect(judgement.nextLeader).toBe(2);
    peers[1].isDrained = true;
    judgePeers(judgement, peers, own(400, { isDrained: true }));
    expect(judgement.nextLeader).toBe(0);
  });

  it("is not avoided by a replica with an equally slow disk, nor while its flush time is unknown (P17)", () => {
    expect([avoided(50_000, 50_000), avoided(500, 0)]).toEqual([false, false]);
  });

  it("is reported to clients only after a while", () => {
    const context = judgementAt(1);
    const peers = readyPeers();
    const slowAt = (tick: number, theirs: number): boolean => {
      peers[0].flushUs = theirs;
      peers[1].flushUs = 500;
      Object.assign(context, { tick });
      judgePeers(context, peers, own(500));
      return peers[0].health.isLastinglySlow(tick);
    };
    expect([slowAt(1, 50_000), slowAt(5000, 50_000), slowAt(5002, 50_000)]).toEqual([false, false, true]);
    expect([slowAt(5003, 500), slowAt(5004, 50_000), slowAt(10_005, 50_000)]).toEqual([false, false, true]);
  });
});

it.each([
  [9000, "stalled-disk"],
  [90_000, null],
])("a flush of 100 ms that has not ended is a stall only beside quick peers (S1): %i us", (peerUs, complaint) => {
  const [peers, state] = [readyPeers(), own(9000, { openFlushUs: 100_000 })];
  [peers[0].flushUs, peers[1].flushUs] = [9000, peerUs];
  judgePeers(judgementAt(1), peers, state);
  expect(state.health.complaint).toBe(complaint);
});

describe("the next leader", () => {
  /** The next leader that a replica names. Its flush takes `flushUs`, and those of the others take 500 and 400. */
  function named(flushUs: number, namedBefore = 0, change: (peers: [Peer, Peer]) => void = () => undefined): number {
    const peers = readyPeers();
    peers[0].flushUs = 500;
    peers[1].flushUs = 400;
    change(peers);
    const [judgement, state] = [judgementAt(1), own(flushUs)];
    state.health.symptom = namedBefore === 0 ? null : "slow-disk";
    judgePeers(judgement, peers, state);
    return judgement.nextLeader;
  }

  it("is the proposer, even if its disk is slightly slower (P17)", () => {
    expect([0, 400, 1000, 2600].map((flushUs) => named(flushUs))).toEqual([0, 0, 0, 0]);
  });

  it("is the replica with the quickest disk if the proposer's is much slower, until that changes (P17)", () => {
    expect([2601, 50_000].map((flushUs) => named(flushUs))).toEqual([2, 2]);
    expect([1801, 1800].map((flushUs) => named(flushUs, 2))).toEqual([2, 0]);
  });

  it("is never a suspected replica, nor one with an unknown flush time (P17)", () => {
    const gone = ([, quickest]: [Peer, Peer]): void => {
      quickest.connected = false;
    };
    expect(named(50_000, 0, gone)).toBe(1);
    const unknown = (peers: [Peer, Peer]): void => {
      for (const peer of peers) peer.flushUs = 0;
    };
    expect(named(50_000, 0, unknown)).toBe(0);
  });
});

describe("a peer", () => {
  it("is ready only when it is connected and bound on both sides (P29)", () => {
    for (let bits = 0; bits < 8; bits++) {
      const peer = newPeer(1, "n2");
      peer.connected = (bits & 1) !== 0;
      peer.boundHere = (bits & 2) !== 0;
      peer.boundThere = (bits & 4) !== 0;
      expect(isReady(peer), `bits ${bits}`).toBe(bits === 7);
    }
  });

  it("is suspected while it is not ready, and changes are reported", () => {
    const peers = readyPeers();
    const judgement = judgementAt(1);
    expect(judgePeers(judgement, peers, own(0))).toBe(true);
    expect(judgement.suspected).toEqual([false, false, false]);
    expect(judgePeers(judgement, peers, own(0))).toBe(false);
    peers[1].connected = false;
    expect(judgePeers(judgement, peers, own(0))).toBe(true);
    expect(judgement.suspected).toEqual([false, false, true]);
  });

  it("is suspected after more than 20 ticks without an answer", () => {
    const peers = readyPeers();
    noteSent(peers[0], 100);
    noteSent(peers[0], 115); // the first unanswered message counts
    expect(judged(peers, 120).suspected).toEqual([false, false, false]);
    expect(judged(peers, 121).suspected).toEqual([false, true, false]);
    noteReceived(peers[0]);
    expect(judged(peers, 121).suspected).toEqual([false, false, false]);
  });

  it("may be silent for three times its round trip plus flush", () => {
    const peers = readyPeers();
    noteRoundTrip(peers[0], 20_000);
    noteSent(peers[0], 100);
    expect([190, 191].map((tick) => judged(peers, tick, 10_000).suspected[1])).toEqual([false, true]);
  });

  it("is not trusted for longer because of one very late answer", () => {
    const peers = readyPeers();
    noteRoundTrip(peers[0], 60_000_000);
    noteSent(peers[0], 100);
    expect(judged(peers, 100 + 1000).suspected[1]).toBe(true);
  });
});

describe("peer order and retry timeout", () => {
  it("put the quickest peer first", () => {
    const peers = readyPeers();
    for (let i = 0; i < 50; i++) noteRoundTrip(peers[0], 9000);
    expect(judged(peers).peerOrder).toEqual([2, 1]);
  });

  it("put a peer whose vote was late behind the others, until it answers quickly again (P8)", () => {
    const peers = readyPeers();
    const judgement = { ...judgementAt(1), lateVoters: 1 << 1 };
    judgePeers(judgement, peers, own(0));
    expect(judgement).toMatchObject({ peerOrder: [2, 1], lateVoters: 0 });
    for (let i = 0; i < 50; i++) noteRoundTrip(peers[0], 400);
    judgePeers(judgement, peers, own(0));
    expect(judgement.peerOrder).toEqual([1, 2]);
  });

  it("let writes ask only the quickest peers unless disks are slow (P8)", () => {
    const leavesOut = (flushUs: number): boolean => judged(readyPeers(), 1, flushUs).leavesOut;
    expect([0, 5000, 5001].map(leavesOut)).toEqual([true, true, false]);
  });

  it("leave a restarted peer out while it catches up, also with slow disks (P8)", () => {
    const peers = readyPeers();
    Object.assign(peers[0], { returnedTick: 1, standing: { ...peers[0].standing, isBehind: true } });
    expect(judged(peers, 1, 9000)).toMatchObject({ leavesOut: true, peerOrder: [2, 1] });
  });

  it("treat only the last peer so in a drill (S7)", () => {
    const judgement = judgementAt(1);
    judgePeers(judgement, readyPeers(), own(9000, { isDrill: true }));
    expect(judgement).toMatchObject({ leavesOut: true, avoided: [false, false, true] });
  });

  it("are four times the round trip plus flush, within bounds, and ignore suspected peers", () => {
    const retryTimeoutFor = (roundTripUs: number, flushUs: number, connected: boolean): number => {
      const peers = readyPeers();
      peers[0].connected = connected;
      for (let i = 0; i < 200; i++) noteRoundTrip(peers[0], roundTripUs);
      return judged(peers, 1, flushUs).retryTimeoutTicks;
    };
    expect(retryTimeoutFor(100, 100, true), "least").toBe(10);
    expect(retryTimeoutFor(8000, 2000, true)).toBe(40);
    expect(retryTimeoutFor(8000, 2000, false)).toBe(10);
    expect(retryTimeoutFor(200_000, 0, true), "most").toBe(250);
  });
});

it("a peer needs a heartbeat soon after messages that it may not answer, and none after a heartbeat", () => {
  const peer = newPeer(1, "n2");
  Object.assign(peer, { connected: true, boundHere: true, boundThere: true });
  expect(needsHeartbeat(peer)).toBe(false);
  noteSent(peer, 50);
  expect(needsHeartbeat(peer)).toBe(true);
  peer.lastBeatTick = 58;
  expect(needsHeartbeat(peer)).toBe(false);
});

it("a peer is silent when it has sent nothing for a while after it got a message", () => {
  const peer = newPeer(1, "n2");
  const isSilentAt = (tick: number): boolean => isSilent(peer, tick);
  expect(isSilentAt(50)).toBe(false);
  noteSent(peer, 50);
  expect([50, 53, 54].map(isSilentAt)).toEqual([false, false, true]);
  noteReceived(peer);
  expect(isSilentAt(54)).toBe(false);
});
