// Goal: `cluster replace` takes a node for stopped only if nothing listens on its port. Method: the function, with servers
// on loopback, and with prepared answers for failures of the network.
import { once } from "node:events";
import { type AddressInfo, createServer, Socket } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { openStore } from "../../src/api/storage.ts";
import { type Ask, stopNode } from "../../src/tools/replace/stop-node.ts";
import { Connection } from "../../src/tools/common/connection.ts";
import { askNode } from "../../src/tools/common/node-client.ts";
import { startTestServer, userEntry } from "../server/harness.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const REPLY_MS = 60_000;
const REFUSED = "connect ECONNREFUSED 127.0.0.1:1";
const NO_NAME = "getaddrinfo ENOTFOUND n2";

const askWithin =
  (ms: number): Ask =>
  (address, command) =>
    askNode(address, [command], ms);

/** Each call fails with the next text. */
const failing =
  (...texts: string[]): Ask =>
  () =>
    Promise.resolve({ kind: "silent", text: texts.shift() ?? "unexpected call" });

function stop(
  port: number,
  ask: Ask,
  data: readonly string[] = [],
): { readonly lines: readonly string[]; readonly done: Promise<void> } {
  const lines: string[] = [];
  const line = (text: string): void => {
    lines.push(text);
  };
  const output = { json: false, event: () => undefined, line, bold: String, dim: String };
  const address = { host: "127.0.0.1", port };
  return { lines, done: stopNode({ id: "n2", client: address, listen: address, data }, ask, output) };
}

it("reports a running node as stopped only when its port is closed", async () => {
  const { server } = await startTestServer();
  const { lines, done } = stop(server.client.port, askWithin(REPLY_MS));
  await server.shutdownAsked;
  expect(lines).toEqual([]);
  await server.close();
  await done;
  expect(lines).toEqual(["n2 is stopped"]);
});

it("waits until the store is closed too, and fails if it is open behind a closed port", async () => {
  const dir = temporaryDirectory();
  const store = await openStore({ path: dir, size: "16MiB" });
  await expect(stop(1, failing(REFUSED), [dir]).done).rejects.toThrow("but its data are in use");
  let asked = 0;
  const closesLate: Ask = async () => {
    if (++asked === 3) await store.close();
    return { kind: "silent", text: asked === 1 ? "read ECONNRESET" : REFUSED };
  };
  await stop(1, closesLate, [dir]).done;
  expect(asked).toBe(3);
});

it("fails for a node that hangs", async () => {
  const hung = createServer((socket) => socket.on("error", () => undefined).resume()).listen(0, "127.0.0.1");
  onTestFinished(() => void hung.close());
  await once(hung, "listening");
  const { lines, done } = stop((hung.address() as AddressInfo).port, askWithin(10));
  await expect(done).rejects.toThrow("may still run (no reply within 10 ms). Its data are unchanged");
  expect(lines).toEqual([]);
});

it("fails with the node's error if the node refuses SHUTDOWN", async () => {
  const { server } = await startTestServer({ users: [await userEntry("root", "admin")] });
  const { lines, done } = stop(server.client.port, askWithin(REPLY_MS));
  await expect(done).rejects.toThrow(/NOAUTH.*--user/);
  expect(lines).toEqual([]);
});

it.each([
  [[REFUSED]],
  [[`connect EADDRNOTAVAIL ::1:1; ${REFUSED}`]],
  [[NO_NAME, REFUSED]],
  [["read ECONNRESET", REFUSED]],
])("takes the node for stopped after %j", async (texts) => {
  await expect(stop(1, failing(...texts)).done).resolves.toBeUndefined();
});

it.each([
  [["self-signed certificate"]],
  [[`connect ETIMEDOUT ::1:1; ${REFUSED}`]],
  [[NO_NAME, "no reply within 1 ms"]],
])("fails after %j", async (texts) => {
  await expect(stop(1, failing(...texts)).done).rejects.toThrow("may still run");
});

it("gets the failure of each address of a host name", async () => {
  const socket = new Socket();
  const reply = new Connection(socket, "n2").call("PING");
  socket.destroy(new AggregateError([new Error("connect ECONNREFUSED ::1:1"), new Error(REFUSED)]));
  await expect(reply).rejects.toMatchObject({ why: `connect ECONNREFUSED ::1:1; ${REFUSED}` });
});
