// Goal: connections that wait together are accepted in few turns, but not all in one. Method: real sockets, whose clients
// connect before the event loop looks at the port.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, it, onTestFinished, vi } from "vitest";
import { acceptInBursts } from "../../../src/server/connection/accepting.ts";
import { SOCKET_OPTIONS } from "../../../src/server/connection/listener.ts";

it("accepts a hundred connections in a few turns, and loses none of their bytes", async () => {
  const clock = vi.spyOn(performance, "now").mockReturnValue(0); // the bound of time would depend on the machine
  const echo = (socket: Socket): void => void socket.pipe(socket);
  let turns = 0;
  const server = createServer({ pauseOnConnect: true }, echo).on("connection", () => turns++);
  acceptInBursts(server, SOCKET_OPTIONS, echo);
  onTestFinished(() => {
    clock.mockRestore();
    server.close();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const texts = Array.from({ length: 100 }, (_, at) => `client ${at}`);
  const ask = async (text: string): Promise<string> =>
    String(await once(connect((server.address() as AddressInfo).port, "127.0.0.1").end(text), "data"));
  expect(await Promise.all(texts.map(ask))).toEqual(texts);
  expect(turns).toBeGreaterThan(2);
  expect(turns).toBeLessThan(20);
});
