// Goal: a ByteStream delivers all bytes in order, also when the kernel takes only a part, and it pauses, ends and closes
// like a socket. Method: real connections on the loopback.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { ByteStream, sendWith } from "../../src/net/byte-stream.ts";
import { loadAddon } from "../../src/storage/native/addon.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const { send } = loadAddon();
sendWith(send);

it("the engine sends no bytes from outside their array, and none to a file", () => {
  const file = openSync(join(temporaryDirectory(), "file"), "w");
  onTestFinished(() => closeSync(file));
  const bytes = new Uint8Array(8);
  expect(() => send(file, bytes, 0, 9)).toThrow(TypeError);
  expect(() => send(file, bytes, 5, 4)).toThrow(TypeError);
  expect(() => send(file, bytes, -1, 4)).toThrow(TypeError);
  expect(send(file, bytes, 0, 8)).toBe(0);
});

async function connected(take = (socket: Socket) => ByteStream.accept(socket)) {
  const server = createServer({ pauseOnConnect: true, allowHalfOpen: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = ByteStream.dial("127.0.0.1", (server.address() as AddressInfo).port);
  const [[socket]] = await Promise.all([once(server, "connection"), once(client.socket, "connect")]);
  const accepted = take(socket as Socket);
  onTestFinished(() => {
    for (const stream of [client, accepted]) stream.socket.destroy();
    server.close();
  });
  return { server, client, accepted };
}

/** Resolves with all that arrives until the other side ends. */
async function received(stream: ByteStream): Promise<Buffer> {
  const pieces: Buffer[] = [];
  stream.onBytes = (bytes) => pieces.push(Buffer.from(bytes));
  await new Promise<void>((resolve) => (stream.onEnd = resolve));
  return Buffer.concat(pieces);
}

it("writes to the kernel directly in both directions, and reads into the shared buffer", async () => {
  const { client, accepted } = await connected();
  for (const [from, to] of [[client, accepted] as const, [accepted, client] as const]) {
    const throughStream = vi.spyOn(from.socket, "write");
    const arrived = new Promise(
      (resolve) => (to.onBytes = (bytes, isBorrowed) => resolve([String(bytes), isBorrowed])),
    );
    from.write(Buffer.from("hello"));
    expect(await arrived).toEqual(["hello", true]);
    expect(throughStream).not.toHaveBeenCalled();
  }
});

it.each([
  ["a socket that it has taken over", (socket: Socket) => ByteStream.accept(socket)],
  ["Node's streams", (socket: Socket) => ByteStream.over(socket.resume())],
])("keeps the order of bytes while the reader is paused and the kernel is full, with %s", async (_, take) => {
  const { client, accepted } = await connected(take);
  const all = received(accepted);
  accepted.pause();
  const sent: Buffer[] = [];
  const next = (length: number): Buffer => sent[sent.push(Buffer.alloc(length, sent.length)) - 1] ?? Buffer.alloc(0);
  while (client.waitingBytes === 0) client.write(next(100_003));
  client.write(next(5));
  client.writeAll([next(7), next(70_000)]);
  client.socket.end();
  accepted.resume();
  expect((await all).equals(Buffer.concat(sent))).toBe(true);
});

it.each([3, 3000])("continues within %i parts where the kernel has stopped to take them", async (count) => {
  const { client, accepted } = await connected();
  const all = received(accepted);
  const sent: Buffer[] = [];
  while (client.waitingBytes === 0) {
    const parts = Array.from({ length: count }, () => randomBytes(1 + 300_000 / count));
    sent.push(...parts);
    client.writeAll(parts);
  }
  await new Promise<void>((resolve) => (client.onSent = resolve));
  client.socket.end();
  expect((await all).equals(Buffer.concat(sent))).toBe(true);
});

it("delivers nothing more after its receiver has paused it", async () => {
  const { client, accepted } = await connected();
  let pieces = 0;
  accepted.onBytes = () => {
    pieces++;
    accepted.pause();
  };
  client.write(Buffer.alloc(1 << 20));
  await vi.waitUntil(() => pieces > 0, { timeout: 60_000 });
  // A round trip in the other direction gives the event loop time to read more.
  const answered = new Promise((resolve) => (client.onBytes = resolve));
  accepted.write(Buffer.from("x"));
  await answered;
  expect(pieces).toBe(1);
  expect(accepted.socket.bytesRead).toBeLessThan(200_000);
});

it("notices during a pause that the client has reset the connection", async () => {
  const { client, accepted } = await connected();
  accepted.pause();
  client.write(Buffer.from("unread"));
  await vi.waitUntil(() => accepted.socket.bytesRead > 0, { timeout: 60_000 });
  client.socket.resetAndDestroy();
  expect((await once(accepted.socket, "error"))[0]).toMatchObject({ code: "ECONNRESET" });
});

it("reports the end only after the bytes that arrived during a pause", async () => {
  const { client, accepted } = await connected();
  const all = received(accepted);
  accepted.pause();
  client.socket.end("last words");
  await once(accepted.socket, "end");
  accepted.resume();
  expect(String(await all)).toBe("last words");
});

it("reports that waiting bytes were sent, even a few", async () => {
  const { client, accepted } = await connected();
  client.pause();
  const piece = Buffer.alloc(1000);
  while (accepted.waitingBytes === 0) accepted.write(piece);
  expect(accepted.waitingBytes).toBeLessThanOrEqual(piece.length);
  const waitingAfterwards = new Promise((resolve) => (accepted.onSent = () => resolve(accepted.waitingBytes)));
  client.resume();
  expect(await waitingAfterwards).toBe(0);
});

it("can answer after the client has ended its side", async () => {
  const { client, accepted } = await connected();
  const answer = received(client);
  client.socket.end("question");
  expect(String(await received(accepted))).toBe("question");
  accepted.write(Buffer.from("answer"));
  accepted.socket.end();
  expect(String(await answer)).toBe("answer");
});

it("reports a broken connection as an error of its socket", async () => {
  const { client, accepted } = await connected();
  accepted.socket.pause();
  const failed = once(accepted.socket, "error");
  client.socket.resetAndDestroy();
  await vi.waitUntil(() => (accepted.write(Buffer.from("x")), accepted.socket.destroyed), { timeout: 60_000 });
  expect((await failed)[0]).toMatchObject({ code: expect.stringMatching(/^(EPIPE|ECONNRESET)$/) as string });
});

it("never writes to a file that got the descriptor of its destroyed socket", async () => {
  const { client, accepted } = await connected();
  const path = join(temporaryDirectory(), "other");
  for (const { socket } of [client, accepted]) socket.destroy();
  const files = Array.from({ length: 8 }, () => openSync(path, "a"));
  for (const stream of [client, accepted]) stream.write(Buffer.from("late"));
  for (const file of files) closeSync(file);
  expect(readFileSync(path, "utf8")).toBe("");
});

it("counts as a connection of its server until it is closed", async () => {
  const { server, accepted } = await connected();
  const count = (): Promise<number> => new Promise((resolve) => server.getConnections((_, open) => resolve(open)));
  expect(await count()).toBe(1);
  accepted.socket.destroy();
  await once(server.close(), "close");
  expect(await count()).toBe(0);
});

it("shows progress within one large write", async () => {
  const { client, accepted } = await connected();
  const seen = new Set<number>();
  client.onBytes = () => seen.add(accepted.progress);
  accepted.write(Buffer.alloc(64 << 20));
  await new Promise<void>((resolve) => (accepted.onSent = resolve));
  expect(seen.size).toBeGreaterThan(2);
});
