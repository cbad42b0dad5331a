// Starts three replicas, books through all of them, kills one, destroys the disk of another, and compares the three
// SQLite databases after each step. See README.md.
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { randomInt, randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";

const ACCOUNTS = ["account:rent", "account:food", "account:travel"];
const PATIENCE_MS = 60_000;

const { values } = parseArgs({ options: { port: { type: "string", default: "8201" }, keep: { type: "boolean" } } });
const nodes = Object.fromEntries([0, 1, 2].map((at) => [`n${at + 1}`, `127.0.0.1:${Number(values.port) + at}`]));
const home = mkdtempSync(join(tmpdir(), "replicated-sqlite-"));

class Replica {
  #child;
  #ended;
  #waiting = new Map();

  constructor(name) {
    this.name = name;
    this.directory = join(home, name);
  }

  start() {
    const { name, directory } = this;
    this.#child = fork(new URL("replica.mjs", import.meta.url), [JSON.stringify({ name, nodes, directory })]);
    this.#child.on("message", (answer) => this.#waiting.get(answer.id)?.(answer));
    this.#ended = once(this.#child, "exit").then(() => {
      for (const answer of this.#waiting.values()) answer({ error: `${name} has ended` });
    });
    return this.#answerTo("open");
  }

  kill() {
    this.#child.kill("SIGKILL");
    return this.#ended;
  }

  ask(request, ...args) {
    const id = randomUUID();
    this.#child.send({ id, request, args }, (error) => error && this.#waiting.get(id)?.({ error: error.message }));
    return this.#answerTo(id);
  }

  async #answerTo(id) {
    const { result, error } = await new Promise((resolve) => this.#waiting.set(id, resolve));
    this.#waiting.delete(id);
    if (error !== undefined) throw new Error(error);
    return result;
  }
}

const replicas = Object.keys(nodes).map((name) => new Replica(name));
/** For each account, the acknowledged amounts in the order of their indexes. */
const booked = new Map(ACCOUNTS.map((account) => [account, []]));

async function retry(attempt) {
  for (const untilMs = Date.now() + PATIENCE_MS; ; await sleep(10)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > untilMs) throw error;
    }
  }
}

/** Two clients for each account. After any failure they repeat the request at any replica: its id makes that safe. */
async function book(halfway = () => undefined) {
  const clients = [...ACCOUNTS, ...ACCOUNTS].map(async (account, client) => {
    for (let count = 0; count < 25; count++) {
      const [amount, requestId] = [randomInt(-100, 100), randomUUID()];
      const index = await retry(() => replicas[randomInt(3)].ask("book", account, amount, requestId));
      booked.get(account)[index - 1] = amount;
      if (client === 0 && count === 10) await halfway();
    }
  });
  await Promise.all(clients);
}

async function compare() {
  for (const [account, amounts] of booked) {
    const [first, ...others] = await Promise.all(replicas.map((one) => retry(() => one.ask("statement", account))));
    assert.deepEqual(others, [first, first]);
    assert.deepEqual(
      first.bookings.map(({ amount }) => amount),
      amounts,
    );
    const log = await retry(() => replicas[0].ask("info", account));
    console.log(
      `  ${account}: ${amounts.length} bookings and balance ${first.balance} in all three; the log begins at ${log.first}`,
    );
  }
}

async function end() {
  await Promise.all(replicas.map((replica) => replica.kill()));
  if (values.keep) console.log(`The files are in ${home}`);
  else rmSync(home, { recursive: true, force: true });
}

process.once("SIGINT", () => end().then(() => process.exit(130)));
try {
  const [, second, third] = replicas;
  console.log("Three processes take bookings.");
  await Promise.all(replicas.map((replica) => replica.start()));
  await book();
  await compare();

  console.log("n2 gets kill -9 amid the bookings, and starts again later.");
  await book(() => second.kill());
  await second.start();
  await compare();

  console.log("n3 loses its disk, with the database and its copy of the logs.");
  await book(() => third.kill());
  rmSync(third.directory, { recursive: true });
  await third.start();
  await compare();
  console.log("The databases are equal, and contain each booking once.");
} finally {
  await end();
}
