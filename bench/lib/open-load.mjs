// Sends requests at a fixed rate, even if the servers cannot keep up, like many independent clients. It runs in its own
// process.
//
// Requests are pipelined on many connections. Each reply is timed from the arrival of its request and counted as in
// time, too late, rejected, or another error.
import { RespSocket } from "../../test/support/resp-client.mjs";
import { encodeCommand } from "../../test/support/resp.mjs";
import { liveKey } from "./live-key.mjs";
import { serveJob } from "./load-job.mjs";
import { quantile } from "./table.mjs";

const STAGGER_MS = 1;
/** Requests without an answer this long after the end count as unanswered. */
const LAST_ANSWER_MS = 60_000;
const MINUS = 0x2d;

function quantileOf(values, q) {
  return Math.round(quantile(Float64Array.from(values).sort(), q));
}

class PipelinedConnection {
  #socket = null;
  #sent = [];
  #first = 0;
  #onReply;

  /** `onReply(error, sentMs)` gets the text of an error reply or null, and the time at which the command was sent. */
  constructor(onReply) {
    this.#onReply = onReply;
  }

  open(port) {
    return new Promise((resolve, reject) => {
      const onReply = (bytes, from, to) => {
        const error = bytes[from] === MINUS ? bytes.toString("latin1", from + 1, to - 2) : null;
        this.#onReply(error, this.#sent[this.#first++]);
        if (this.#first > 1024 && this.#first * 2 > this.#sent.length) {
          this.#sent = this.#sent.slice(this.#first);
          this.#first = 0;
        }
      };
      this.#socket = new RespSocket(port, { onOpen: resolve, onReply, onEnd: reject });
    });
  }

  get waiting() {
    return this.#sent.length - this.#first;
  }

  send(commands, nowMs) {
    for (let i = 0; i < commands.length; i++) this.#sent.push(nowMs);
    this.#socket.write(Buffer.concat(commands.map(encodeCommand)));
  }

  close() {
    this.#socket.close();
  }
}

async function run({ ports, connections: count, keys, valueBytes, readShare, perSecond, seconds, patienceMs, burst }) {
  const value = "v".repeat(valueBytes);
  const good = [];
  const refused = [];
  const result = { offered: 0, late: 0, errors: {}, unanswered: 0 };
  const onReply = (error, sentMs) => {
    const tookMs = performance.now() - sentMs;
    if (error === null) {
      if (tookMs <= patienceMs) good.push(tookMs * 1000);
      else result.late++;
    } else if (error.startsWith("BUSY")) refused.push(tookMs * 1000);
    else {
      const [name] = error.split(" ", 1);
      result.errors[name] = (result.errors[name] ?? 0) + 1;
    }
  };
  const connections = Array.from({ length: count }, () => new PipelinedConnection(onReply));
  await Promise.all(connections.map((connection, i) => connection.open(ports[i % ports.length])));
  process.send({ event: "measuring" });
  const startMs = performance.now();
  const endMs = startMs + seconds * 1000;
  await new Promise((resolve) => {
    const turn = () => {
      const nowMs = performance.now();
      const due = Math.floor(((Math.min(nowMs, endMs) - startMs) / 1000) * perSecond);
      while (result.offered < due) {
        const many = Math.min(burst, due - result.offered);
        const commands = Array.from({ length: many }, () => {
          const key = liveKey(Math.floor(Math.random() * keys));
          return Math.random() < readShare ? ["GET", key] : ["SET", key, value];
        });
        connections[Math.floor(Math.random() * count)].send(commands, nowMs);
        result.offered += many;
      }
      if (nowMs < endMs) setTimeout(turn, STAGGER_MS);
      else resolve();
    };
    turn();
  });
  const measuredSeconds = (performance.now() - startMs) / 1000;
  const [goodInTime, refusedInTime] = [good.length, refused.length];
  process.send({ event: "measured" });
  const giveUpMs = performance.now() + LAST_ANSWER_MS;
  while (connections.some(({ waiting }) => waiting > 0) && performance.now() < giveUpMs) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  for (const connection of connections) {
    result.unanswered += connection.waiting;
    connection.close();
  }
  return {
    ...result,
    seconds: measuredSeconds,
    refused: refused.length,
    goodPerSec: Math.round(goodInTime / measuredSeconds),
    refusedPerSec: Math.round(refusedInTime / measuredSeconds),
    goodP50Us: quantileOf(good, 0.5),
    goodP99Us: quantileOf(good, 0.99),
    refusedP50Us: quantileOf(refused, 0.5),
    refusedP99Us: quantileOf(refused, 0.99),
  };
}

serveJob(run);
