// A room of a chat. Its messages are a log, and each member has a hash with the unread messages of each room.
import { setTimeout as sleep } from "node:timers/promises";
import { connect, PlogError } from "plogdb";

export const CLUSTER = "chat";
export const ADDRESSES = (process.env.CHAT_NODES ?? "127.0.0.1:8301,127.0.0.1:8302,127.0.0.1:8303").split(",");
export const MEMBERS = ["ann", "bob", "cleo", "dan"];
const ROOM = "room/lobby";
const RETRY_MS = 100;

/** Outlasts any outage. `attempt` must be safe to repeat after UNKNOWN. */
async function insist(attempt) {
  for (; ; await sleep(RETRY_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof PlogError && (error.retryable || error.code === "UNKNOWN"))) throw error;
    }
  }
}

export function open() {
  return insist(() => connect({ cluster: CLUSTER, nodes: ADDRESSES }));
}

/** Returns the number of the message. A repeated `id` gets the same number, and raises no counter again. */
export async function send(db, { id, from, text }) {
  const readers = MEMBERS.filter((member) => member !== from);
  const operations = [
    { type: "logs.append", key: ROOM, value: JSON.stringify({ from, text }), requestId: id },
    ...readers.map((reader) => ({ type: "hash.increment", key: `unread/${reader}`, field: ROOM })),
  ];
  const [number] = await insist(() => db.batch(operations, { results: true }));
  return number;
}

/** The newest messages first. */
export async function newest(db, limit) {
  const entries = await insist(() => db.logs.read(ROOM, { reverse: true, limit }));
  return entries.map(({ index, value }) => ({ number: index, ...JSON.parse(Buffer.from(value)) }));
}

export async function unread(db, member) {
  const count = await insist(() => db.hash(`unread/${member}`).get(ROOM));
  return count === null ? 0 : Number(Buffer.from(count));
}
