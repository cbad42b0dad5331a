// Goal: commits on several groups take one joint commit for each group, also on a bad day, and no group waits for another one.
// Method: whole nodes with Redis servers on virtual time. The scenes of mutants.ts test the rules of safety.
import { describe, expect, it, onTestFinished } from "vitest";
import { userKey } from "../../../../src/base/key.ts";
import { OverwriteCommit } from "../../../../src/executor/overwrites.ts";
import { IntentCoordinator } from "../../../../src/executor/transactions/intents/coordinator.ts";
import { Resolver } from "../../../../src/executor/transactions/intents/resolver.ts";
import { Shares } from "../../../../src/executor/transactions/shares.ts";
import { Coordinator, type Round } from "../../../../src/replica/joint/coordinator.ts";
import type { NodesOptions } from "../../../../src/sim/nodes.ts";
import type { Keyspace } from "../../../../src/values/keyspace.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { Words } from "../connections/server.ts";
import { textOf, writes } from "../joint/scene.ts";
import { msetOf, Stream } from "../joint/stream.ts";
import { pinnedKeys } from "../transactions/workload.ts";
import { DECIDED, inShareScene, SHARED, type ShareScene } from "./scene.ts";

const TRANSFER = "redis.call('decr', KEYS[1]) return redis.call('incr', KEYS[2])";

interface Counts {
  withIntents: number;
  byShares: number;
}

function withServers(play: (scene: ShareScene, counts: Counts) => void, nodes = 6, options?: Partial<NodesOptions>) {
  const counts = { withIntents: 0, byShares: 0 };
  const countIntents = around(IntentCoordinator, "begin", (begin, given) => {
    counts.withIntents++;
    begin(...given);
  });
  const countShares = around(Shares, "finish", (finish, given) => {
    counts.byShares++;
    finish(...given);
  });
  for (const patch of [countIntents, countShares]) onTestFinished(patch());
  const playServed = (scene: ShareScene): void => {
    scene.serve();
    play(scene, counts);
  };
  inShareScene(playServed, nodes, options);
}

function pipeline(scene: ShareScene, id: string, commands: readonly Words[]): string[] {
  const replies: string[] = [];
  scene
    .server(id)
    .connect((reply) => replies.push(textOf(reply)))
    .sendAtOnce(commands);
  scene.until("the pipeline is answered", () => replies.length === commands.length);
  return replies;
}

it("raises an alarm if a group has aborted its share of a committed transaction", () => {
  const alarms: string[] = [];
  const abortShares = around(Shares, "endShares", (endShares, [attempt, ...rest]) => {
    for (const share of attempt.shares)
      if (share.outcome?.status === "ok")
        share.outcome = { ...share.outcome, end: (_isCommitted, done) => done("abort") };
    endShares(attempt, ...rest);
  });
  const play = (scene: ShareScene): void => {
    pipeline(scene, "n1", [["MSET", "{a}", "1", "{b}", "1"]]);
    scene.run(100);
    expect(alarms).toEqual([]);
    onTestFinished(abortShares());
    pipeline(scene, "n1", [["MSET", "{a}", "2", "{b}", "2"]]);
    scene.until("the alarm", () => alarms.length > 0);
  };
  withServers(play, 6, { watch: { onAlarm: (_host, text) => alarms.push(text) } });
  expect(alarms).toEqual([expect.stringMatching(/has committed, but group \d has aborted its part/)]);
});

describe.each(["n1", "n4"])("at %s", (id) => {
  it.each<[string, Words[], string]>([
    ["MSET", [["MSET", "{a}", "1", "{b}", "1"]], "OK"],
    [
      "a pipeline",
      [
        ["SET", "{a}", "1"],
        ["INCR", "{b}"],
      ],
      "1",
    ],
    ["MULTI", [["MULTI"], ["INCR", "{a}"], ["INCR", "{b}"], ["EXEC"]], "1,1"],
    ["a script", [["EVAL", "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])", "2", "{a}", "{b}"]], "1"],
  ])("%s commits by shares, and leaves nothing behind", (_, commands, last) => {
    withServers((scene, counts) => {
      expect(pipeline(scene, id, commands).at(-1)).toBe(last);
      expect(counts).toEqual({ withIntents: 0, byShares: 1 });
      expect(pipeline(scene, "n5", [["MGET", "{a}", "{b}"]])).toEqual(["1,1"]);
      scene.run(500);
      expect(pinnedKeys(scene)).toEqual([]);
    });
  });

  it("GETs between SETs see the values of their moment (C54)", () => {
    withServers((scene, counts) => {
      pipeline(scene, "n2", [["MSET", "{a}", "old", "{b}", "old"]]);
      const commands = ["{a}", "{b}"].flatMap((key): Words[] => [
        ["GET", key],
        ["SET", key, "new"],
        ["GET", key],
        ["GET", `${key}absent`],
      ]);
      const replies = ["old", "OK", "new", "null"];
      expect(pipeline(scene, id, commands)).toEqual([...replies, ...replies]);
      expect(counts).toEqual({ withIntents: 0, byShares: 2 });
    });
  });

  it("a GET of a large value or of a structure gets its usual reply (C54)", () => {
    withServers((scene) => {
      const large = "v".repeat(20_000);
      expect(pipeline(scene, "n2", [["SET", "{b}large", large]])).toEqual(["OK"]);
      pipeline(scene, "n2", [["HSET", "{a}hash", "field", "value"]]);
      const behindSets = (key: string): Words[] => [
        ["SET", "{a}", "1"],
        ["SET", "{b}", "1"],
        ["GET", key],
      ];
      expect(pipeline(scene, id, behindSets("{b}large")).at(-1)).toBe(large);
      expect(pipeline(scene, id, behindSets("{a}hash")).at(-1)).toMatch(/^WRONGTYPE/);
    });
  });

  it("GETs of large values take a run, which bounds the replies of a round (C54)", () => {
    withServers((scene) => {
      const large = "v".repeat(20_000);
      const results: number[] = [];
      const watchResults = around(OverwriteCommit, "resultOf", (resultOf, [at]) => (results.push(at), resultOf(at)));
      expect(pipeline(scene, "n2", [["SET", "{a}old", large]])).toEqual(["OK"]);
      onTestFinished(watchResults());
      for (const key of ["{a}old", "{a}new"]) {
        const gets = Array.from({ length: 60 }, (): Words => ["GET", key]);
        const replies = pipeline(scene, id, [["SET", "{a}new", large], ["SET", "{b}", "1"], ...gets]);
        expect(replies.slice(2).map((reply) => reply === large)).toEqual(gets.map(() => true));
      }
      expect(results).toEqual([]);
    });
  });

  it("a dead node in each group costs no intents (G3)", () => {
    withServers((scene, counts) => {
      for (const dead of ["n2", "n6"]) scene.kill(scene.host(dead));
      scene.run(200);
      const stream = new Stream(scene, id, msetOf("{a}", "{b}"));
      scene.run(200);
      expect(stream.errors).toEqual([]);
      expect(counts.byShares).toBeGreaterThan(20);
      expect(counts.withIntents).toBe(0);
    });
  });

  it.each([1, 2, 3, 4, 5, 6])("the death of the other group's member, at moment %i, leaves no doubt (G4)", (moment) => {
    withServers((scene) => {
      const stream = new Stream(scene, id, () => ["EVAL", TRANSFER, "2", "{a}", "{b}"]);
      scene.run(20 + 0.37 * moment);
      scene.kill(scene.host(id === "n1" ? "n4" : "n1"), moment % 2 === 0 ? "closed" : "silent");
      const before = stream.replies.length;
      scene.until("the client goes on", () => stream.replies.length > before + 3);
      expect(stream.replies).toEqual(stream.replies.map((_, at) => at + 1));
      expect(stream.longestMs, "a load at the dead member is repeated after 500 ms").toBeLessThan(600);
    });
  });

  it("calls that arrive one by one share their commits (C56)", () => {
    withServers((scene, counts) => {
      const streams = Array.from({ length: 12 }, (_, at) => {
        scene.run(0.3);
        return new Stream(scene, id, msetOf(`{a}${at}`, `{b}${at}`));
      });
      scene.run(100);
      expect(streams.flatMap(({ replies }) => replies).length).toBeGreaterThan(8 * counts.byShares);
    });
  });

  it("calls on one group succeed beside calls that need a group without a majority (C56)", () => {
    withServers((scene) => {
      const [own, dead] = id === "n1" ? ["{b}", ["n5", "n6"]] : ["{a}", ["n2", "n3"]];
      const both = new Stream(scene, id, msetOf("{a}", "{b}"));
      const single = new Stream(scene, id, msetOf(`${own}1`, `${own}2`));
      scene.run(20);
      for (const one of dead) scene.kill(scene.host(one), "silent");
      scene.until("a call on both groups fails", () => both.errors.length > 0);
      const before = single.replies.length;
      scene.run(100);
      expect(single.errors).toEqual([]);
      expect(single.replies.length).toBeGreaterThan(before + 10);
    });
  });
});

it.each([
  ["is late, a GET waits for its value", true, /^old$/],
  ["is lost from all members, a GET is refused and not taken for absent", false, /^BUSY/],
])("if the answer of a decision %s (G4)", (_, isDelivered, expected) => {
  withServers((scene) => {
    expect(pipeline(scene, "n4", [["SET", "{a}read", "old"]])).toEqual(["OK"]);
    const replies: string[] = [];
    const inquiries: string[] = [];
    onTestFinished(around(Resolver, "abort", (abort, given) => (inquiries.push(given[0].id), abort(...given)))());
    scene.stopsCall = "joint-outcome";
    const line = scene.server("n1").connect((reply) => replies.push(textOf(reply)));
    line.sendAtOnce([
      ["SET", "{a}", "new"],
      ["SET", "{b}", "new"],
      ["GET", "{a}read"],
    ]);
    scene.until("the origin gives the member up", () => inquiries.length > 0);
    scene.run(50);
    if (isDelivered) scene.deliverCalls("n1");
    scene.until("the pipeline is answered", () => replies.length === 3);
    expect(replies).toEqual(["OK", "OK", expect.stringMatching(expected)]);
    expect(pipeline(scene, "n5", [["MGET", "{a}", "{b}"]])).toEqual(["new,new"]);
  });
});

it("a value that is lost with the answer of a decision fails no GET of another call in that commit (C57)", () => {
  withServers((scene, counts) => {
    expect(pipeline(scene, "n4", [["MSET", "{a}read", "old", "{b}read", "old"]])).toEqual(["OK"]);
    scene.run(50);
    scene.stopsCall = "joint-outcome";
    const replies = ["{a}read", "{b}read"].map((key, at) => {
      const own: string[] = [];
      const line = scene.server("n1").connect((reply) => own.push(textOf(reply)));
      line.sendAtOnce([
        ["SET", `{a}${at}`, "new"],
        ["GET", key],
        ["SET", `{b}${at}`, "new"],
      ]);
      return own;
    });
    scene.until("both are answered", () => replies.flat().length === 6);
    expect(counts.byShares, "they have shared a commit").toBe(2);
    expect(replies.map(([, value]) => value)).toEqual([expect.stringMatching(/^BUSY/), "old"]);
  });
});

it.each([1, 2])("calls that see their new stamps, %i on each pair of keys, wait for no other pair (C57)", (rivals) => {
  inShareScene((scene) => {
    const timeOf = (pairs: number): number => {
      const [stamps, fromUs] = [new Set<string>(), scene.time.nowUs];
      scene.enter(scene.host("n1"), ({ executor }) => {
        for (let at = 0; at < pairs * rivals; at++) {
          const keys = ["lock", "queue"].map((kind) => userKey(`{a}${kind} ${pairs} ${Math.floor(at / rivals)}`));
          const run = (keyspace: Keyspace): string =>
            keys.map((key) => (keyspace.setString(key, Uint8Array.of(at)), `${key} ${keyspace.stampOf(key)}`)).join();
          executor.submit({ keys, access: "write", run }, (outcome) => {
            if (outcome.status === "ok") stamps.add(outcome.result);
          });
        }
      });
      scene.until("each call has a stamp of its own", () => stamps.size === pairs * rivals);
      return scene.time.nowUs - fromUs;
    };
    expect(timeOf(30)).toBeLessThan(4 * timeOf(1));
  });
});

it.each([
  ["n1", "closed"],
  ["n1", "silent"],
  ["n4", "silent"],
] as const)("a call at %s does not wait for another one's share in a group whose majority is %s (C57)", (id, how) => {
  withServers((scene) => {
    const both = new Stream(scene, id, msetOf("{a}", "{b}"));
    const single = new Stream(scene, id, msetOf("{a}1", "{a}2"));
    scene.run(20);
    for (const dead of ["n2", "n3"]) scene.kill(scene.host(dead), how);
    const before = [both, single].map(({ replies }) => replies.length);
    scene.until("the call on one group goes on", () => single.replies.length > Math.max(...before) + 10);
    expect(single.errors).toEqual([]);
    expect(single.longestMs, "it takes as long as a silent node needs to be suspected").toBeLessThan(150);
  });
});

it("a holder gives the answer of no try but the one that has committed (G8)", () => {
  withServers((scene) => {
    const tries: Round[] = [];
    const abortsFirstDecision = around(Coordinator, "onVote", (onVote, [round, from, vote]) => {
      if (round.commit.answer !== undefined && !tries.includes(round)) tries.push(round);
      onVote(round, from, round === tries[0] ? "older" : vote);
    });
    const marksFirstAnswer = around(Coordinator, "keepAnswer", (keepAnswer, [commit, request, answer]) => {
      const seen = answer.seen.map(({ key }) => ({ key, content: null }));
      return keepAnswer(
        commit,
        request,
        tries.length === 0 && request.isRemote === true ? { ...answer, seen } : answer,
      );
    });
    expect(pipeline(scene, "n4", [["SET", "{a}read", "old"]])).toEqual(["OK"]);
    for (const patch of [abortsFirstDecision, marksFirstAnswer]) onTestFinished(patch());
    scene.stopsCall = "joint-outcome";
    const replies: string[] = [];
    const line = scene.server("n1").connect((reply) => replies.push(textOf(reply)));
    line.sendAtOnce([
      ["SET", "{a}", "new"],
      ["SET", "{b}", "new"],
      ["GET", "{a}read"],
    ]);
    scene.untilCallIsStopped();
    scene.kill(scene.host("n4"));
    scene.stopsCall = null;
    scene.until("the pipeline is answered", () => replies.length === 3);
    expect([tries.length, ...replies]).toEqual([2, "OK", "OK", "old"]);
  });
});

it("a commit of many long names has only few intents under way, so that their rounds end in time", () => {
  withServers((scene) => {
    let [open, most] = [0, 0];
    const countOpen = around(IntentCoordinator, "place", (place, [attempt, branch, done]) => {
      most = Math.max(most, ++open);
      place(attempt, branch, () => (open--, done()));
    });
    onTestFinished(countOpen());
    const keys = Array.from({ length: 60 }, (_, at) => `${at}`.padStart(8000, "k"));
    expect(pipeline(scene, "n1", [msetOf(...keys)(7)])).toEqual(["OK"]);
    expect(pipeline(scene, "n4", [["MGET", ...keys]])).toEqual([keys.map(() => 7).join()]);
    expect(most).toBeGreaterThan(8);
    expect(most).toBeLessThan(32);
  });
});

it.each([6, 9])("overwrites of the same keys progress at all of %i nodes (G7)", (nodes) => {
  withServers((scene) => {
    const keys = Array.from({ length: 12 }, (_, at) => `k${at}`);
    const streams = scene.hosts.map(
      ({ id }, at) => new Stream(scene, id, msetOf(...(at % 2 ? keys : keys.toReversed()))),
    );
    scene.run(400);
    expect(streams.flatMap(({ errors }) => errors)).toEqual([]);
    expect(Math.min(...streams.map(({ replies }) => replies.length))).toBeGreaterThan(3);
  }, nodes);
});

it("a group restores a lost disk as quickly beside a share whose deciding group has no majority (G3)", () => {
  const restoreMs = (hasShare: boolean): number =>
    inShareScene((scene) => {
      scene.stopsCall = "joint";
      if (hasShare) {
        scene.commit("n1", [writes(SHARED), writes(DECIDED)]);
        scene.untilCallIsStopped();
      }
      for (const id of ["n4", "n5"]) scene.kill(scene.host(id));
      const beganUs = scene.time.nowUs;
      scene.wipe(scene.host("n3"));
      scene.start(scene.host("n3"));
      scene.until("n3 votes again", () => scene.host("n3").process?.opened?.node.stats().mode === "voter");
      const tookMs = (scene.time.nowUs - beganUs) / 1000;
      scene.kill(scene.host("n2"));
      expect(scene.set("n1", userKey("{b}other"), "new")).toBe("ok");
      return tookMs;
    });
  expect(restoreMs(true)).toBeLessThan(restoreMs(false) + 500);
});
