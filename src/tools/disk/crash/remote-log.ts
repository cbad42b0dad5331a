/**
 * The log of the crash test on a second machine: `plogdb bench disk listen` and its clients.
 *
 * The protocol has lines of text. The listener greets, and the client asks to append or to read. The listener confirms
 * each appended line, and the writer waits for that. So a power cut cannot take lines of the log with it. A log that is
 * read ends with a line of its own, so that a broken connection does not look like a shorter log.
 */
import { once } from "node:events";
import { createReadStream } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { type Address, formatAddress } from "../../../config/index.ts";
import { parseAddress } from "../../../config/units.ts";
import { CommandError, EXIT, type ExitCode } from "../../common/exit.ts";
import type { Output } from "../../common/output.ts";
import { exitNow, watchStopSignals } from "../../common/stop-signal.ts";
import { usage } from "../target.ts";
import { openFileLog, type ProgressLog } from "./progress-log.ts";
import { addLine, parseLine, type Round } from "./rounds.ts";

const GREETING = "plogdb disk log 1";
const ANSWER_MS = 15_000;
/** A longer line, or one connection more, is dropped. */
const MAX_LINE_BYTES = 4 << 20;
const MAX_CONNECTIONS = 32;

function addressOf(text: string): Address {
  const parsed = parseAddress(text.replace(/^tcp:\/\/(.*?)\/?$/, "$1"));
  return parsed.ok ? parsed.value : usage(parsed.problem);
}

async function* linesOf(socket: Socket): AsyncGenerator<string, undefined> {
  let rest = "";
  for await (const chunk of socket.setEncoding("utf8")) {
    const lines = (rest + String(chunk)).split("\n");
    rest = lines.pop() ?? "";
    if (rest.length > MAX_LINE_BYTES) throw new Error(`a line is longer than ${MAX_LINE_BYTES} bytes`);
    yield* lines;
  }
}

interface Conversation {
  readonly socket: Socket;
  readonly answer: (expected?: string) => Promise<string>;
}

async function ask(state: string, request: "append" | "read"): Promise<Conversation> {
  const socket = connect({ ...addressOf(state), noDelay: true });
  const lines = linesOf(socket);
  const answer = async (expected?: string): Promise<string> => {
    const timer = setTimeout(() => socket.destroy(new Error(`no answer in ${ANSWER_MS / 1000} s`)), ANSWER_MS);
    try {
      const { value } = await lines.next();
      if (value === undefined) throw new Error("the connection has ended");
      if (expected !== undefined && value !== expected) throw new Error("another program answers");
      return value;
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      throw new CommandError(
        EXIT.failed,
        `the log at ${state} failed (${why}); "plogdb bench disk listen" must run there`,
      );
    } finally {
      clearTimeout(timer);
    }
  };
  await answer(GREETING);
  socket.write(`${request}\n`);
  return { socket, answer };
}

export async function openRemoteLog(state: string): Promise<ProgressLog> {
  const { socket, answer } = await ask(state, "append");
  return {
    async append(line) {
      socket.write(`${JSON.stringify(line)}\n`);
      await answer("ok");
    },
    close: () => void socket.end(),
  };
}

export async function readRemoteLog(state: string): Promise<Round[]> {
  const { socket, answer } = await ask(state, "read");
  const rounds: Round[] = [];
  for (let line = await answer(); line !== "end"; line = await answer()) addLine(rounds, line);
  socket.destroy();
  return rounds;
}

/** Keeps the log of one disk in the file `state`, until it is stopped. */
export async function listen(where: string, state: string, output: Output): Promise<ExitCode> {
  const address = addressOf(where);
  const stop = watchStopSignals(exitNow);
  const log = openFileLog(state);
  let writer: Socket | undefined;
  const serve = async (socket: Socket, from: string): Promise<void> => {
    const lines = linesOf(socket);
    socket.write(`${GREETING}\n`);
    const { value: request } = await lines.next();
    if (request === "read") {
      await pipeline(createReadStream(state), socket, { end: false });
      socket.end("\nend\n");
      return;
    }
    if (request !== "append") throw new Error("it is no crash test");
    for await (const text of lines) {
      const line = parseLine(text);
      if (line?.event === "plan") {
        // A machine without power does not close its connection.
        writer?.destroy();
        writer = socket;
        output.event("round", { from, first: line.first });
        output.line(`${from} is writing; cut its power at any time`);
      }
      if (line === null || writer !== socket) throw new Error("its line does not belong to the present round");
      await log.append(line);
      socket.write("ok\n");
    }
  };
  const server = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: ANSWER_MS }, (socket) => {
    const from = socket.remoteAddress ?? "a client";
    serve(socket, from).catch((error: unknown) => {
      socket.destroy();
      const why = error instanceof Error ? error.message : String(error);
      output.event("disconnected", { from, why });
      output.line(`${from} is disconnected: ${why}`);
    });
  });
  server.maxConnections = MAX_CONNECTIONS;
  await once(server.listen(address), "listening");
  const bound = server.address();
  const url = `tcp://${formatAddress({ ...address, port: typeof bound === "object" && bound !== null ? bound.port : address.port })}`;
  output.event("listening", { url, state });
  output.line(`keeping the log in ${state}; on the tested machine, use --state ${url}`);
  await stop.wanted;
  server.close();
  writer?.destroy();
  log.close();
  return EXIT.ok;
}
