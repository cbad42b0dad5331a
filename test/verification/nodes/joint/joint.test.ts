// Goal: joint commits keep their promises on a bad day: bounded memory, no fall back, short waits, and progress for all.
// Method: whole nodes with Redis servers on virtual time. The scenes of mutants.ts test the rules of safety.
import { setImmediate as afterPromises } from "node:timers/promises";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { clusterKey, type Key, nodeKey, userKey } from "../../../../src/base/key.ts";
import { Random } from "../../../../src/base/random.ts";
import type { CommitId } from "../../../../src/codec/joint.ts";
import type { Branch } from "../../../../src/executor/transactions/commits.ts";
import { isSmallOfCluster } from "../../../../src/paxos/learner.ts";
import { SLOTS } from "../../../../src/replica/joint/ledger.ts";
import { ExpectedCommits } from "../../../../src/replica/joint/expected-commits.ts";
import { Verdicts } from "../../../../src/replica/joint/verdicts.ts";
import { Responder } from "../../../../src/replica/repair/responder.ts";
import type { Host } from "../../../../src/sim/nodes.ts";
import { visitLoaded } from "../../../../src/storage/loaded-key.ts";
import { IGNORE_REPLIES } from "../../../../src/values/keys.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { Words } from "../connections/server.ts";
import { fillAbruptly } from "./full-store.ts";
import { A, AMPLE_MS, B, C, inScene, JointScene, overwrites, textOf, writes } from "./scene.ts";
import { msetOf, Stream } from "./stream.ts";

function withServers(play: (scene: JointScene) => void, nodes = 3): void {
  inScene((scene) => {
    scene.serve();
    play(scene);
  }, nodes);
}

describe("with one node dead", () => {
  function recordsAt(scene: JointScene, id: string): number {
    const store = scene.host(id).process?.store;
    const keys = Array.from({ length: SLOTS }, (_, slot) => nodeKey(`joint-${slot}`));
    let records = 0;
    if (store) visitLoaded(store, keys, (_key, { slots }) => (records += slots));
    return records;
  }

  /** Of the commits of n1. The set of the members n1 and n2 is 3. */
  function registerBytes(scene: JointScene, members = 3): number {
    const sizes: number[] = [];
    const onRead: typeof IGNORE_REPLIES.onRead = (_tag, outcome) =>
      sizes.push(outcome.status === "ok" && outcome.found ? outcome.value.length : Number.NaN);
    scene
      .node("n1")
      .read(clusterKey(members === 7 ? "verdicts-0" : `verdicts-0-${members}`), { ...IGNORE_REPLIES, onRead }, 0);
    scene.until("the register is read", () => sizes.length > 0);
    return sizes[0] ?? Number.NaN;
  }

  it("remembers no more after an hour than after a minute (J6)", { tags: "slow" }, () => {
    inScene((scene) => {
      const commit = (): void => expect(scene.answerOf(scene.commit("n1", [overwrites(A), overwrites(B)]))).toBe("ok");
      const runFor = (seconds: number): void => {
        for (let passed = 0; passed < seconds; passed += 15) {
          commit();
          scene.run(15_000);
        }
      };
      const measure = () => {
        const ids = ["n1", "n2"];
        const remembered = ids.map((id) => scene.remembered(id));
        return { remembered, records: ids.map((id) => recordsAt(scene, id)), bytes: registerBytes(scene) };
      };
      for (let count = 0; count < 5; count++) commit();
      scene.kill(scene.host("n3"), "silent");
      runFor(60);
      const early = measure();
      expect(Math.min(...early.remembered, ...early.records), "commits from the moment of death").toBeGreaterThan(0);
      runFor(3540);
      const late = measure();
      expect(scene.node("n1").stats().jointCommits).toBe(5 + 3600 / 15);
      expect(late).toEqual({ ...early, bytes: late.bytes });
      // The two numbers of the newest run have got a further byte each.
      expect(late.bytes).toBeLessThanOrEqual(early.bytes + 2);
      scene.start(scene.host("n3"));
      scene.until("all is forgotten", () => scene.remembered("n1") + scene.remembered("n2") === 0);
    });
  });

  it("keeps the verdicts that wait for it small enough for a full store, and does not write them again (J6)", () => {
    inScene((scene) => {
      scene.stops = /^n3>|>n3/;
      const commit = (): string => scene.answerOf(scene.commit("n1", [overwrites(A), overwrites(B)]));
      // Successive commits with the same verdict would share one run.
      const abortsEverySecond = around(Verdicts, "propose", (propose, [one, verdict]) =>
        propose(one, one.id.sequence % 2 === 0 ? verdict : "abort"),
      )();
      try {
        const outcomes = Array.from({ length: 140 }, commit);
        expect([...new Set(outcomes)], "further commits would need further verdicts").toEqual(["ok", "declined"]);
      } finally {
        abortsEverySecond();
      }
      scene.kill(scene.host("n3"));
      scene.run(100);
      expect(commit()).toBe("ok");
      const [waiting, later] = [registerBytes(scene, 7), registerBytes(scene, 3)];
      expect(waiting).toBeGreaterThan(later);
      expect([waiting, later].map((bytes) => isSmallOfCluster(clusterKey(""), bytes))).toEqual([true, true]);
    });
  });

  it("counts neither registers nor its own records among dead keys", () => {
    withServers((scene) => {
      const deadAfter = (...words: Words): number => {
        scene.answerOf(scene.command("n1", ...words));
        scene.run(3000);
        const { deadKeys } = scene.node("n1").stats();
        expect(scene.node("n1").budget.account("collection").debt.waiting).toBe(deadKeys);
        return deadKeys;
      };
      expect(deadAfter("MSET", "a", "1", "b", "1")).toBe(0);
      const estimate = deadAfter("DEL", "a", "b");
      expect(estimate).toBeGreaterThan(0);
      scene.kill(scene.host("n3"));
      scene.run(100);
      expect(deadAfter("MSET", "c", "1", "d", "1")).toBe(estimate);
    });
  });

  it.each(["closed", "silent"] as const)("still commits jointly, after a %s death (J3)", (mode) => {
    withServers((scene) => {
      const stream = new Stream(scene, "n1", msetOf("a", "b", "c"), 2);
      scene.run(20);
      scene.kill(scene.host("n3"), mode);
      scene.run(300);
      expect(stream.errors).toEqual([]);
      expect(stream.replies.length).toBeGreaterThan(60);
      const { jointCommits, jointAborts } = scene.node("n1").stats();
      expect(jointCommits).toBeGreaterThanOrEqual(stream.replies.length);
      expect(jointAborts).toBe(0);
    });
  });
});

describe("a learner by order", () => {
  it("still testifies, because its disk has all that it has held (P30)", () => {
    inScene((scene) => {
      scene.stops = /n1>n3 hold|>n1 vote|verdict/;
      scene.commit("n1");
      scene.enter(scene.host("n3"), (node) => node.setLearner(true, () => undefined));
      expect(scene.arrival(/n3>n2 testimony/)).toBe("n3>n2 testimony not-held");
    });
  });
});

describe("a cut between the two peers of the coordinator", () => {
  it("lets all replicas forget its commits (J6)", () => {
    inScene((scene) => {
      scene.network.cut(["n2"], ["n3"]);
      scene.network.cut(["n3"], ["n2"]);
      expect(scene.answerOf(scene.commit("n1"))).toBe("ok");
      const remembered = (): number[] => scene.hosts.map(({ id }) => scene.remembered(id));
      expect(remembered()).toEqual([1, 1, 1]);
      scene.runUntil(() => Math.max(...remembered()) === 0, 3000);
      expect(remembered()).toEqual([0, 0, 0]);
    });
  });
});

describe("while a member cannot report what it has settled", () => {
  it("commits fill only a sixteenth of a store, and then take intents (J6)", () => {
    const large = "v".repeat(10_000);
    inScene(
      (scene) => {
        scene.stops = /^n3>n. settled/;
        const commit = (): string => scene.answerOf(scene.commit("n1", [overwrites(A, large), overwrites(B, large)]));
        let count = 0;
        while (count < 100 && commit() === "ok") count++;
        expect(count).toBe(Math.floor((1 << 20) / (2 * large.length)));
        scene.stops = null;
        scene.until("the commits are forgotten", () => scene.hosts.every(({ id }) => scene.remembered(id) === 0));
        expect(commit()).toBe("ok");
      },
      3,
      { capacityBytes: 16 << 20 },
    );
  });
});

describe("a full replica that lacks the small value of a key", () => {
  it.each([0, AMPLE_MS])("votes on that key when a member dies %i ms after its write (D12)", (ms) => {
    withServers((scene) => {
      scene.set("n1", A, "old");
      scene.run(2 * AMPLE_MS);
      fillAbruptly(scene.host("n2"), 0);
      scene.run(AMPLE_MS);
      scene.set("n1", A, "new");
      scene.run(ms);
      fillAbruptly(scene.host("n3"), 0);
      scene.kill(scene.host("n1"));
      scene.run(2 * AMPLE_MS);
      expect(scene.get("n2", A)).toBe("new");
      expect(scene.answerOf(scene.command("n3", "DEL", "a"))).toBe("1");
      expect(scene.get("n2", A)).toBe("absent");
    });
  });
});

describe("a commit whose deadline has passed", () => {
  it("is not begun (P12)", () => {
    inScene((scene) => {
      expect(scene.answerOf(scene.commit("n1", undefined, 1))).toBe("declined");
      expect(scene.get("n2", A)).toBe("absent");
    });
  });
});

describe("a second lost disk beside a held commit", () => {
  it.each(["n2", "n3"])("ends when an operator accepts the loss of %s (J7)", (id) => {
    inScene((scene) => {
      scene.set("n1", C, "old");
      scene.run(100);
      // The repair of n3 must not end before the second loss.
      const answerPolls = around(Responder, "mustWait", () => true)();
      try {
        scene.loseDisk("n3");
        scene.run(500);
        scene.stops = /vote|inquiry/;
        scene.commit("n1");
        scene.arrival(/n2>n1 vote held/);
        scene.loseDisk("n2");
      } finally {
        answerPolls();
      }
      scene.stops = null;
      scene.runUntil(() => scene.node(id).acceptLoss(), 10_000, 100);
      scene.untilWhole();
      expect(scene.get("n1", C)).toBe("old");
      expect(["new,new", "absent,absent"]).toContain([scene.get("n2", A), scene.get("n3", B)].join());
    });
  });
});

describe("the death of a coordinator", () => {
  /** Four retry timeouts of grace, and as many for the suspicion and the verdict (J4). */
  const MOST_MS = 8 * 20;

  it.each([
    ["closed", /vote/, "new"],
    ["silent", /vote/, "new"],
    ["closed", /n3 hold|vote/, "absent"],
    ["silent", /n3 hold|vote/, "absent"],
  ] as const)("(%s, without %s) keeps other clients waiting only briefly", (mode, stops, value) => {
    withServers((scene) => {
      scene.stops = stops;
      scene.commit("n1");
      scene.arrival(/n2>n1 vote held/);
      scene.kill(scene.host("n1"), mode);
      const deathUs = scene.time.nowUs;
      const answers = [scene.read("n3", A), scene.write("n2", B), scene.command("n3", "MSET", "b", "1", "c", "1")];
      expect(answers.map((answer) => scene.answerOf(answer))).toEqual([value, "ok", "OK"]);
      expect((scene.time.nowUs - deathUs) / 1000).toBeLessThan(MOST_MS);
    });
  });

  it.each([1, 2, 3, 4, 5, 6])("leaves no outcome unknown at other nodes, at moment %i of a conflict", (moment) => {
    withServers((scene) => {
      new Stream(scene, "n1", msetOf("a", "b"));
      const others = [
        new Stream(scene, "n2", msetOf("b", "c"), 1),
        new Stream(scene, "n3", () => ["SET", "a", "x"], 1),
      ];
      scene.run(20 + 1.13 * moment);
      scene.kill(scene.host("n1"), moment % 2 === 0 ? "closed" : "silent");
      const before = others.map(({ replies }) => replies.length);
      scene.until("both go on", () => others.every(({ replies }, at) => replies.length > (before[at] ?? 0) + 3));
      expect(others.flatMap(({ errors }) => errors)).toEqual([]);
    });
  });
});

describe("conflicts", () => {
  const RUN_MS = 150;

  function expectProgress(streams: readonly Stream[]): void {
    expect(streams.flatMap(({ errors }) => errors)).toEqual([]);
    expect(Math.min(...streams.map(({ replies }) => replies.length))).toBeGreaterThan(10);
    expect(Math.max(...streams.map(({ longestMs }) => longestMs))).toBeLessThan(RUN_MS / 2);
  }

  it.each([
    ["the same keys", ["a b", "a b", "a b"]],
    ["a ring of keys", ["a b", "b c", "c a"]],
  ])("let the commits of all nodes progress, on %s (J8)", (_, keys) => {
    withServers((scene) => {
      const streams = keys.map((own, at) => new Stream(scene, `n${at + 1}`, msetOf(...own.split(" "))));
      scene.run(RUN_MS);
      expectProgress(streams);
      expect(scene.node("n1").stats().jointCommits + scene.node("n2").stats().jointCommits).toBeGreaterThan(0);
    });
  });

  it("end for a waiting commit when its key passes to an older one (J8)", () => {
    inScene((scene) => {
      scene.stops = /^n3>n2 hold|>n3 vote/;
      // The youngest commit holds the keys at n1, and the others wait there.
      for (const [at, id] of ["n3", "n2", "n1"].entries()) {
        scene.commit(id, [overwrites(A), overwrites(B)], Infinity, 10 * at);
        scene.run(2);
      }
      const [hold] = scene.letters.flatMap(({ message }) => (message.type === "hold" ? message.commit : []));
      const id = hold?.id ?? expect.fail("n3 has sent no commit");
      expect(scene.letters.map(({ name }) => name)).not.toContain("n1>n2 vote older");
      scene.hand({ from: "n3", to: "n1", message: { type: "verdict", id, verdict: "abort" } });
      scene.run(2);
      expect(scene.letters.map(({ name }) => name)).toContain("n1>n2 vote older");
    });
  });

  describe("an overwrite that waits at its coordinator (J8)", () => {
    /** The commit of n1 gets no verdict, so that of n2 waits. Returns the keys of each announcement that n3 has got. */
    function announcedBy(branches: readonly Branch[], ms: number): (readonly Key[])[] {
      return inScene((scene) => {
        scene.stops = /vote|verdict|inquiry|testimony/;
        scene.commit("n1");
        scene.arrival(/>n1 vote/);
        scene.commit("n2", branches);
        scene.run(ms);
        return scene.letters.flatMap(({ to, message }) =>
          to === "n3" && message.type === "waiting" ? [message.keys] : [],
        );
      });
    }

    it("is announced, and taken back when it gives up", () => {
      expect(announcedBy([overwrites(A), overwrites(C)], 5)).toEqual([[A, C]]);
      expect(announcedBy([overwrites(A), overwrites(C)], 2000)).toEqual([[A, C], []]);
    });

    it("is not announced if it depends on an old state, or has very long names", () => {
      expect(announcedBy([overwrites(A), writes(C)], 5)).toEqual([]);
      const long = Array.from({ length: 10 }, (_, at) => overwrites(userKey(String(at).repeat(8000))));
      expect(announcedBy([overwrites(A), ...long], 5)).toEqual([]);
    });
  });

  it("cost few aborts, because a request waits for the older commits that it knows of (J8)", { tags: "slow" }, () => {
    const abortsPerCommit = (): number =>
      inScene((scene) => {
        scene.serve();
        const random = new Random(1);
        const mset = (count: number): Words =>
          msetOf(...Array.from({ length: 20 }, () => `k${random.below(1000)}`))(count);
        const ids = ["n1", "n2", "n3"];
        for (const id of [...ids, ...ids]) new Stream(scene, id, mset);
        scene.run(RUN_MS);
        const sum = (name: "jointAborts" | "jointCommits"): number =>
          ids.reduce((total, id) => total + scene.node(id).stats()[name], 0);
        return sum("jointAborts") / sum("jointCommits");
      });
    expect(abortsPerCommit()).toBeLessThan(0.5);
    onTestFinished(around(ExpectedCommits, "keyInTheWay", () => null)());
    expect(abortsPerCommit()).toBeGreaterThan(1);
  });

  it.each([
    ["n1", "GET"],
    ["n2", "GET"],
    ["n1", "SET"],
    ["n2", "SET"],
  ])("let a client of %s %s a key that n1 commits without a pause (J2)", (id, name) => {
    withServers((scene) => {
      // With two connections, the next commit always waits already.
      const commits = [new Stream(scene, "n1", msetOf("a", "b")), new Stream(scene, "n1", msetOf("a", "c"))];
      const plain = new Stream(scene, id, () => (name === "GET" ? ["GET", "a"] : ["SET", "a", "plain"]));
      scene.run(RUN_MS);
      expectProgress([plain, ...commits]);
      expect(scene.node("n1").stats().jointCommits).toBeGreaterThan(10);
    });
  });
});

// The server keeps a count until the event loop turns, so a scene can ask only once.
describe.each([1, 3])("INFO at one of %i nodes", (nodes) => {
  const MSET = ["MSET", "a", "1", "b", "1", "c", "1"];

  it.each([
    ["new keys", [MSET], 3],
    ["an old and a new key", [MSET, ["MSET", "a", "2", "d", "2"]], 4],
    ["deleted keys", [MSET, ["DEL", "a", "b"]], 1],
  ])("counts %s at the reply to their commit", (_, commands, keys) => {
    withServers((scene) => {
      const stream = new Stream(scene, "n1", (count) => commands[count] ?? ["INFO", "keyspace"]);
      scene.until("INFO is answered", () => stream.replies.length > commands.length);
      expect(textOf(stream.replies)).toContain(`db0:keys=${keys},`);
      expect(scene.node("n1").stats().jointCommits).toBe(commands.length);
    }, nodes);
  });
});

// The service of backups uses promises, so no scene of mutants.ts can ask it.
it("a replica gives a backup its digests only when its holds have ended (J2)", async () => {
  const scene = new JointScene();
  onTestFinished(() => scene.end());
  const run = async (): Promise<void> => {
    for (let step = 0; step < 10; step++) {
      scene.run(AMPLE_MS / 10);
      await afterPromises();
    }
  };
  scene.serve();
  scene.stops = />n3 hold|verdict|inquiry/;
  expect(scene.answerOf(scene.commit("n1"))).toBe("ok");
  const request = JSON.stringify({ call: "buckets", format: 2, group: 0, first: 0, end: 1, page: null });
  const answer = scene.command("n2", "REPLICA", "BACKUP", `${request}\n`);
  await run();
  expect(answer.text).toBe(null);
  scene.deliver(/verdict/);
  await run();
  expect(answer.text).toContain('"isComplete":true');
});

describe("recovery", () => {
  const firstId = (scene: JointScene): CommitId => {
    const message = scene.letters.find(({ name }) => name.endsWith("hold"))?.message;
    if (message?.type !== "hold") throw new Error("no commit has begun");
    return message.commit.id;
  };

  it("stops a node that gets the other verdict, but not one that gets the same again (J3)", () => {
    const errors: string[] = [];
    const onFatal = ({ id }: Host, { message }: Error): void => void errors.push(`${id}: ${message}`);
    const play = (scene: JointScene): void => {
      scene.answerOf(scene.commit("n1"));
      scene.arrival(/n1>n2 verdict/);
      scene.hand({ from: "n1", to: "n3", message: { type: "verdict", id: firstId(scene), verdict: "commit" } });
      scene.hand({ from: "n3", to: "n2", message: { type: "verdict", id: firstId(scene), verdict: "abort" } });
      scene.until("n2 has stopped", () => scene.host("n2").process === null);
    };
    inScene(play, 3, { watch: { onFatal } });
    expect(errors).toEqual([
      expect.stringMatching(/^n2: .* "a", "b", was committed at this node, but replica 2 says that it was aborted/),
    ]);
  });

  it("stores the marks once for all inquiries of a turn (D6)", () => {
    inScene((scene) => {
      const store = scene.host("n2").process?.store;
      if (!store) throw new Error("n2 has no store");
      const put = vi.spyOn(store, "put");
      for (let sequence = 1; sequence <= 3000; sequence++) {
        const id = { coordinator: 0, incarnation: 1, sequence };
        scene.hand({ from: "n3", to: "n2", message: { type: "inquiry", id, loss: 0 } });
      }
      scene.until("all are answered", () => scene.letters.length >= 3000);
      expect(new Set(scene.letters.map(({ name }) => name))).toEqual(new Set(["n2>n3 testimony not-held"]));
      expect(put.mock.calls.map(([key]) => key)).toEqual([nodeKey("joint-marks-0")]);
    });
  });

  it.each([
    ["leaves the verdict to a coordinator that is at work", "vote|>n1 testimony", 1000, false],
    ["takes over from a coordinator that finds no verdict for long", "vote|>n1 testimony", 5000, true],
    ["takes over from a silent coordinator at once", ">n1|n1>n. testimony", 100, true],
  ])("%s (J4)", (_, stopped, ms, hasProposed) => {
    inScene((scene) => {
      const proposals: string[] = [];
      const watchProposals = around(Verdicts, "propose", (propose, [commit, verdict]) => {
        proposals.push(verdict);
        propose(commit, verdict);
      });
      onTestFinished(watchProposals());
      // The coordinator's own inquiries find nothing either.
      scene.stops = new RegExp(`${stopped}|n1>n. inquiry`);
      scene.commit("n1");
      scene.run(ms);
      expect(proposals.includes("commit")).toBe(hasProposed);
    });
  });
});
