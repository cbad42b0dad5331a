// A durable job queue. The key of a job begins with the time at which it is due, so the next job is the first key of a
// range. A worker takes a job by moving it into the future. If the worker dies, the job becomes due again.
//
// node queue.mjs DIRECTORY add TEXT...    adds a job for each text
// node queue.mjs DIRECTORY list
// node queue.mjs DIRECTORY work           four workers run all jobs that are due
import { openStore } from "plogdb/storage";

const LEASE_MS = 30_000;
const WORKERS = 4;

/** Numbers of equal length, so that the order of bytes is that of the numbers. */
const padded = (number) => String(number).padStart(16, "0");
const keyOf = (dueMs, id) => `job:${padded(dueMs)}:${padded(id)}`;
const parse = (value) => JSON.parse(Buffer.from(value).toString());

function add(store, text) {
  return store.transaction(async (tx) => {
    const id = parse((await tx.get("last id")) ?? "0") + 1;
    tx.put("last id", String(id));
    tx.put(keyOf(Date.now(), id), JSON.stringify({ id, text }));
    return id;
  });
}

/** If two workers read the same job, one transaction runs again and finds the next job. */
function take(store) {
  return store.transaction(async (tx) => {
    const [oldest] = await tx.range({ prefix: "job:", lt: keyOf(Date.now() + 1, 0), limit: 1 }).toArray();
    if (oldest === undefined) return null;
    const job = parse(oldest.value);
    const key = keyOf(Date.now() + LEASE_MS, job.id);
    tx.delete(oldest.key);
    tx.put(key, oldest.value);
    return { ...job, key };
  });
}

async function work(store) {
  for (let job = await take(store); job !== null; job = await take(store)) {
    console.log(`done ${job.id}: ${job.text}`);
    await store.delete(job.key);
  }
}

const [path, command, ...texts] = process.argv.slice(2);
if (!["add", "list", "work"].includes(command)) {
  console.error("usage: node queue.mjs DIRECTORY add TEXT... | list | work");
  process.exit(1);
}
const store = await openStore({ path, size: "256MiB" });
if (command === "add") for (const text of texts) console.log(`added ${await add(store, text)}`);
if (command === "list") for await (const { value } of store.range({ prefix: "job:" })) console.log(parse(value).text);
if (command === "work") await Promise.all(Array.from({ length: WORKERS }, () => work(store)));
await store.close();
