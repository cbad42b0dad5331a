// Goal: each message of the chat has one number, and counts once. Method: runs its programs, and kills nodes and senders with kill -9.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, it, onTestFinished } from "vitest";
import { root } from "../../scripts/steps.mjs";
import "../support/built.mjs";
import { freePorts } from "../support/processes.mjs";
import { endWithUs } from "../support/reaper.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const SENDERS = ["ann", "bob", "cleo"];
const EACH = 60;

interface Program {
  readonly child: ChildProcess;
  readonly lines: AsyncIterable<string>;
  readonly ended: Promise<unknown[]>;
}

it("numbers and counts each message once, while nodes and senders are killed", { tags: "slow" }, async () => {
  const cwd = temporaryDirectory();
  const env = { ...process.env, CHAT_NODES: (await freePorts(3)).map((port) => `127.0.0.1:${port}`).join() };
  const start = (file: string, ...words: string[]): Program => {
    const child = spawn(process.execPath, [join(root, "examples/chat", file), ...words], {
      cwd,
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    const ended = once(child, "close");
    endWithUs(child);
    onTestFinished(async () => {
      await kill({ child, ended });
    });
    return { child, ended, lines: createInterface(child.stdout) };
  };
  const kill = ({ child, ended }: Omit<Program, "lines">): Promise<unknown> => (child.kill("SIGKILL"), ended);
  const nodes = [1, 2, 3].map((number) => start("node.mjs", `n${number}`));
  const restart = async (...indexes: number[]): Promise<void> => {
    await Promise.all(indexes.map((at) => kill(nodes[at] as Program)));
    for (const at of indexes) nodes[at] = start("node.mjs", `n${at + 1}`);
  };

  const acknowledged = new Set<string>();
  // By the number of acknowledged messages. The first start needs all nodes, and has ended by then.
  const faults = new Map([
    [20, [0]],
    [90, [1, 2]],
  ]);
  let restarts = Promise.resolve();
  const talk = async (from: string): Promise<void> => {
    const texts = Array.from({ length: EACH }, (_, at) => `${from}-${at}`);
    for (const life of [1, 2]) {
      const sender = start("send.mjs", from, ...(life === 1 ? texts : []));
      let count = 0;
      for await (const line of sender.lines) {
        const victims = acknowledged.has(line) ? undefined : faults.get(acknowledged.add(line).size);
        if (victims !== undefined) restarts = restarts.then(() => restart(...victims));
        if (life === 1 && ++count === EACH / 3) sender.child.kill("SIGKILL");
      }
      const [code] = await sender.ended;
      if (life === 2) expect(code).toBe(0);
    }
  };
  await Promise.all(SENDERS.map(talk));
  await restarts;

  const total = SENDERS.length * EACH;
  const printed = await Array.fromAsync(start("read.mjs", "1000").lines);
  const messages = printed.slice(0, -4).map((line) => line.replace(/ \w+:/, ""));
  expect(messages.map((line) => Number.parseInt(line))).toEqual(Array.from({ length: total }, (_, at) => total - at));
  expect(new Set(messages)).toEqual(acknowledged);
  for (const from of SENDERS) {
    const own = messages.filter((line) => line.includes(from)).map((line) => Number(line.split("-")[1]));
    expect(own.toReversed()).toEqual(Array.from({ length: EACH }, (_, at) => at));
  }
  const counts = [...SENDERS.map((from) => `${from} has ${total - EACH} unread`), `dan has ${total} unread`];
  expect(printed.slice(-4)).toEqual(counts);
});
