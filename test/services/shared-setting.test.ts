// Goal: a node knows when it may have served with an outdated setting. Method: one node on virtual time, whose peers and
// reads the test answers.
import { expect, it } from "vitest";
import { z } from "zod";
import { runTask, type Task } from "../../src/base/task.ts";
import { encodeMessage } from "../../src/services/common/node-message.ts";
import { type SettingHost, SharedSetting } from "../../src/services/common/shared-setting.ts";
import { USERS_SETTING } from "../../src/backup/saved-users.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";
import type { ReplySink } from "../../src/values/keys.ts";
import type { ReadOutcome } from "../../src/values/operation.ts";

/** The node starts alone. Then n2 answers without bytes, as a node does while it starts. */
function besideStartingNode() {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 });
  const [reads, lateness]: [ReplySink[], boolean[]] = [[], []];
  const answers = new Map<string, Uint8Array>();
  let serve: (copy: object) => Task<unknown> = () => expect.fail("the node does not serve");
  const host = {
    clock,
    notes: undefined,
    others: () => ["n1", "n2"],
    calls: {
      serveTask: (_name: string, _shape: unknown, handler: typeof serve) => (serve = handler),
      ask: (...all: unknown[]) => clock.defer(() => (all.at(-1) as (got: typeof answers) => void)(answers)),
    },
    service: {
      stats: () => ({ state: "serving", mode: "voter" }),
      isReachable: (node: string) => answers.has(node),
      read: (_key: string, sink: ReplySink) => reads.push(sink),
    },
  } as unknown as SettingHost;
  const setting = new SharedSetting(USERS_SETTING, z.object({}), host, (_value, isLate) => lateness.push(isLate));
  const run = (): void => time.runUntil(time.nowUs + 100_000);
  runTask(clock, setting.load());
  run();
  answers.set("n2", new Uint8Array(0));
  run();
  return {
    lateness,
    push: (generation: number) => {
      runTask(clock, serve({ generation, value: {} }));
      run();
    },
    answerRead: (generation: number) => {
      const value = generation === 0 ? new Uint8Array(0) : encodeMessage({ generation, value: {} });
      reads.shift()?.onRead(0, { status: "ok", value } as ReadOutcome);
    },
  };
}

it("takes the copy for a late one that a starting node passes on", () => {
  const { lateness, push } = besideStartingNode();
  push(1);
  expect(lateness).toEqual([true]);
});

it("takes the value for a late one that its first read finds", () => {
  const { lateness, answerRead } = besideStartingNode();
  answerRead(1);
  expect(lateness).toEqual([true]);
});

it("is in touch again after a strong read", () => {
  const { lateness, answerRead, push } = besideStartingNode();
  answerRead(0);
  push(1);
  expect(lateness).toEqual([false]);
});
