// Two ways to send a message of a chat: it gets the next number of its room once, and raises three counters with it.
import { randomUUID } from "node:crypto";

export const SENDERS = 8;
const READERS = ["ann", "bob", "cleo"];
const TEXT = "x".repeat(120);

async function inBatch(db, requestId) {
  const counters = READERS.map((reader) => ({ type: "hash.increment", key: `unread/${reader}`, field: "room/7" }));
  const operations = [{ type: "logs.append", key: "room/7", value: TEXT, requestId }, ...counters];
  return (await db.batch(operations, { results: true }))[0];
}

/**
 * Without a log, it needs keys for the number, the message and the request id. Its first key is the contended one, so that all
 * senders use one node. That is the cheapest order.
 */
function inTransaction(db, requestId) {
  return db.transaction(async (tx) => {
    const [last, known] = await tx.getMany(["last/8", `request/${requestId}`]);
    if (known !== null) return Number(Buffer.from(known));
    const number = Number(Buffer.from(last ?? "0")) + 1;
    await Promise.all([
      tx.set("last/8", String(number)),
      tx.set(`message/8/${number}`, TEXT),
      tx.set(`request/${requestId}`, String(number)),
      ...READERS.map((reader) => tx.hash(`unread/${reader}`).increment("room/8")),
    ]);
    return number;
  });
}

export const WAYS = [inBatch, inTransaction];

/** Returns the number of messages. */
export async function sendFor(db, way, seconds) {
  const numbers = [];
  const endMs = performance.now() + 1000 * seconds;
  const sender = async () => {
    while (performance.now() < endMs) numbers.push(await way(db, randomUUID()));
  };
  await Promise.all(Array.from({ length: SENDERS }, sender));
  if (new Set(numbers).size < numbers.length) throw new Error("two messages have the same number");
  return numbers.length;
}
