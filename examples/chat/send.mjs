// `node send.mjs MEMBER [TEXT...]`: puts each text into the member's outbox, and then sends all that the outbox has.
// A file stays until its message is acknowledged. Its name is the request id, so a crash at any moment duplicates nothing.
import { randomUUID } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { MEMBERS, open, send } from "./chat.mjs";

const [from, ...texts] = process.argv.slice(2);
if (!MEMBERS.includes(from)) throw new Error(`the first argument is one of ${MEMBERS.join(", ")}`);
const outbox = `data/outbox/${from}`;
mkdirSync(outbox, { recursive: true });

for (const [at, text] of texts.entries()) {
  const id = `${Date.now()}-${String(at).padStart(6, "0")}-${randomUUID()}`; // it sorts in the order of writing
  const draft = `data/outbox/${id}`;
  writeFileSync(draft, text, { flush: true });
  renameSync(draft, `${outbox}/${id}`);
}

await using db = await open();
for (const id of readdirSync(outbox).sort()) {
  const text = readFileSync(`${outbox}/${id}`, "utf8");
  console.log(await send(db, { id, from, text }), text);
  rmSync(`${outbox}/${id}`);
}
