// Transfers among a few accounts in a process of its own, through all servers. Half of the clients use WATCH, and half a
// script. Others read all accounts meanwhile; a wrong sum counts as an error.
import { Redis } from "ioredis";
import { serveJob } from "./load-job.mjs";

const ACCOUNTS = Array.from({ length: 24 }, (_, at) => `account:${at}`);
const READERS = 3;
const TRANSFER = "redis.call('DECRBY', KEYS[1], 1) return redis.call('INCRBY', KEYS[2], 1)";

function twoAccounts() {
  const from = Math.floor(Math.random() * ACCOUNTS.length);
  const step = 1 + Math.floor(Math.random() * (ACCOUNTS.length - 1));
  return [ACCOUNTS[from], ACCOUNTS[(from + step) % ACCOUNTS.length]];
}

// Each step resolves with its number of transfers.
async function byWatch(redis) {
  const [from, to] = twoAccounts();
  await redis.watch(from, to);
  const [has, gets] = (await redis.mget(from, to)).map(Number);
  return (await redis
    .multi()
    .set(from, has - 1)
    .set(to, gets + 1)
    .exec()) === null
    ? 0
    : 1;
}

async function byScript(redis) {
  await redis.eval(TRANSFER, 2, ...twoAccounts());
  return 1;
}

async function audit(redis) {
  const sum = (await redis.mget(ACCOUNTS)).reduce((total, one) => total + Number(one), 0);
  if (sum !== 0) throw new Error(`the accounts add up to ${sum}`);
  return 0;
}

serveJob(async ({ ports, clients, warmupMs, measureMs }) => {
  const steps = [
    ...Array.from({ length: clients }, (_, at) => (at < clients / 2 ? byWatch : byScript)),
    ...new Array(READERS).fill(audit),
  ];
  const connections = steps.map((_, at) => new Redis(ports[at % ports.length], "127.0.0.1"));
  const run = async (ms) => {
    const result = { writes: 0, errors: 0 };
    const beganMs = performance.now();
    const loop = async (step, at) => {
      while (performance.now() < beganMs + ms)
        await step(connections[at]).then(
          (transfers) => (result.writes += transfers),
          () => result.errors++,
        );
    };
    await Promise.all(steps.map(loop));
    return { ...result, seconds: (performance.now() - beganMs) / 1000 };
  };
  await run(warmupMs);
  process.send({ event: "measuring" });
  const result = await run(measureMs);
  process.send({ event: "measured" });
  for (const connection of connections) connection.disconnect();
  return result;
});
