/**
 * The flows of the protocol as readable transcripts; -x marks a lost message. render.ts writes ballots as
 * round.replica.incarnation, and entries as e<position>(value version leader [requests]).
 */
import { describe, expect, it } from "vitest";
import { RETRY_TIMEOUT, set, RECOVER_TICKS, Scenario, WALL_MS } from "../verification/model/scenario.ts";

describe("the flow of", () => {
  it("a write at the leader", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    expect(scenario.run().takeLog()).toMatchInlineSnapshot(`
      "client 1 at 0: set "a"
      0 -> 1: accept 0.0.1 e1("a" v1 L0 [0.1.1]) for 0
      0 disk: record 1 promised 0.0.1 accepted 0.0.1 e1("a" v1 L0 [0.1.1])
      1 disk: record 1 promised 0.0.1 accepted 0.0.1 e1("a" v1 L0 [0.1.1])
      1 -> 0: accepted 1 0.0.1 granted
      0 -> 1: chosen 1 0.0.1
      0 -> 2: learn e1("a" v1 L0 [0.1.1])
      client 1: OK at 1 (null)
      2 disk: record chosen e1("a" v1 L0 [0.1.1])"
    `);
  });

  it("a write at another replica: Submit", () => {
    const scenario = new Scenario();
    scenario.invoke(1, set("a"));
    expect(scenario.run().takeLog()).toMatchInlineSnapshot(`
      "client 1 at 1: set "a"
      1 -> 0: submit e1("a" v1 L1 [1.1.1])
      0 -> 1: accept 0.0.1 e1("a" v1 L1 [1.1.1]) for 1
      0 disk: record 1 promised 0.0.1 accepted 0.0.1 e1("a" v1 L1 [1.1.1])
      0 -> 1: accepted 1 0.0.1 granted
      1 disk: record 1 promised 0.0.1 accepted 0.0.1 e1("a" v1 L1 [1.1.1])
      1 -> 0: chosen 1 0.0.1
      1 -> 2: learn e1("a" v1 L1 [1.1.1])
      client 1: OK at 1 (null)
      2 disk: record chosen e1("a" v1 L1 [1.1.1])"
    `);
  });

  it("a write without the leader: two phases", () => {
    const scenario = new Scenario();
    scenario.suspect(0);
    scenario.invoke(1, set("a"));
    scenario.runWithout([0]);
    expect(scenario.takeLog()).toMatchInlineSnapshot(`
      "client 1 at 1: set "a"
      1 -> 0: prepare 1 1.1.1
      1 -> 2: prepare 1 1.1.1
      1 disk: record 1 promised 1.1.1 accepted none nothing
      2 disk: record 1 promised 1.1.1 accepted none nothing
      2 -> 1: promise 1 1.1.1 granted accepted none nothing
      1 -> 0: accept 1.1.1 e1("a" v1 L1 [1.1.1]) for 1
      1 -> 2: accept 1.1.1 e1("a" v1 L1 [1.1.1]) for 1
      1 disk: record 1 promised 1.1.1 accepted 1.1.1 e1("a" v1 L1 [1.1.1])
      2 disk: record 1 promised 1.1.1 accepted 1.1.1 e1("a" v1 L1 [1.1.1])
      2 -> 1: accepted 1 1.1.1 granted
      1 -> 0: chosen 1 1.1.1
      1 -> 2: chosen 1 1.1.1
      client 1: OK at 1 (null)"
    `);
  });

  it("several writes on one key, folded into one entry", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.invoke(0, { kind: "add", delta: "1" });
    scenario.invoke(0, set("7"));
    scenario.invoke(0, { kind: "add", delta: "5" });
    scenario.run();
    expect(scenario.takeLog()).toMatchInlineSnapshot(`
      "client 1 at 0: set "a"
      0 -> 1: accept 0.0.1 e1("a" v1 L0 [0.1.1]) for 0
      client 2 at 0: add 1
      client 3 at 0: set "7"
      client 4 at 0: add 5
      0 disk: record 1 promised 0.0.1 accepted 0.0.1 e1("a" v1 L0 [0.1.1])
      1 disk: record 1 promised 0.0.1 accepted 0.0.1 e1("a" v1 L0 [0.1.1])
      1 -> 0: accepted 1 0.0.1 granted
      0 -> 1: chosen 1 0.0.1
      0 -> 2: learn e1("a" v1 L0 [0.1.1])
      0 -> 1: accept 0.0.1 e2("12" v3 L0 [!0.1.2 0.1.3 0.1.4]) for 0
      client 1: OK at 1 (null)
      0 disk: record 2 promised 0.0.1 accepted 0.0.1 e2("12" v3 L0 [!0.1.2 0.1.3 0.1.4])
      1 disk: record 2 promised 0.0.1 accepted 0.0.1 e2("12" v3 L0 [!0.1.2 0.1.3 0.1.4])
      1 -> 0: accepted 2 0.0.1 granted
      2 disk: record chosen e1("a" v1 L0 [0.1.1])
      0 -> 1: chosen 2 0.0.1
      0 -> 2: learn e2("12" v3 L0 [!0.1.2 0.1.3 0.1.4])
      client 2: FAILED not-integer
      client 3: OK at 2 (null)
      client 4: OK at 2 (12)
      2 disk: record chosen e2("12" v3 L0 [!0.1.2 0.1.3 0.1.4])"
    `);
  });

  it("a write with a replica that lacks the entry below", () => {
    const scenario = new Scenario().askAll();
    scenario.invoke(0, set("a"));
    scenario.runWithout([2]);
    scenario.takeLog();
    scenario.invoke(0, set("b"));
    expect(scenario.run().takeLog()).toMatchInlineSnapshot(`
      "client 2 at 0: set "b"
      0 -> 1: accept 0.0.1 e2("b" v2 L0 [0.1.2]) for 0
      0 -> 2: accept 0.0.1 e2("b" v2 L0 [0.1.2]) for 0
      2 -> 0: behind 0 at accept 2
      0 -> 2: accept 0.0.1 e2("b" v2 L0 [0.1.2]) for 0 base e1("a" v1 L0 [0.1.1])
      0 disk: record 2 promised 0.0.1 accepted 0.0.1 e2("b" v2 L0 [0.1.2])
      1 disk: record 2 promised 0.0.1 accepted 0.0.1 e2("b" v2 L0 [0.1.2])
      1 -> 0: accepted 2 0.0.1 granted
      2 disk: record chosen e1("a" v1 L0 [0.1.1])
      2 disk: record 2 promised 0.0.1 accepted 0.0.1 e2("b" v2 L0 [0.1.2])
      2 -> 0: accepted 2 0.0.1 granted
      0 -> 1: chosen 2 0.0.1
      0 -> 2: chosen 2 0.0.1
      client 2: OK at 2 (null)"
    `);
  });

  it("a read during an undecided write: the states of all replicas show that it was chosen", () => {
    const scenario = new Scenario().askAll();
    scenario.invoke(0, set("a"));
    scenario.deliver((message, { to }) => message.type === "accept" && to === 1);
    scenario.flush();
    scenario.lose(() => true);
    scenario.takeLog();
    scenario.invoke(2, null);
    scenario.runWithout([1]);
    scenario.advance(RETRY_TIMEOUT);
    expect(scenario.takeLog()).toMatchInlineSnapshot(`
      "client 2 at 2: read
      2 -> 0: state-query #1
      0 -> 2: state-reply #1 chosen 0 accepted 0.0.1
      2 -> 1: state-query #1
      2 -> 0: state-query #1
      2 -> 1: state-query #1
      0 -> 2: state-reply #1 chosen 0 accepted 0.0.1
      1 -> 2: state-reply #1 chosen 0 accepted 0.0.1
      2 -> 0: chosen 1 0.0.1
      2 -> 0: fetch 1
      0 -> 1: chosen 1 0.0.1
      0 -> 2: chosen 1 0.0.1
      client 1: OK at 1 (null)
      0 -> 2: learn e1("a" v1 L0 [0.1.1])
      2 -> 0: fetch 1
      client 2: "a" at 1
      0 -> 2: learn e1("a" v1 L0 [0.1.1])
      2 disk: record chosen e1("a" v1 L0 [0.1.1])"
    `);
  });

  it("a read of an expired key: first its tombstone is chosen", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a", { expiryMs: WALL_MS + 50 }));
    scenario.run();
    scenario.advance(60).takeLog();
    scenario.invoke(1, null);
    expect(scenario.run().takeLog()).toMatchInlineSnapshot(`
      "client 2 at 1: read
      1 -> 0: state-query #1
      0 -> 1: state-reply #1 chosen 1 accepted none
      1 -> 0: submit e2(deleted v2 L1 [!1.1.1])
      0 -> 1: accept 0.0.1 e2(deleted v2 L1 [!1.1.1]) for 1
      0 disk: record 2 promised 0.0.1 accepted 0.0.1 e2(deleted v2 L1 [!1.1.1])
      0 -> 1: accepted 2 0.0.1 granted
      1 disk: record 2 promised 0.0.1 accepted 0.0.1 e2(deleted v2 L1 [!1.1.1])
      1 -> 0: chosen 2 0.0.1
      1 -> 2: learn e2(deleted v2 L1 [!1.1.1])
      client 2: absent at 2
      2 disk: record chosen e2(deleted v2 L1 [!1.1.1])"
    `);
  });

  it("a write whose answers were lost: its accepted entry is found, and nothing is applied twice", () => {
    const scenario = new Scenario().askAll();
    scenario.invoke(1, set("a"));
    scenario.deliver((message) => message.type === "submit");
    scenario.deliver((message, { to }) => message.type === "accept" && to === 2);
    scenario.flush();
    scenario.lose(() => true);
    scenario.takeLog();
    scenario.invoke(2, set("b"));
    scenario.suspect(0);
    scenario.runWithout([0]);
    expect(scenario.takeLog()).toMatchInlineSnapshot(`
      "client 2 at 2: set "b"
      2 -> 0: forward 2.1.1 set since 1 #1
      1 -> 0: prepare 1 1.1.1
      1 -> 2: prepare 1 1.1.1
      1 disk: record 1 promised 1.1.1 accepted none nothing
      2 disk: record 1 promised 1.1.1 accepted 0.0.1 e1("a" v1 L1 [1.1.1])
      2 -> 1: promise 1 1.1.1 granted accepted 0.0.1 e1("a" v1 L1 [1.1.1])
      1 -> 0: accept 1.1.1 e1("a" v1 L1 [1.1.1]) for 1
      1 -> 2: accept 1.1.1 e1("a" v1 L1 [1.1.1]) for 1
      1 disk: record 1 promised 1.1.1 accepted 1.1.1 e1("a" v1 L1 [1.1.1])
      2 disk: record 1 promised 1.1.1 accepted 1.1.1 e1("a" v1 L1 [1.1.1])
      2 -> 1: accepted 1 1.1.1 granted
      1 -> 0: chosen 1 1.1.1
      1 -> 2: chosen 1 1.1.1
      client 1: OK at 1 (null)
      2 -> 0: prepare 2 1.2.1
      2 -> 1: prepare 2 1.2.1
      1 disk: record 2 promised 1.2.1 accepted none nothing
      1 -> 2: promise 2 1.2.1 granted accepted none nothing
      2 disk: record 2 promised 1.2.1 accepted none nothing
      2 -> 0: accept 1.2.1 e2("b" v2 L2 [2.1.1]) for 2
      2 -> 1: accept 1.2.1 e2("b" v2 L2 [2.1.1]) for 2
      1 disk: record 2 promised 1.2.1 accepted 1.2.1 e2("b" v2 L2 [2.1.1])
      1 -> 2: accepted 2 1.2.1 granted
      2 disk: record 2 promised 1.2.1 accepted 1.2.1 e2("b" v2 L2 [2.1.1])
      2 -> 0: chosen 2 1.2.1
      2 -> 1: chosen 2 1.2.1
      client 2: OK at 2 (null)"
    `);
  });

  it("a write that is forwarded, because the position is in use", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.deliver((message) => message.type === "accept");
    scenario.invoke(1, set("b"));
    scenario.run();
    scenario.lose(() => true);
    expect(scenario.takeLog()).toMatchInlineSnapshot(`
      "client 1 at 0: set "a"
      0 -> 1: accept 0.0.1 e1("a" v1 L0 [0.1.1]) for 0
      client 2 at 1: set "b"
      1 -> 0: forward 1.1.1 set since 1 #1
      0 disk: record 1 promised 0.0.1 accepted 0.0.1 e1("a" v1 L0 [0.1.1])
      1 disk: record 1 promised 0.0.1 accepted 0.0.1 e1("a" v1 L0 [0.1.1])
      1 -> 0: accepted 1 0.0.1 granted
      0 -> 1: chosen 1 0.0.1
      0 -> 2: learn e1("a" v1 L0 [0.1.1])
      0 -> 1: accept 0.0.1 e2("b" v2 L0 [1.1.1]) for 0
      client 1: OK at 1 (null)
      0 disk: record 2 promised 0.0.1 accepted 0.0.1 e2("b" v2 L0 [1.1.1])
      1 disk: record 2 promised 0.0.1 accepted 0.0.1 e2("b" v2 L0 [1.1.1])
      1 -> 0: accepted 2 0.0.1 granted
      2 disk: record chosen e1("a" v1 L0 [0.1.1])
      0 -> 1: chosen 2 0.0.1
      0 -> 2: learn e2("b" v2 L0 [1.1.1])
      0 -> 1: forward-reply 1.1.1 OK at 2 (null)
      client 2: OK at 2 (null)
      2 disk: record chosen e2("b" v2 L0 [1.1.1])"
    `);
  });

  it("a read after all replicas restarted: their states show that the undecided entry was chosen", () => {
    const scenario = new Scenario().askAll();
    scenario.invoke(0, set("a"));
    scenario.deliver((message) => message.type === "accept");
    scenario.flush();
    scenario.lose(() => true);
    scenario.crash(0).crash(1).crash(2).takeLog();
    scenario.invoke(2, null);
    expect(scenario.run().takeLog()).toMatchInlineSnapshot(`
      "client 2 at 2: read
      2 -> 0: state-query #1
      0 -> 2: state-reply #1 chosen 0 accepted 0.0.1
      0 -> 1: state-query #1
      client 2: "a" at 1
      1 -> 0: state-reply #1 chosen 0 accepted 0.0.1
      1 -> 0: state-query #1
      0 -> 1: chosen 1 0.0.1
      0 -> 2: chosen 1 0.0.1
      0 -> 1: state-reply #1 chosen 1 accepted none with entry"
    `);
  });

  it("the recovery of a lone accepted entry by its leader", () => {
    const scenario = new Scenario();
    scenario.invoke(0, set("a"));
    scenario.lose(() => true);
    scenario.flush();
    scenario.lose(() => true);
    scenario.crash(0).takeLog();
    scenario.invoke(0, null);
    scenario.run();
    scenario.takeLog();
    scenario.advance(2 * RECOVER_TICKS);
    expect(
      scenario
        .takeLog()
        .split("\n")
        .filter((line) => !line.includes("state-")),
    ).toMatchInlineSnapshot(`
      [
        "0 -> 1: prepare 1 1.0.2",
        "0 -> 2: prepare 1 1.0.2",
        "0 disk: record 1 promised 1.0.2 accepted 0.0.1 e1("a" v1 L0 [0.1.1])",
        "1 disk: record 1 promised 1.0.2 accepted none nothing",
        "1 -> 0: promise 1 1.0.2 granted accepted none nothing",
        "2 disk: record 1 promised 1.0.2 accepted none nothing",
        "2 -> 0: promise 1 1.0.2 granted accepted none nothing",
        "0 -> 1: accept 1.0.2 e1("a" v1 L0 [0.1.1]) for 0",
        "0 -> 2: accept 1.0.2 e1("a" v1 L0 [0.1.1]) for 0",
        "0 disk: record 1 promised 1.0.2 accepted 1.0.2 e1("a" v1 L0 [0.1.1])",
        "1 disk: record 1 promised 1.0.2 accepted 1.0.2 e1("a" v1 L0 [0.1.1])",
        "1 -> 0: accepted 1 1.0.2 granted",
        "2 disk: record 1 promised 1.0.2 accepted 1.0.2 e1("a" v1 L0 [0.1.1])",
        "2 -> 0: accepted 1 1.0.2 granted",
        "0 -> 1: chosen 1 1.0.2",
        "0 -> 2: chosen 1 1.0.2",
      ]
    `);
  });
});
