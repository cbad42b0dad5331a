// An application of unmodified packages: a queue of BullMQ and a store of web sessions. It reconnects by itself.
import { Queue, Worker } from "bullmq";
import { RedisStore } from "connect-redis";
import { createClient } from "redis";

const ignore = () => undefined;

/** @param {{ port: number, username: string, password: string }} login */
export async function openShop({ port, ...login }) {
  const connection = { host: "127.0.0.1", port, ...login, retryStrategy: () => 50 };
  const queue = new Queue("mail", { connection }).on("error", ignore);
  const socket = { host: "127.0.0.1", port, reconnectStrategy: 50 };
  const client = await createClient({ socket, ...login })
    .on("error", ignore)
    .connect();
  const store = new RedisStore({ client });
  let worker = null;
  return {
    /** @type {(id: string) => Promise<unknown>} */
    addJob: (id) => queue.add("send", {}, { jobId: id }),
    /** @type {(id: string, visitor: string) => Promise<unknown>} */
    logIn: (id, visitor) => store.set(id, { cookie: {}, visitor }),
    /** @type {(id: string) => Promise<string | undefined>} */
    visitorOf: async (id) => (await store.get(id))?.visitor,
    /** @param {(id: string) => void} onJob */
    work(onJob) {
      worker = new Worker("mail", async ({ id }) => onJob(id), { connection, concurrency: 8 }).on("error", ignore);
    },
    async close() {
      client.destroy();
      await Promise.all([queue.disconnect(), worker?.close(true)]);
    },
  };
}
