// The programs of bench:endurance, made of unmodified packages. Each has a client at every node. It returns `flow`, one unit
// of its work with the invariants that hold for it; `finish`, which checks the rest at the end; and `close`.
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { RedisStore } from "connect-redis";
import { Redis } from "ioredis";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { createClient } from "redis";
import { RespClient } from "../../test/support/resp-client.mjs";
import { anyOf, check, eventually } from "./traffic.mjs";

const RECONNECT_MS = 200;
const SESSION_SECONDS = 30;
const WINDOW_SECONDS = 30;
const POINTS = 3;
const KEPT_JOBS = 200;
/** BullMQ's default is 10,000. Its stream would grow for 40 minutes, and the programs' data must be level before that. */
const KEPT_EVENTS = 1000;
/** Without these, ioredis sends unanswered commands again. */
const ONCE = { enableOfflineQueue: false, maxRetriesPerRequest: 0, autoResendUnfulfilledCommands: false };

const ignore = () => undefined;
const addressOf = (port) => ({ host: "127.0.0.1", port, retryStrategy: () => RECONNECT_MS });
const ioredisAt = (port) => new Redis({ ...addressOf(port), ...ONCE }).on("error", ignore);
const isIoredisReady = ({ status }) => status === "ready";

function nodeRedisAt(port, options = {}) {
  const socket = { host: "127.0.0.1", port, reconnectStrategy: RECONNECT_MS };
  return createClient({ socket, disableOfflineQueue: true, ...options })
    .on("error", ignore)
    .connect();
}

/** Every job that was added runs, and the queue ends empty. */
function queue(ports, traffic) {
  const unseen = new Set();
  const clients = ports.map(ioredisAt);
  const queues = clients.map(
    (connection) => new Queue("mail", { connection, streams: { events: { maxLen: KEPT_EVENTS } } }),
  );
  const settings = {
    concurrency: 4,
    lockDuration: 10_000,
    stalledInterval: 5000,
    maxStalledCount: 100,
    runRetryDelay: 500,
  };
  const work = async ({ data }) => void unseen.delete(data.number);
  const workers = ports.map((port) => new Worker("mail", work, { ...settings, connection: addressOf(port) }));
  for (const one of [...queues, ...workers]) one.on("error", ignore);
  const next = anyOf(queues, (_, at) => isIoredisReady(clients[at]));
  return {
    async flow(number) {
      const options = { jobId: `job-${number}`, removeOnComplete: KEPT_JOBS, delay: number % 10 === 0 ? 2000 : 0 };
      unseen.add(number);
      await eventually(`job ${number} is added`, () => traffic.timed(next().add("send", { number }, options)));
      await eventually(`job ${number} runs`, async () => !unseen.has(number));
    },
    finish: () =>
      eventually(
        "the queue is empty",
        async () => (await next().getJobCountByTypes("waiting", "active", "delayed", "failed")) === 0,
      ),
    async close() {
      await Promise.all([...workers.map((one) => one.close(true)), ...queues.map((one) => one.close())]);
      for (const client of clients) client.disconnect();
    },
  };
}

/** Every node shows the last saved state of a session, and none shows one that has ended or expired. */
async function sessions(ports, traffic) {
  const clients = await Promise.all(ports.map((port) => nodeRedisAt(port)));
  const stores = clients.map((client) => new RedisStore({ client, ttl: SESSION_SECONDS }));
  const next = anyOf(stores, ({ client }) => client.isReady);
  return {
    async flow(number) {
      const id = `visitor-${number}`;
      const state = (views) => ({ cookie: {}, views, cart: "item ".repeat(40 * views) });
      for (let views = 1; views <= 2; views++) {
        const beganMs = Date.now();
        await traffic.timed(next().set(id, state(views)));
        await sleep(1000);
        const found = await traffic.timed(next().get(id));
        const mayBeGone = !found && Date.now() - beganMs >= SESSION_SECONDS * 1000;
        check(found?.views === views || mayBeGone, `${id} has ${found?.views} views instead of ${views}`);
      }
      if (number % 3 === 0) await traffic.timed(next().destroy(id));
      else {
        await traffic.timed(next().touch(id, state(2)));
        await sleep(SESSION_SECONDS * 1000 + 1000);
      }
      check(!(await traffic.timed(next().get(id))), `${id} outlives its end`);
    },
    close: () => clients.forEach((client) => client.destroy()),
  };
}

/** Of the requests of one caller at all nodes, no more than its limit pass. Without failures, no fewer pass. */
function limiter(ports, traffic) {
  const clients = ports.map(ioredisAt);
  const limiters = clients.map(
    (storeClient) => new RateLimiterRedis({ storeClient, points: POINTS, duration: WINDOW_SECONDS }),
  );
  const next = anyOf(limiters, (_, at) => isIoredisReady(clients[at]));
  const passes = (caller) =>
    next()
      .consume(caller)
      .then(Boolean, (refusal) => (refusal instanceof Error ? Promise.reject(refusal) : false));
  return {
    async flow(number) {
      const beganMs = Date.now();
      const requests = Array.from({ length: POINTS + 1 }, () => traffic.timed(passes(`caller-${number}`)));
      const passed = (await Promise.allSettled(requests)).filter(({ value }) => value).length;
      if (Date.now() - beganMs >= WINDOW_SECONDS * 1000) return;
      check(passed <= POINTS, `${passed} requests of caller ${number} have passed`);
      await Promise.all(requests);
      check(passed === POINTS, `only ${passed} requests of caller ${number} have passed`);
    },
    close: () => clients.forEach((client) => client.disconnect()),
  };
}

/** Subscribers get the messages of one publisher in order and at most once, and still get them after all faults. */
async function messages(ports, traffic) {
  const publisher = ioredisAt(ports[0]);
  const subscribers = await Promise.all(ports.map((port) => nodeRedisAt(port)));
  const latest = ports.map(() => 0);
  let sent = 0;
  for (const [at, subscriber] of subscribers.entries()) {
    await subscriber.subscribe("news", (text) => {
      const [before, number] = [latest[at], Number(text)];
      latest[at] = number;
      void traffic.judge("messages", () => check(number > before, `n${at + 1} delivers ${number} after ${before}`));
    });
  }
  const flow = () => traffic.timed(publisher.publish("news", String(++sent)));
  return {
    flow,
    async finish() {
      const before = sent;
      await eventually("all subscribers get messages", () => flow().then(() => latest.every((one) => one > before)));
    },
    close() {
      publisher.disconnect();
      for (const subscriber of subscribers) subscriber.destroy();
    },
  };
}

/** No cache keeps a value that has been overwritten. */
async function caches(ports, traffic) {
  const writers = ports.map(ioredisAt);
  const next = anyOf(writers, isIoredisReady);
  const readers = await Promise.all(
    ports.map((port) => nodeRedisAt(port, { RESP: 3, clientSideCache: { maxEntries: 500 } })),
  );
  return {
    async flow(number) {
      const key = `price:${number}`;
      // Each connection is looked up anew, and a cache is empty after its client has connected again.
      const read = () => Promise.all(readers.filter(({ isReady }) => isReady).map((reader) => reader.get(key)));
      await traffic.timed(next().set(key, "old", "EX", 120));
      check(
        (await read()).every((value) => value === "old"),
        `the first read of ${key} misses its value`,
      );
      await read();
      await traffic.timed(next().set(key, "new", "EX", 120));
      await sleep(100);
      await eventually(`all caches drop ${key}`, async () => (await read()).every((value) => value === "new"));
    },
    finish: () =>
      check(
        readers.every((one) => one.clientSideCache.stats().hitCount > 0),
        "a cache was never used",
      ),
    close() {
      for (const writer of writers) writer.disconnect();
      for (const reader of readers) reader.destroy();
    },
  };
}

/** What a connection leaves behind when it is cut. `*` is a name that is never used again. */
const LAST_WORDS = [
  ["QUIT"],
  ["SUBSCRIBE *", "PSUBSCRIBE *"],
  ["BLPOP * 0"],
  ["XREAD BLOCK 0 STREAMS * $"],
  ["WATCH *", "MULTI", "SET * never"],
  ["HELLO 3", "CLIENT TRACKING ON BCAST PREFIX *"],
  ["CLIENT SETNAME *", "GET *"],
];

/** Each connection counts a visit and leaves. The counter has every acknowledged visit, and none twice. */
function connections(ports, traffic) {
  const visits = { sent: 0, acknowledged: 0 };
  return {
    async flow(number) {
      const client = await RespClient.connect(ports[number % ports.length]);
      if (client === null) throw new Error("no connection");
      try {
        visits.sent++;
        await traffic.timed(client.must("INCR", "visits"));
        visits.acknowledged++;
        const commands = LAST_WORDS[number % LAST_WORDS.length];
        client.send(...commands.map((command) => command.replaceAll("*", `guest:${number}`).split(" ")));
        await sleep(500);
      } finally {
        client.close();
      }
    },
    async finish() {
      const client = new RespClient(ports[0]);
      const count = Number(await client.readInTime("GET", "visits").finally(() => client.close()));
      check(count >= visits.acknowledged && count <= visits.sent, `${count} visits of ${JSON.stringify(visits)}`);
    },
  };
}

/** With their flows per second. */
export const PROGRAMS = [
  ["queue", queue, 1],
  ["sessions", sessions, 1.5],
  ["limiter", limiter, 0.5],
  ["messages", messages, 2],
  ["caches", caches, 0.5],
  ["connections", connections, 1.5],
];
