// Goal: a node that has hung applies nothing that its clients have given up, and shows no key of a restore that it has missed.
import { expect, it, type MockInstance, onTestFinished, vi } from "vitest";
import { RESTORE_CLIENT } from "../../../src/backup/cluster/restore-calls.ts";
import { connect, type PlogClient } from "../../../src/index.ts";
import { EventLoopStall } from "../../../src/replica/loop/event-loop-stall.ts";
import { Users } from "../../../src/server/state/users.ts";
import { KeyHold } from "../../../src/services/backup/restore-hold.ts";
import { until } from "../../support/processes.mjs";
import type { RespClient } from "../../support/resp-client.mjs";
import type { TestCluster } from "../../support/test-cluster.ts";
import { run, untilBlocked } from "../sharing/helpers.ts";
import { redisAddresses, startCluster } from "./entrances.ts";

const [NODE_MS, CLIENT_MS] = [60_000, 20_000];
const REFUSED = { code: "BUSY", outcome: "not-applied" };

async function clientOf(cluster: TestCluster, options = {}): Promise<PlogClient> {
  const db = await connect({ cluster: "test", nodes: redisAddresses(cluster), requestMs: CLIENT_MS, ...options });
  onTestFinished(() => db.close());
  return db;
}

async function start(): Promise<{ cluster: TestCluster; admin: RespClient; db: PlogClient }> {
  const cluster = await startCluster(1, { settings: { timeouts: { requestMs: NODE_MS } } });
  return { cluster, admin: cluster.connect(0), db: await clientOf(cluster) };
}

function forThisTest<Spy extends MockInstance>(spy: Spy): Spy {
  onTestFinished(() => spy.mockRestore());
  return spy;
}

const stallOf = (ms: number): MockInstance => forThisTest(vi.spyOn(EventLoopStall.prototype, "at").mockReturnValue(ms));
const askForHold = (): MockInstance =>
  forThisTest(vi.spyOn(KeyHold.prototype, "isAsking", "get").mockReturnValue(true));

it("judges a stall by the time limit of each client", async () => {
  const { cluster, db } = await start();
  const patient = await clientOf(cluster, { requestMs: NODE_MS });
  stallOf(CLIENT_MS);
  await expect(db.set("hasty", "v")).rejects.toMatchObject(REFUSED);
  await patient.set("patient", "v");
  expect([await db.has("hasty"), await db.has("patient")]).toEqual([false, true]);
});

it("refuses the writes that have waited in its queues during a stall", async () => {
  const { admin, db } = await start();
  const asking = askForHold();
  // The second one waits for the first, because it takes another route.
  const writes = Promise.allSettled([db.set("k", "v"), db.hash("k").set("field", "v"), db.list("l").push("v")]);
  await until("the node has them", async () => String(await run(admin, "CLIENT LIST")).includes("plogdb.list.push"));
  const stall = stallOf(NODE_MS);
  await expect(db.set("other", "v")).rejects.toMatchObject(REFUSED);
  stall.mockRestore();
  asking.mockRestore();
  expect(await writes).toMatchObject([{ reason: REFUSED }, { reason: REFUSED }, { reason: REFUSED }]);
  expect(await run(admin, "EXISTS k l")).toBe(0);
  await db.set("k", "new");
});

type Wait = (db: PlogClient, admin: RespClient) => Promise<{ readonly result: Promise<unknown> }>;

const WAITS: Readonly<Record<string, readonly [write: string, wait: Wait]>> = {
  "a wait for a change": [
    "SET k v",
    async (db, admin) => {
      const result = db.waitForChange("k", 0);
      await untilBlocked(admin, 1);
      return { result };
    },
  ],
  "a wait for an element": [
    "RPUSH k v",
    async (db, admin) => {
      const result = db.list("k").shift({ timeoutMs: Infinity });
      await untilBlocked(admin, 1);
      return { result };
    },
  ],
  "a watch": [
    "SET k v",
    async (db) => {
      const watch = db.watch({ prefix: "k" });
      const result = watch.next();
      await watch.ready;
      return { result };
    },
  ],
};

it.each(Object.entries(WAITS))("%s gets nothing while the node asks for a restore", async (_name, [write, wait]) => {
  const { admin, db } = await start();
  const { result } = await wait(db, admin);
  let hasEnded = false;
  const ended = result.finally(() => (hasEnded = true));
  await run(admin, `CLIENT SETNAME ${RESTORE_CLIENT}`);
  const asking = askForHold();
  await run(admin, write);
  // Only a call that waits for the answer asks again and again.
  await until("it waits, or has ended", () => hasEnded || asking.mock.calls.length > 6);
  expect(hasEnded).toBe(false);
  asking.mockRestore();
  expect(await ended).not.toBeNull();
});

it("keeps an element back from a user whose removal it learns only then", async () => {
  const { cluster, admin } = await start();
  await run(admin, "ACL SETUSER shop on >shop ~* +@all");
  const db = await clientOf(cluster, { user: "shop", password: "shop" });
  const result = db
    .list("k")
    .shift({ timeoutMs: Infinity })
    .catch((error: unknown) => error);
  await untilBlocked(admin, 1);
  const doubt = forThisTest(vi.spyOn(Users.prototype, "doubtAbout"));
  doubt.mockImplementation((user) => (user?.name === "shop" ? "asking" : null));
  const answer = Promise.withResolvers<boolean>();
  const confirm = forThisTest(vi.spyOn(Users.prototype, "confirm").mockReturnValue(answer.promise));
  await run(admin, "RPUSH k v");
  await until("the node asks", () => confirm.mock.calls.length > 0);
  await run(admin, "ACL DELUSER shop");
  doubt.mockRestore();
  answer.resolve(true);
  expect(await result).toMatchObject({ code: "UNKNOWN" });
});

it("does not deny a stored user while it lacks the users", async () => {
  const { cluster } = await start();
  forThisTest(vi.spyOn(Users.prototype, "areKnown", "get").mockReturnValue(false));
  const connected = clientOf(cluster, { user: "shop", password: "shop", requestMs: 1000 });
  await expect(connected).rejects.toMatchObject({ retryable: true });
});
