// Goal: a restarted node settles only when it is warm, and its warm-up leaves nothing that a user sees (S6). Method: real
// servers in this process, which are told that their peers are busy. warm-up-timing.test.ts has the rates.
import { expect, it, onTestFinished, vi } from "vitest";
import { clusterMapKey, HIDDEN_DATABASE, settingKey, WARM_UP_PREFIX } from "../../../src/base/key.ts";
import { LoadSignal } from "../../../src/base/load-signal.ts";
import { Requests } from "../../../src/replica/loop/requests.ts";
import { ProgramCall } from "../../../src/server/calls/program-call.ts";
import { Connection } from "../../../src/server/connection/connection.ts";
import { BackupCalls } from "../../../src/services/backup/calls.ts";
import { PeerLoad } from "../../../src/server/warm-up/peer-load.ts";
import { Rehearsal } from "../../../src/server/warm-up/rehearsal.ts";
import { until } from "../../support/processes.mjs";
import { TestCluster } from "../../support/test-cluster.ts";

it("a restarted node runs scripts and transactions before it settles, and no figure shows them", {
  tags: "slow",
}, async () => {
  const options = { change: { warmUp: false } };
  const cluster = await TestCluster.start(3, options);
  const [calls, cleanUp] = [vi.spyOn(ProgramCall.prototype, "onConfirmed"), vi.spyOn(Rehearsal.prototype, "cleanUp")];
  const listener = cluster.connect(1);
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(LoadSignal.prototype, "havePeersClients", "get").mockReturnValue(true);
  vi.spyOn(PeerLoad.prototype, "measure").mockReturnValue(1000);
  const sendSome: Rehearsal["send"] = Reflect.get(Rehearsal.prototype, "send");
  const send = vi.spyOn(Rehearsal.prototype, "send").mockImplementation(() => undefined);
  await cluster.stop(2);
  const writes = vi.spyOn(Requests.prototype, "write");
  options.change.warmUp = true;
  await cluster.open(2);
  await listener.must("CONFIG", "SET", "notify-keyspace-events", "KEA");
  await listener.must("PSUBSCRIBE", "__key*");
  const probe = async (): Promise<string> => (await cluster.fetch(2, "/readyz?settled&verbose")).text();
  await until("the probe waits for the warm-up", async () => (await probe()).includes("[-] settled: n3 warms up."));
  const confirmed = calls.mock.contexts as ProgramCall[];
  // On a busy machine it would yield, or end at a refusal.
  send.mockImplementation(function (this: Rehearsal) {
    sendSome.call(this, Infinity);
  });
  vi.spyOn(Rehearsal.prototype, "hasFailed", "get").mockReturnValue(false);
  await until("scripts run", () => confirmed.filter(({ needsThread }) => needsThread).length > 40);
  await until("transactions run", () => confirmed.some(({ needsThread, keys }) => !needsThread && keys.length > 1));
  // The remaining requests only repeat these.
  send.mockImplementation(function (this: Rehearsal) {
    this.sent = Infinity;
  });
  await until("the warm-up ends", () => cleanUp.mock.results.at(-1)?.value === true);
  await until("it settles", async () => (await probe()).includes("[+] settled"));

  const info = await cluster.connect(2).must("INFO", "everything");
  for (const field of ["total_commands_processed", "keyspace_hits", "number_of_cached_scripts", "commits"])
    expect(info).toContain(`\n${field}:0\r`);
  const writesOfMap = writes.mock.calls.filter(([key]) => key === clusterMapKey(0)).length;
  expect(Number(/\\nwrites:(\d+)/.exec(JSON.stringify(info))?.[1])).toBeLessThanOrEqual(writesOfMap);
  expect(info).not.toMatch(/cmdstat_(get|eval)|db\d+:keys/);
  expect(await listener.must("PING")).toEqual(["pong", ""]);
  const left = await new Promise((resolve) => {
    const sink = { onWrite: () => undefined, onRead: (_tag: number, outcome: unknown) => resolve(outcome) };
    cluster.node(0).service.read(settingKey(`${WARM_UP_PREFIX}n3 0 {0}c`), sink, 0);
  });
  expect(left, "the next warm-up can count on").toMatchObject({
    status: "ok",
    found: true,
    value: new TextEncoder().encode("0"),
  });
});

it("a busy node is visited once by a client that reads like a backup, and no figure shows it", {
  tags: "slow",
}, async () => {
  const cluster = await TestCluster.start(1, { change: { warmUp: true } });
  const [served, closed] = [vi.spyOn(BackupCalls.prototype, "serve"), vi.spyOn(Connection.prototype, "onSocketClosed")];
  onTestFinished(() => void vi.restoreAllMocks());
  const [client, keys] = [cluster.connect(0), Array.from({ length: 100 }, (_, at) => `key:${at}`)];
  const hasLeft = (): boolean => (closed.mock.contexts as Connection[]).some((one) => one.database === HIDDEN_DATABASE);
  await until("the visitor has left", async () => {
    await Promise.all(keys.map((key) => cluster.ask(0, "SET", key, "v")));
    return hasLeft();
  });
  expect(served.mock.calls.map(([{ call }]) => call)).toEqual(["buckets"]);
  expect(await client.must("INFO", "everything")).not.toMatch(/cmdstat_(replica|echo)/);
});
