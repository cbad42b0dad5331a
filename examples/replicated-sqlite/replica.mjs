// One process: a node of plogdb, a SQLite file, and the state machine between them. demo.mjs starts it and sends requests.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { openNode } from "plogdb";
import { openLedger } from "./ledger.mjs";

process.on("disconnect", () => process.exit());

const { name, nodes, directory } = JSON.parse(process.argv[2]);
mkdirSync(directory, { recursive: true });
const ledger = openLedger(join(directory, "ledger.db"));
const node = await openNode({
  cluster: "ledger",
  node: name,
  nodes,
  data: join(directory, "plogdb"),
  storage: { size: "64MiB" },
});
const machine = node.logs.stateMachine({ prefix: "account:", ...ledger, checkpointEvery: 20 });

const requests = {
  book: (account, amount, requestId) => node.logs.append(account, String(amount), { requestId }),
  async statement(account) {
    await machine.sync(account);
    return JSON.parse(ledger.snapshot(account));
  },
  info: (account) => node.logs.info(account),
};

process.on("message", ({ id, request, args }) => {
  requests[request](...args).then(
    (result) => process.send({ id, result }),
    (error) => process.send({ id, error: error.message }),
  );
});
process.send({ id: "open" });
