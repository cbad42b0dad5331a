// Goal: a restarted node settles only when it is warm, and its warm-up leaves nothing that a user sees (S6). Method: real
// servers in this process, of which one has a client.
import { expect, it, onTestFinished, vi } from "vitest";
import { clusterMapKey, settingKey, WARM_UP_PREFIX } from "../../../src/base/key.js";
import { GROWTH_LEVEL } from "../../../src/base/levels.js";
import { Node } from "../../../src/node/node.js";
import { Requests } from "../../../src/replica/loop/requests.js";
import { ProgramCall } from "../../../src/server/calls/program-call.js";
import { PeerLoad } from "../../../src/server/warm-up/peer-load.js";
import { Rehearsal } from "../../../src/server/warm-up/rehearsal.js";
import { until } from "../../support/processes.mjs";
import { TestCluster } from "../../support/test-cluster.js";

const READS = Array.from({ length: 200 }, () => ["GET", "key"]);

it("a restarted node runs scripts and transactions before it settles, and no figure shows them", {
  tags: "slow",
}, async () => {
  const options = { change: { warmUp: false } };
  const cluster = await TestCluster.start(3, options);
  const [calls, cleanUp] = [vi.spyOn(ProgramCall.prototype, "onConfirmed"), vi.spyOn(Rehearsal.prototype, "cleanUp")];
  const [reader, listener] = [cluster.connect(0), cluster.connect(1)];
  const read = (): NodeJS.Timeout => setInterval(() => reader.send(...READS), 50);
  let reading = read();
  onTestFinished(() => {
    clearInterval(reading);
    vi.restoreAllMocks();
  });
  await cluster.stop(2);
  const writes = vi.spyOn(Requests.prototype, "write");
  options.change.warmUp = true;
  await cluster.open(2);
  await listener.must("CONFIG", "SET", "notify-keyspace-events", "KEA");
  await listener.must("PSUBSCRIBE", "__key*");
  const probe = async (): Promise<string> => (await cluster.fetch(2, "/readyz?settled&verbose")).text();
  await until("the probe waits for the warm-up", async () => (await probe()).includes("[-] settled: n3 warms up."));
  const confirmed = calls.mock.contexts as ProgramCall[];
  await until("it has begun", () => confirmed.length > 0);
  clearInterval(reading);
  await until("scripts run", () => confirmed.filter(({ needsThread }) => needsThread).length > 40);
  await until("transactions run", () => confirmed.some(({ needsThread, keys }) => !needsThread && keys.length > 1));
  // The remaining requests only repeat these.
  vi.spyOn(Rehearsal.prototype, "send").mockImplementation(function (this: Rehearsal) {
    this.sent = Infinity;
  });
  await until("the warm-up ends", () => cleanUp.mock.results.at(-1)?.value === true);
  expect(await probe()).toContain("[+] settled");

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

  await cluster.stop(2);
  reading = read();
  cleanUp.mockClear();
  vi.spyOn(Node.prototype, "clusterLevel", "get").mockReturnValue(GROWTH_LEVEL - 1);
  await cluster.open(2);
  await until("it settles again", async () => (await probe()).includes("[+] settled"));
  expect(cleanUp, "there is no warm-up beside nodes that do not know hidden keys").not.toHaveBeenCalled();
});

it("a follower warms up beside a lasting load, only while its own clients send little, and ends when they have warmed it", {
  tags: "slow",
}, async () => {
  const options = { change: { warmUp: true } };
  const cluster = await TestCluster.start(3, options);
  const send = vi.spyOn(Rehearsal.prototype, "send");
  // Each step looks at this, and the warm-up must outlast the test.
  const steps = vi.spyOn(Rehearsal.prototype, "hasFailed", "get").mockImplementation(function (this: Rehearsal) {
    this.sent = 0;
    return false;
  });
  const sendsInSteps = async (): Promise<number> => {
    send.mockClear();
    steps.mockClear();
    await until("some steps have passed", () => steps.mock.calls.length > 10);
    return send.mock.calls.length / steps.mock.calls.length;
  };
  const measure = vi.spyOn(PeerLoad.prototype, "measure");
  const readers = [cluster.connect(0), cluster.connect(1)];
  let batch = 2;
  const reading = setInterval(
    () => readers.forEach((reader, at) => reader.send(...READS.slice(0, at === 2 ? 2 : batch))),
    20,
  );
  onTestFinished(() => {
    clearInterval(reading);
    vi.restoreAllMocks();
  });
  const windows = (): number => measure.mock.results.filter(({ value }) => value !== null).length;
  await until("each node has measured the light load twice", () => windows() >= 6);
  expect(steps).not.toHaveBeenCalled();
  batch = 50;
  await until("it begins", () => send.mock.calls.length > 0);
  expect(windows(), "it has let a burst pass").toBeGreaterThan(9);
  batch = 2;
  await until("the third node keeps rehearsing", async () => (await sendsInSteps()) > 0.3);
  const own = cluster.connect(2);
  readers.push(own);
  await until("it pauses", async () => (await sendsInSteps()) === 0);
  readers.pop();
  await until("it continues beside single requests", async () => {
    await own.ask("GET", "key");
    return (await sendsInSteps()) > 0.3;
  });
  const cleanUp = vi.spyOn(Rehearsal.prototype, "cleanUp");
  own.send(...Array.from({ length: 8000 }, () => ["GET", "key"]));
  await until("it ends", () => cleanUp.mock.calls.length > 0);
});
