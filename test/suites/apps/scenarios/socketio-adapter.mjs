// @socket.io/redis-adapter. Needs Pub/Sub; PUBSUB NUMSUB that counts the subscribers of all nodes.
import { createServer } from "node:http";
import { createAdapter } from "@socket.io/redis-adapter";
import { Server } from "socket.io";
import { io as connect } from "socket.io-client";
import { assert, done, listen, nodeRedis, once, port, port2, prefix, step, until } from "../helpers.mjs";

async function start(at) {
  const http = createServer();
  const io = new Server(http, { adapter: createAdapter(await nodeRedis(at), await nodeRedis(at)) }).of(`/${prefix}`);
  io.on("connection", (socket) => socket.join(socket.handshake.auth.room));
  return { io, url: `${await listen(http)}/${prefix}` };
}

step("two servers, one client each");
const [a, b] = [await start(port), await start(port2)];
const clients = [connect(a.url, { auth: { room: "red" } }), connect(b.url, { auth: { room: "blue" } })];
await Promise.all(clients.map((client) => once(client, "connect")));
const received = clients.map((client, index) => {
  const messages = [];
  client.on("news", (text) => messages.push(text)).on("question", (answer) => answer(index));
  return messages;
});

step("broadcast and rooms");
a.io.to("blue").emit("news", "for blue");
a.io.emit("news", "for all");
await until("the messages", () => received[0].length === 1 && received[1].length === 2);
assert.deepEqual(received, [["for all"], ["for blue", "for all"]]);

step("fetchSockets");
assert.deepEqual(
  (await a.io.fetchSockets()).map((socket) => socket.id).sort(),
  clients.map((client) => client.id).sort(),
);

step("broadcast with acknowledgements");
assert.deepEqual((await a.io.timeout(10_000).emitWithAck("question")).sort(), [0, 1]);

step("serverSideEmit");
b.io.on("hello", (answer) => answer("from b"));
assert.deepEqual(await a.io.serverSideEmitWithAck("hello"), ["from b"]);
done();
