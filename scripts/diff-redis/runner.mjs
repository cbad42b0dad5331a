// Runs an episode on both servers at once, compares the replies, and shortens episodes with a difference. Each run adds
// its own prefix to the keys, so that it does not see those of other runs.
import { elementsOf, explain, valueOf } from "./rules.mjs";
import { PATIENT_MS } from "../../test/support/patience.mjs";
import { RespClient } from "../../test/support/resp-client.mjs";
import { encodeCommand } from "../../test/support/resp.mjs";

const REPLY_MS = 2 * PATIENT_MS;
/** Time limit for a reply to an incomplete request. If the servers differ then, both get REPLY_MS. */
const RAW_MS = 300;
/** First byte of a missing reply: "(". */
const NO_MORE = 0x28;
const BATCH = 32;
/** Replies of an overloaded node. The episode is then repeated. */
const UNDECIDED = /^-(UNKNOWN|NOQUORUM|BUSY|LOADING) /;
/** Redis can give this reply to a valid SORT after another client has sent a number that is out of range. */
const DISTURBED = "scores can't be converted into double";
const TRIES = 4;
const FAR_MS = 2n ** 53n - 1n - 10n ** 13n;
let runs = 0;

const CONTAINERS = new Set(["CLIENT", "COMMAND", "CONFIG", "SLOWLOG", "LATENCY", "SCRIPT"]);

function nameOf(args) {
  const first = args[0].toString("latin1").toUpperCase();
  return CONTAINERS.has(first) && args.length > 1 ? `${first} ${args[1].toString("latin1").toUpperCase()}` : first;
}

function isFar(args) {
  return args.some((arg) => /^\d{16,19}$/.test(arg.toString("latin1")) && BigInt(arg.toString("latin1")) > FAR_MS);
}

/** The bytes of the next reply, or the reason for a missing one, in brackets. */
async function receive(client, timeoutMs) {
  const reply = await client.receiveBytes(timeoutMs);
  return typeof reply === "string" ? Buffer.from(`(${reply})`) : reply;
}

/** One server and its connections during an episode. */
class Side {
  constructor(port, prefix) {
    this.port = port;
    this.prefix = prefix;
    this.main = new RespClient(port);
    this.other = null;
  }

  args(args) {
    return args.map((arg) =>
      Buffer.isBuffer(arg) ? arg : Buffer.concat([this.prefix, Buffer.from(arg.key, "latin1")]),
    );
  }

  send(items) {
    this.main.send(...items.map((item) => this.args(item.args)));
  }

  async ask(client, ...args) {
    client.send(args);
    return receive(client, REPLY_MS);
  }

  async askOther(args) {
    this.other ??= new RespClient(this.port);
    return this.ask(this.other, ...this.args(args));
  }

  /** All matching keys of this run, sorted. */
  async scan(words, pattern) {
    const match = Buffer.concat([this.prefix, Buffer.from(pattern ?? "*", "latin1")]);
    let cursor = "0";
    const found = [];
    for (let step = 0; step < 100_000; step++) {
      const reply = await this.ask(
        this.main,
        Buffer.from("SCAN"),
        Buffer.from(cursor),
        Buffer.from("MATCH"),
        match,
        ...words,
      );
      const value = valueOf(reply);
      if (!Array.isArray(value)) return reply;
      cursor = value[0];
      found.push(...value[1]);
      if (cursor === "0") return Buffer.from(JSON.stringify([...new Set(found)].sort()));
    }
    return Buffer.from("(endless)");
  }

  async keys(pattern) {
    const reply = await this.ask(
      this.main,
      Buffer.from("KEYS"),
      Buffer.concat([this.prefix, Buffer.from(pattern, "latin1")]),
    );
    const value = valueOf(reply);
    return Array.isArray(value) ? Buffer.from(JSON.stringify(value.toSorted())) : reply;
  }

  close() {
    this.main.close();
    this.other?.close();
  }
}

/** Compares pairs of replies. Replies to EXEC are compared by element. */
class Judge {
  constructor(intended) {
    this.intended = intended;
    this.queue = [];
    this.difference = null;
    /** True if plogdb could not decide in time. Its reply then says nothing about the command. */
    this.undecided = false;
  }

  judge(item, args, mine, other) {
    const name = nameOf(args);
    const queued = mine.equals(other) && mine.toString("latin1") === "+QUEUED\r\n";
    if (queued) this.queue.push(args);
    const waiting = this.queue;
    if (["EXEC", "DISCARD", "RESET"].includes(name) && !queued) this.queue = [];
    if (mine.equals(other) || this.difference !== null || item.isCleanup === true) return;
    const [a, b] = name === "EXEC" ? [elementsOf(mine), elementsOf(other)] : [null, null];
    if (a !== null && b !== null && a.length === b.length && a.length === waiting.length) {
      a.forEach((element, index) => this.#compare(item, waiting[index], element, b[index]));
    } else this.#compare(item, args, mine, other);
  }

  count(name) {
    this.intended.set(name, (this.intended.get(name) ?? 0) + 1);
  }

  #compare(item, args, mine, other) {
    if (mine.equals(other) || this.difference !== null) return;
    if (UNDECIDED.test(mine.toString("latin1")) || other.includes(DISTURBED)) this.undecided = true;
    const rule = explain({ name: nameOf(args), argc: args.length, ours: mine, theirs: other, farTime: isFar(args) });
    if (rule !== null) this.count(rule.name);
    else this.difference = { item, args, ours: mine, theirs: other };
  }
}

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

const LAST = Buffer.from("the last one");

/** Sends raw bytes on a new connection, then a plain command, and returns all replies. */
async function askRaw(port, bytes, timeoutMs = RAW_MS) {
  const client = new RespClient(port);
  client.raw(bytes);
  client.raw(encodeCommand(["ECHO", LAST]));
  const replies = [];
  for (;;) {
    const reply = await receive(client, timeoutMs);
    replies.push(reply);
    if (reply.includes(LAST) || reply[0] === NO_MORE) break;
  }
  client.close();
  return Buffer.concat(replies);
}

/** Runs an item that needs several requests or the other connection: SCAN, KEYS, raw bytes. */
function askWhole(side, item) {
  if (item.raw !== undefined) return askRaw(side.port, item.raw);
  if (item.scan !== undefined) return side.scan(item.scan, item.pattern);
  return item.keys === undefined ? side.askOther(item.args) : side.keys(item.keys);
}

/** The end of the latest episode that runs alone. */
let alone = Promise.resolve();

/** Returns the first difference that no rule explains, or null. Counts the explained ones in `intended`. */
export async function runEpisode(episode, ports, intended = new Map()) {
  if (episode.isAlone !== true) return runUntilDecided(episode, ports, intended);
  const run = alone.then(() => runUntilDecided(episode, ports, intended));
  alone = run.then(
    () => undefined,
    () => undefined,
  );
  return run;
}

async function runUntilDecided(episode, ports, intended) {
  for (let attempt = 1; ; attempt++) {
    const counts = new Map();
    const judge = await runOnce(episode, ports, counts);
    if (judge.undecided && attempt < TRIES) {
      intended.set("undecided", (intended.get("undecided") ?? 0) + 1);
      continue;
    }
    for (const [name, count] of counts) intended.set(name, (intended.get(name) ?? 0) + count);
    return judge.difference;
  }
}

/** Redis 7.2 omits the reply to a wrong password while earlier replies are not yet sent. */
const joinsBatch = ({ args, other }) =>
  args !== undefined && other !== true && !["AUTH", "HELLO"].includes(nameOf(args));

async function runOnce({ items, resp }, ports, intended) {
  const prefix = Buffer.from(`e${runs++}:`);
  const sides = [new Side(ports.ours, prefix), new Side(ports.redis, prefix)];
  const judge = new Judge(intended);
  const both = async (ask) => Promise.all(sides.map(ask));
  try {
    if (resp === 3) await both((side) => side.ask(side.main, Buffer.from("HELLO"), Buffer.from("3")));
    let at = 0;
    while (at < items.length && judge.difference === null) {
      const item = items[at];
      if (item.waitMs !== undefined) {
        await pause(item.waitMs);
        at++;
      } else if (item.args === undefined || item.other === true) {
        const ask = (side) => askWhole(side, item);
        let answers = await both(ask);
        if (item.raw !== undefined && !answers[0].equals(answers[1])) {
          answers = await both((side) => askRaw(side.port, item.raw, REPLY_MS));
        }
        const [mine, theirs] = answers;
        const sent = item.args === undefined ? [item.raw ?? Buffer.from("SCAN")] : sides[0].args(item.args);
        judge.judge(item, sent, mine, theirs);
        at++;
      } else {
        const batch = [items[at++]];
        while (at < items.length && batch.length < BATCH && joinsBatch(items[at])) batch.push(items[at++]);
        for (const side of sides) side.send(batch);
        for (const one of batch) {
          if (one.silent === true) continue;
          const [mine, theirs] = await both((side) => receive(side.main, REPLY_MS));
          judge.judge(one, sides[0].args(one.args), mine, theirs);
        }
      }
    }
  } finally {
    for (const side of sides) side.close();
  }
  return judge;
}

/**
 * Returns the shortest list of items that still shows a difference. Items of CLIENT REPLY stay, because they determine
 * which commands get a reply.
 */
export async function shrink(episode, ports, most = 300) {
  let { items } = episode;
  let difference = await runEpisode(episode, ports);
  let tries = 0;
  if (difference === null) return { items, difference };
  if (items.some((item) => item.silent)) return { items, difference };
  for (let size = Math.ceil(items.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let from = items.length - size; from > -size && tries < most; from -= size) {
      const fewer = [...items.slice(0, Math.max(0, from)), ...items.slice(Math.max(0, from) + size)];
      if (fewer.length === items.length) continue;
      tries++;
      const found = await runEpisode({ ...episode, items: fewer }, ports);
      if (found !== null) [items, difference] = [fewer, found];
    }
  }
  return { items, difference };
}
