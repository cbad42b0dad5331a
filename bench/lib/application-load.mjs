// Generates the requests of an application on `connections` connections, which its callers share. With `rate`, requests begin at that
// rate. Otherwise each of `clients` callers begins the next one when the last has ended.
import { setTimeout as sleep } from "node:timers/promises";
import { encodeCommand, hasError } from "../../test/support/resp.mjs";
import { RespSocket } from "../../test/support/resp-client.mjs";
import { SHAPES } from "../calls/shapes.mjs";
import { serveJob } from "./load-job.mjs";
import { quantile } from "./table.mjs";

const MINUS = 0x2d;

serveJob(async ({ ports, shape, clients, rate, connections = 1, setUp = [], warmupMs, measureMs, ...job }) => {
  const wait = job.waitsForReplica && job.protocol === "resp-wait" ? [["WAIT", 1, 0]] : [];
  const latencies = [];
  let [phase, errors] = ["warming", 0];
  const connect = (port) => {
    const waiting = [];
    const onReply = (bytes, from) => {
      if (hasError(bytes, from)) waiting[0].outcome.isOk = false;
      if (--waiting[0].left === 0) waiting.shift().done(bytes[from + 1] === MINUS);
    };
    const socket = new RespSocket(port, { onReply, onEnd: () => phase === "over" || process.exit(1) });
    const send = (commands, outcome = {}) =>
      new Promise((done) => {
        waiting.push({ left: commands.length, done, outcome });
        socket.write(Buffer.concat(commands.map((words) => encodeCommand(words.map(String)))));
      });
    return { socket, send };
  };
  const lines = Array.from({ length: connections }, (_, at) => connect(ports[at % ports.length]));
  const request = async (caller) => {
    const { send } = lines[caller % connections];
    const [steps, beganMs, outcome] = [SHAPES[shape](), performance.now(), { isOk: true }];
    for (let step = steps.next(); !step.done;) step = steps.next(await send(step.value.concat(wait), outcome));
    if (phase === "warming") return;
    if (outcome.isOk) latencies.push((performance.now() - beganMs) * 1000);
    else errors++;
  };
  const inTurn = async (_, caller) => {
    while (phase === "warming" || phase === "measuring") await request(caller);
  };
  const atRate = async () => {
    const [open, sinceMs] = [[], performance.now()];
    for (; phase === "warming" || phase === "measuring"; await sleep(1))
      while (open.length < ((performance.now() - sinceMs) * rate) / 1000) open.push(request(open.length));
    await Promise.all(open);
  };
  if (setUp.length > 0) for (const { send } of lines) await send(setUp);
  const callers = rate === undefined ? Array.from({ length: clients }, inTurn) : [atRate()];
  await sleep(warmupMs);
  const startedMs = performance.now();
  phase = "measuring";
  process.send({ event: "measuring" });
  await sleep(measureMs);
  phase = "ending";
  await Promise.all(callers);
  const seconds = (performance.now() - startedMs) / 1000;
  process.send({ event: "measured" });
  phase = "over";
  for (const { socket } of lines) socket.close();
  const sorted = Float64Array.from(latencies).sort();
  const [p50Us, p99Us] = [0.5, 0.99].map((q) => Math.round(quantile(sorted, q)));
  return { writes: latencies.length, errors, seconds, p50Us, p99Us };
});
