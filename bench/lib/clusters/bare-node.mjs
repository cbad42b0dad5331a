// One node of bare-system.mjs. It does only the input and output of a replicated store. A write is flushed here and at
// the next node, and the third node gets it into its memory. A read waits for one round trip to the next node. There is
// no consensus, no recovery and no check of the input. A flush blocks the event loop, which saves the wake-ups of a
// thread. Each client may have only one command in flight.
import { once } from "node:events";
import { fdatasyncSync, openSync, writeSync } from "node:fs";
import { createServer } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { ByteStream, sendWith } from "../../../src/net/byte-stream.ts";
import { loadAddon } from "../../../src/storage/native/addon.ts";
import { ReplySplitter } from "../../../test/support/resp.mjs";
import { KEY_BYTES } from "../resp-connection.mjs";

sendWith(loadAddon().send);

const FILE_BYTES = 16 << 20;
const RETRY_MS = 50;
/** SET has three words, and GET two. Both names have three letters, so the key is at the same place. */
const SET_WORDS = "3".charCodeAt(0);
const KEY_AT = `*3\r\n$3\r\nSET\r\n$${KEY_BYTES}\r\n`.length;
const VALUE_AT = KEY_AT + KEY_BYTES + 2;
const OK = Buffer.from("+OK\r\n");
const NULL = Buffer.from("$-1\r\n");

/** Collects the bytes of one turn. */
class Batch {
  #bytes = Buffer.allocUnsafe(64 << 10);
  length = 0;

  add(bytes, from, to) {
    const need = this.length + to - from;
    if (need > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * need);
    this.length += bytes.copy(this.#bytes, this.length, from, to);
  }

  take() {
    const bytes = Buffer.from(this.#bytes.subarray(0, this.length));
    this.length = 0;
    return bytes;
  }
}

const { path, listen: own, dial } = JSON.parse(process.argv[2]);
const file = openSync(path, "w");
writeSync(file, Buffer.alloc(FILE_BYTES));
fdatasyncSync(file);

/** The reply to GET for each key. */
const values = new Map();
const [toDisk, toNext, toThird] = [new Batch(), new Batch(), new Batch()];
/** Clients that wait for the next node, with their replies. That node answers each command with one byte. */
const waiting = [];
/** The node that waits for the answers of this one, and the number of its commands in this turn. */
const previous = { stream: null, commands: 0 };
let fileAt = 0;
let isScheduled = false;

function turn() {
  isScheduled = false;
  if (toNext.length > 0) next.write(toNext.take());
  if (toDisk.length > 0) {
    if (fileAt + toDisk.length > FILE_BYTES) fileAt = 0;
    const bytes = toDisk.take();
    fileAt += writeSync(file, bytes, 0, bytes.length, fileAt);
    fdatasyncSync(file);
  }
  if (previous.commands > 0) previous.stream.write(Buffer.allocUnsafe(previous.commands).fill(0));
  previous.commands = 0;
  if (toThird.length > 0) third.write(toThird.take());
}

/** Executes a command in memory, and returns its reply. */
function execute(bytes, from, to) {
  const key = bytes.toString("latin1", from + KEY_AT, from + KEY_AT + KEY_BYTES);
  const value = values.get(key);
  if (bytes[from + 1] !== SET_WORDS) return value ?? NULL;
  if (value?.length === to - from - VALUE_AT) bytes.copy(value, 0, from + VALUE_AT, to);
  else values.set(key, Buffer.from(bytes.subarray(from + VALUE_AT, to)));
  return OK;
}

/** Executes a command, and lets this turn flush it if it is a write. */
function replicate(bytes, from, to) {
  if (!isScheduled) setImmediate(turn);
  isScheduled = true;
  const reply = execute(bytes, from, to);
  if (reply === OK) toDisk.add(bytes, from, to);
  return reply;
}

function listen(port, onCommand) {
  const server = createServer({ pauseOnConnect: true, noDelay: true }, (socket) => {
    const stream = ByteStream.accept(socket);
    const commands = new ReplySplitter((bytes, from, to) => onCommand(bytes, from, to, stream));
    stream.onBytes = (bytes) => commands.push(Buffer.from(bytes));
    stream.socket.on("error", () => undefined); // a client that has finished can reset its connection
  });
  return once(server.listen(port, "127.0.0.1"), "listening");
}

async function connect(port) {
  for (;;) {
    const stream = ByteStream.dial("127.0.0.1", port);
    try {
      await once(stream.socket.setNoDelay(), "connect");
      return stream;
    } catch {
      await pause(RETRY_MS); // that node does not listen yet
    }
  }
}

await listen(own.third, execute);
const [, next, third] = await Promise.all([
  listen(own.next, (bytes, from, to, stream) => {
    replicate(bytes, from, to);
    previous.stream = stream;
    previous.commands++;
  }),
  connect(dial.next),
  connect(dial.third),
]);
next.onBytes = ({ length }) => {
  for (const { client, reply } of waiting.splice(0, length)) client.write(reply);
};
await listen(own.client, (bytes, from, to, client) => {
  const reply = replicate(bytes, from, to);
  waiting.push({ client, reply });
  toNext.add(bytes, from, to);
  if (reply === OK) toThird.add(bytes, from, to);
});
console.log("ready");
