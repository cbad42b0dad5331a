// Goal: a client that sends a whole pipeline before it reads never hangs. Method: pipelines that exceed the kernel's buffers.
import { connect } from "node:net";
import { expect, it, onTestFinished, vi } from "vitest";
import { OutputBudget } from "../../../src/server/state/output-budget.ts";
import { encodeCommand } from "../../support/resp.mjs";
import { silent, startTestServer } from "../harness.ts";

const MIB = 1 << 20;
const [COUNT, TEXT] = [1000, "x".repeat(50_000)];
const REPLY_BYTES = COUNT * `$${TEXT.length}\r\n${TEXT}\r\n`.length;

/** Resolves with the bytes that have arrived when the connection ends. */
function sendThenRead(port: number): Promise<number> {
  const socket = connect({ host: "127.0.0.1", port }).on("error", () => undefined);
  const command = encodeCommand(["ECHO", TEXT]);
  let received = 0;
  socket.end(Buffer.alloc(COUNT * command.length, command), () =>
    socket.on("data", ({ length }) => (received += length)),
  );
  return new Promise((resolve) => socket.on("close", () => resolve(received)));
}

it("all replies arrive, also if such clients need more than their shared memory", async () => {
  const { server } = await startTestServer({}, { sharedOutputBytes: 4 * MIB });
  const { port } = server.client;
  expect(await Promise.all([port, port, port].map(sendThenRead))).toEqual([REPLY_BYTES, REPLY_BYTES, REPLY_BYTES]);
});

it("past the limit, the connection ends with a reason in the log", async () => {
  const warn = vi.spyOn(silent, "warn");
  onTestFinished(() => warn.mockRestore());
  const { server } = await startTestServer({}, { maxOutputBytes: 2 * MIB, fullOutputMs: 0 });
  expect(await sendThenRead(server.client.port)).toBeLessThan(REPLY_BYTES);
  expect(warn).toHaveBeenCalledWith(expect.anything(), expect.stringContaining("limits.maxOutput"));
});

it("only the oldest borrower exceeds the shared memory", () => {
  const [budget, first, second] = [new OutputBudget(10), { wake: vi.fn() }, { wake: vi.fn() }];
  expect([first, second, second, first].map((one) => budget.lend(one, 4))).toEqual([true, true, false, true]);
  budget.takeBack(first);
  expect(second.wake).toHaveBeenCalledOnce();
  expect([budget.lend(second, 20), budget.lend(first, 1)]).toEqual([true, false]);
});
