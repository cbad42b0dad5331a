// Goal: the clients of the curve leave a node that closes their connections, return when it has settled, and count each
// request. Method: two servers that answer every command alike.
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { figuresOf, Pool, type Steps } from "../../bench/curve/pool.mjs";
import { type Run, totalsOf, worstOf } from "../../bench/curve/report.mjs";
import { until } from "../support/processes.mjs";

async function portOf(server: Server): Promise<number> {
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

async function startNode() {
  const state = { isSick: false, refusals: 0, connections: 0, probes: 0 };
  const clients = createServer((socket) => {
    state.connections++;
    socket.on("data", (bytes) =>
      state.isSick
        ? socket.end()
        : socket.write(bytes.includes("SET") && state.refusals-- > 0 ? "-BUSY\r\n" : "+OK\r\n"),
    );
  });
  const http = createHttpServer((_, reply) => {
    state.probes++;
    reply.writeHead(state.isSick ? 503 : 200).end();
  });
  return { state, clientPort: await portOf(clients), httpPort: await portOf(http) };
}

function* write(): Steps {
  yield [["SET", "key", "value"]];
}

it("connects to another node, repeats the open requests there, and returns", async () => {
  const [healthy, sick] = [await startNode(), await startNode()];
  const pool = new Pool([healthy, sick], write);
  await pool.open(2);
  [healthy.state.refusals, sick.state.isSick] = [3, true];
  pool.start(200);
  await until("the clients have left", () => healthy.state.connections === 4 && sick.state.probes > 1);
  expect([pool.areAllHome, sick.state.connections]).toEqual([false, 2]);
  sick.state.isSick = false;
  await until("they are back", () => pool.areAllHome && sick.state.connections === 4);
  await pool.stop();
  const served = pool.seconds.reduce((sum, second) => sum + second.served, 0);
  expect(figuresOf(pool.seconds)).toMatchObject({ offered: served + 3, failed: 3, repeated: 2 });
  expect(pool.errors).toEqual({ BUSY: 3 });
});

it("adds the failures of all runs, and draws the run with the most", () => {
  const runOf = (tookMs: number[]): Run => ({
    ...{ capacity: 10, loadSeconds: 1, spans: [{ event: "death", from: 0, to: 1, complete: true }] },
    seconds: [{ offered: 3, served: tookMs.length, repeated: 0, tookMs }],
  });
  const runs = [[1, 1, 90], [5], [1, 7]].map(runOf);
  expect(totalsOf(runs)).toMatchObject([{ event: "death", offered: 9, failed: 3, p99Ms: 7, mostP99Ms: 90 }]);
  expect(worstOf(runs)).toBe(runs[1]);
});
