// Goal: three SQLite files stay equal through kill -9 and a lost disk. Method: runs the demo, then opens its files.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { DatabaseSync } from "node:sqlite";
import { expect, it } from "vitest";
import "../support/built.mjs";
import { freePorts } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const DEMO = fileURLToPath(new URL("../../examples/replicated-sqlite/demo.mjs", import.meta.url));

it("the SQLite example ends with three equal databases, and has trimmed its logs", { tags: "slow" }, async ({
  signal,
}) => {
  const [port] = await freePorts(3);
  const env = { ...process.env, TMPDIR: temporaryDirectory() };
  const { stdout } = await promisify(execFile)(process.execPath, [DEMO, "--port", String(port), "--keep"], {
    env,
    signal,
  });
  const home = /The files are in (.*)/.exec(stdout)?.[1] ?? "";
  const [first, ...others] = ["n1", "n2", "n3"].map((node) => {
    const db = new DatabaseSync(join(home, node, "ledger.db"));
    const rows = db.prepare("SELECT * FROM bookings JOIN accounts ON name = account ORDER BY account, number").all();
    db.close();
    return rows;
  });
  expect(first).toHaveLength(450);
  expect(others).toEqual([first, first]);
  expect(stdout).toMatch(/150 bookings .* the log begins at (?!1\n)/);
});
