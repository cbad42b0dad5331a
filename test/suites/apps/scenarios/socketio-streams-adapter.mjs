// @socket.io/redis-streams-adapter. Needs streams, XREAD with BLOCK, Pub/Sub with NUMSUB over all nodes, atomic changes
// of several keys.
import { createServer } from "node:http";
import { createAdapter } from "@socket.io/redis-streams-adapter";
import { Server } from "socket.io";
import { io as connect } from "socket.io-client";
import { assert, done, listen, nodeRedis, once, port, port2, prefix, step, until } from "../helpers.mjs";

async function start(at) {
  const http = createServer();
  const io = new Server(http, { adapter: createAdapter(await nodeRedis(at)), connectionStateRecovery: {} }).of(
    `/${prefix}`,
  );
  io.on("connection", (socket) => socket.join(socket.handshake.auth.room));
  return { io, url: `${await listen(http)}/${prefix}` };
}

step("two servers, one client each");
const [a, b] = [await start(port), await start(port2)];
const clients = [connect(a.url, { auth: { room: "red" } }), connect(b.url, { auth: { room: "blue" } })];
await Promise.all(clients.map((client) => once(client, "connect")));
const received = clients.map((client) => {
  const messages = [];
  client.on("news", (text) => messages.push(text));
  return messages;
});

step("broadcast and rooms");
// The adapter does not report when it has started to read the stream.
let reading = false;
clients[1].on("probe", () => (reading = true));
await until("a broadcast to reach the other server", () => (a.io.emit("probe"), reading));
a.io.to("blue").emit("news", "for blue");
a.io.emit("news", "for all");
await until("the messages", () => received[0].length === 1 && received[1].length === 2);
assert.deepEqual(received, [["for all"], ["for blue", "for all"]]);

step("fetchSockets");
assert.deepEqual(
  (await a.io.fetchSockets()).map((socket) => socket.id).sort(),
  clients.map((client) => client.id).sort(),
);

step("a client gets the messages that it missed while disconnected");
clients[1].io.reconnection(false);
clients[1].io.engine.close();
await until("the disconnection", () => b.io.sockets.size === 0);
a.io.emit("news", "missed");
await until("the broadcast", () => received[0].includes("missed"));
await b.io.fetchSockets(); // one round trip, so the session has been saved
await once(clients[1].connect(), "connect");
assert.equal(clients[1].recovered, true);
await until("the missed message", () => received[1].includes("missed"));
done();
