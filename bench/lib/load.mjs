// Generates load in its own process, so that it shares no event loop with the measured system. Each client has a
// connection and waits for its reply; the clients are distributed over the nodes. They read and write single keys, or
// send the `requests` of the job by turns (requests.mjs), which count as writes.
import { SLOTS, slotOfKey } from "../../src/base/hash-slot.ts";
import { GrpcConnection } from "./clusters/grpc-connection.mjs";
import { liveKey } from "./live-key.mjs";
import { serveJob } from "./load-job.mjs";
import { RespConnection } from "./resp-connection.mjs";
import { quantile } from "./table.mjs";

/** A client gives up after so many in a row. */
const MOST_ERRORS = 100;

const CONNECTIONS = {
  resp: (value) => new RespConnection(value),
  "resp-wait": (value) => new RespConnection(value, { waits: true }),
  grpc: (value) => new GrpcConnection(value),
};

async function connectAll({ protocol, ports, clients, valueBytes = 8, ca = null }) {
  const value = "v".repeat(valueBytes);
  const connections = Array.from({ length: clients }, () => CONNECTIONS[protocol](value));
  await Promise.all(connections.map((connection, i) => connection.open(ports[i % ports.length], ca)));
  return connections;
}

/** Writes each key once. */
async function fill(connections, keys) {
  let next = 0;
  let failed = 0;
  const lanes = connections.map(async (connection) => {
    while (next < keys) {
      const key = liveKey(next++);
      const ok = await new Promise((resolve) => connection.set(key, "00000000", resolve));
      if (!ok) failed++;
    }
  });
  await Promise.all(lanes);
  if (failed > 0) throw new Error(`${failed} of ${keys} keys could not be written`);
}

/** The numbers of the keys in each of `shares` equal ranges of slots. Client i uses only those of range i % shares. */
function keysByShare(keys, shares) {
  const lists = Array.from({ length: shares }, () => []);
  for (let key = 0; key < keys; key++)
    lists[Math.floor((slotOfKey(Buffer.from(liveKey(key))) * shares) / SLOTS)].push(key);
  return lists;
}

/** With `sliceMs`, the result has `slices`: operations and p99 of each slice of the measured time. */
function run(connections, { requests, requestsByNode, readShare, keys, shares, warmupMs, measureMs, sliceMs = 0 }) {
  const lists = shares === undefined ? null : keysByShare(keys, shares);
  return new Promise((resolve) => {
    const latencies = [];
    const result = { reads: 0, writes: 0, errors: 0, seconds: 0 };
    const slices = [];
    const perClient = connections.map(() => 0);
    let sliced = 0;
    let slicer = null;
    const slice = () => {
      const own = Float64Array.from(latencies.slice(sliced)).sort();
      slices.push({ operations: own.length, p99Us: Math.round(quantile(own, 0.99)) });
      sliced = latencies.length;
    };
    let measuring = false;
    let running = connections.length;
    let stopping = false;
    let serial = 10_000_000;
    let startedMs = 0;

    const finish = () => {
      if (--running > 0) return;
      const sorted = Float64Array.from(latencies).sort();
      const [p50Us, p99Us, p999Us] = [0.5, 0.99, 0.999].map((q) => Math.round(quantile(sorted, q)));
      resolve({
        ...result,
        p50Us,
        p99Us,
        p999Us,
        slices,
        fairness: Math.min(...perClient) / Math.max(1, ...perClient),
      });
    };
    const loop = (connection, client) => {
      const senders = (requestsByNode?.[client % requestsByNode.length] ?? requests)?.map((commands) =>
        connection.senderOf(commands),
      );
      let turn = client;
      let sentMs = 0;
      let isRead = false;
      let consecutiveErrors = 0;
      const next = () => {
        if (stopping || consecutiveErrors > MOST_ERRORS) return finish();
        sentMs = performance.now();
        if (senders !== undefined) return senders[turn++ % senders.length](done);
        isRead = Math.random() < readShare;
        const own = lists?.[client % shares];
        const at = Math.floor(Math.random() * (own?.length ?? keys));
        const key = liveKey(own?.[at] ?? at);
        if (isRead) connection.get(key, done);
        else connection.set(key, String(serial++), done);
      };
      const done = (ok) => {
        // A deadline can be longer than the measurement, and a client can give up before it.
        if (!ok && !measuring && (stopping || consecutiveErrors === MOST_ERRORS)) result.errors++;
        if (measuring) {
          if (!ok) result.errors++;
          else {
            if (isRead) result.reads++;
            else result.writes++;
            perClient[client]++;
            latencies.push((performance.now() - sentMs) * 1000);
          }
        }
        consecutiveErrors = ok ? 0 : consecutiveErrors + 1;
        if (ok) next();
        else setTimeout(next, 10); // do not repeat rejected requests at full speed
      };
      next();
    };
    connections.forEach(loop);
    setTimeout(() => {
      measuring = true;
      startedMs = performance.now();
      process.send({ event: "measuring" });
      if (sliceMs > 0) slicer = setInterval(slice, sliceMs);
      setTimeout(() => {
        measuring = false;
        stopping = true;
        clearInterval(slicer);
        result.seconds = (performance.now() - startedMs) / 1000;
        process.send({ event: "measured" });
      }, measureMs);
    }, warmupMs);
  });
}

serveJob(async (job) => {
  const connections = await connectAll(job);
  // A system that does not know these commands is measured without them.
  if (job.setUp !== undefined) await Promise.all(connections.map((one) => new Promise(one.senderOf(job.setUp))));
  const result = await (job.fill ? fill(connections, job.keys) : run(connections, job));
  for (const connection of connections) connection.close();
  return result;
});
