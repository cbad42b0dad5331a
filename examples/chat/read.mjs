// `node read.mjs [COUNT]`: prints the newest messages, and how many each member has not read.
import { MEMBERS, newest, open, unread } from "./chat.mjs";

await using db = await open();
for (const { number, from, text } of await newest(db, Number(process.argv[2] ?? 20)))
  console.log(`${number} ${from}: ${text}`);
for (const member of MEMBERS) console.log(`${member} has ${await unread(db, member)} unread`);
