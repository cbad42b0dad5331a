// A load that moves money between accounts, by MULTI, by WATCH and by a script. Each transfer also writes a receipt. So the
// receipts that exist determine every balance, whatever the clients were told.
import { expect } from "vitest";
import { Random } from "../../../src/base/random.ts";
import { type Cluster, type ClusterNode, LONG, SEED } from "../../support/cluster.mjs";
import { until } from "../../support/processes.mjs";
import type { Answer } from "../../support/reply.ts";
import type { RespClient } from "../../support/resp-client.mjs";
import { type Fate, fateOf, Load, listOf, REPLY_MS, type Sent } from "./load.ts";

const ACCOUNTS = Array.from({ length: 100 }, (_, i) => `account:${i}`);
const OPENING_BALANCE = 1000;
const AUDIT_SHARE = 0.05;
const RECEIPTS_PER_READ = 100;
const SCRIPT = `
  redis.call("SET", KEYS[1], redis.call("GET", KEYS[1]) - ARGV[1])
  redis.call("SET", KEYS[2], redis.call("GET", KEYS[2]) + ARGV[1])
  return redis.call("INCR", KEYS[3])`;

interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  readonly receipt: string;
  fate: Fate;
  endedMs: number;
}

/** Sends the commands in one pipeline, as client libraries do. */
function transact(client: RespClient, ...commands: string[][]): Promise<Answer> {
  for (const words of [["MULTI"], ...commands]) void client.call(words, REPLY_MS);
  return client.call(["EXEC"], REPLY_MS);
}

async function byMulti(client: RespClient, { from, to, amount, receipt }: Transfer): Promise<Fate> {
  return fateOf(await transact(client, ["DECRBY", from, `${amount}`], ["INCRBY", to, `${amount}`], ["INCR", receipt]));
}

async function byScript(client: RespClient, { from, to, amount, receipt }: Transfer): Promise<Fate> {
  return fateOf(await client.call(["EVAL", SCRIPT, "3", from, to, receipt, `${amount}`], REPLY_MS));
}

async function byWatch(client: RespClient, { from, to, amount, receipt }: Transfer): Promise<Fate> {
  const watched = fateOf(await client.call(["WATCH", from, to], REPLY_MS));
  const balances = listOf(await client.call(["MGET", from, to], REPLY_MS));
  if (watched !== "replied" || balances === null) {
    client.close(); // ends the watch
    return "not-applied";
  }
  const write = ["MSET", from, `${Number(balances[0]) - amount}`, to, `${Number(balances[1]) + amount}`];
  const answer = await transact(client, write, ["INCR", receipt]);
  return answer.status === "reply" && answer.value === null ? "not-applied" : fateOf(answer);
}

const WAYS = [byMulti, byScript, byWatch];

async function numbersAt(node: ClusterNode, keys: readonly string[]): Promise<number[]> {
  return ((await node.insist(["MGET", ...keys])) as unknown[]).map(Number);
}

export class Bank extends Load {
  /** Reads of all accounts that were answered. Each had the right sum. */
  audits = 0;
  protected override backgroundRate = 4;
  #failedAudits = 0;
  readonly #transfers: Transfer[] = [];
  readonly #waysUsed = new Set<unknown>();
  readonly #random = new Random(SEED);

  static async open(cluster: Cluster): Promise<Bank> {
    await cluster.node(0).insist(["MSETNX", ...ACCOUNTS.flatMap((account) => [account, `${OPENING_BALANCE}`])]);
    return new Bank(cluster, (LONG ? 2 : 1) * cluster.nodes.length).start();
  }

  protected async send(id: number): Promise<Sent> {
    const node = id % this.cluster.nodes.length;
    const client = await this.connection(id, node);
    if (client === null) return null;
    if (this.#random.chance(AUDIT_SHARE)) return (await this.#audit(client)) ? { node, isWrite: false } : null;
    const way = WAYS[this.#transfers.length % WAYS.length] ?? byMulti;
    const transfer = this.#newTransfer();
    transfer.fate = await way(client, transfer);
    transfer.endedMs = performance.now();
    if (transfer.fate !== "replied") return null;
    this.#waysUsed.add(way);
    return { node, isWrite: true };
  }

  /** Waits for further transfers and a further audit. Each way to transfer has then succeeded at some time. */
  async works(transfers: number, nodes?: readonly number[]): Promise<void> {
    const { audits } = this;
    await this.further(transfers, nodes);
    await this.until(
      "an audit, and transfers in all ways",
      () => this.audits > audits && this.#waysUsed.size === WAYS.length,
    );
  }

  /** The node has every transfer that was acknowledged before `beforeMs`, none that was refused, and none in part or twice. */
  async expectBooks(node: ClusterNode, beforeMs = Infinity): Promise<void> {
    let [balances, receipts]: [number[], number[]] = [[], []];
    // A transfer whose outcome is unknown can still take effect.
    await until("the balances stay the same", async () => {
      [balances, receipts] = [await numbersAt(node, ACCOUNTS), []];
      for (let at = 0; at < this.#transfers.length; at += RECEIPTS_PER_READ) {
        const names = this.#transfers.slice(at, at + RECEIPTS_PER_READ).map(({ receipt }) => receipt);
        receipts.push(...(await numbersAt(node, names)));
      }
      return balances.join() === (await numbersAt(node, ACCOUNTS)).join();
    });
    const expected = new Map(ACCOUNTS.map((account) => [account, OPENING_BALANCE]));
    for (const [at, { from, to, amount, receipt, fate, endedMs }] of this.#transfers.entries()) {
      const allowed = fate === "not-applied" ? [0] : fate === "replied" && endedMs < beforeMs ? [1] : [0, 1];
      expect(allowed, `${receipt}, ${fate}`).toContain(receipts[at]);
      if (receipts[at] === 0) continue;
      expected.set(from, (expected.get(from) ?? 0) - amount).set(to, (expected.get(to) ?? 0) + amount);
    }
    expect(balances).toEqual([...expected.values()]);
  }

  summary(): string {
    const count = (wanted: Fate): number => this.#transfers.filter(({ fate }) => fate === wanted).length;
    return `seed ${SEED}: ${count("replied")} transfers, ${count("unknown")} unknown, ${count("not-applied")} not applied, ${this.audits} audits, ${this.#failedAudits} failed`;
  }

  #newTransfer(): Transfer {
    const from = this.#random.below(ACCOUNTS.length);
    const to = (from + 1 + this.#random.below(ACCOUNTS.length - 1)) % ACCOUNTS.length;
    const transfer: Transfer = {
      from: `account:${from}`,
      to: `account:${to}`,
      amount: 1 + this.#random.below(100),
      receipt: `receipt:${this.#transfers.length}`,
      fate: "unknown",
      endedMs: Infinity,
    };
    this.#transfers.push(transfer);
    return transfer;
  }

  async #audit(client: RespClient): Promise<boolean> {
    const balances = listOf(await client.call(["MGET", ...ACCOUNTS], REPLY_MS));
    if (balances === null) {
      this.#failedAudits++;
      return false;
    }
    const sum = balances.reduce<number>((all, balance) => all + Number(balance), 0);
    expect(sum, "the sum of all accounts").toBe(ACCOUNTS.length * OPENING_BALANCE);
    this.audits++;
    return true;
  }
}
