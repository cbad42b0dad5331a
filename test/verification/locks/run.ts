/**
 * Callers on all simulated nodes compete for two locks, while the nodes pause, lose links, die and get wrong clocks. Each
 * holder appends its token to a list, behind its fence. Holders ignore their signal, and write once more after their release.
 */
import {
  type NodeLock,
  PlogError,
  type PlogDatabase,
  type PlogNode,
  type Simulation,
  simulate,
  type WeatherKind,
} from "../../../src/api/simulation.ts";
import { connected, disturb } from "./clients.ts";

const LOCKS = ["a", "b"];
const TTL_MS = 200;
const FAULTY_MS = 4000;
/** An expiry time from a majority of wrong clocks passes later, by as much as they have jumped (P25). */
const MOST_JUMP_MS = 5000;
const MOST_WAIT_MS = 60_000;

export interface LockReport {
  readonly violations: readonly string[];
  readonly faults: Readonly<Partial<Record<WeatherKind, number>>>;
  readonly grants: number;
  /** Writes of former holders that their fence has stopped. */
  readonly fenced: number;
}

function orInDoubt<T>(call: Promise<T>): Promise<T | null> {
  return call.catch((error: unknown) => {
    if (error instanceof PlogError && (error.retryable || error.code === "UNKNOWN")) return null;
    throw error;
  });
}

class LockRun {
  readonly violations: string[] = [];
  fenced = 0;
  /** For how long the lock was still held, after all should have ended. */
  #overdueMs = 0;
  readonly #sim: Simulation;
  readonly #key: string;
  readonly #over: AbortSignal;
  /** In the order in which the calls have returned. */
  readonly tokens: number[] = [];
  /** Acknowledged writes, and refused ones. */
  readonly #outcomes = new Map<string, boolean>();
  readonly #released = new Set<number>();
  #writes = 0;

  constructor(sim: Simulation, key: string, over: AbortSignal) {
    this.#sim = sim;
    this.#key = key;
    this.#over = over;
  }

  async compete(node: PlogDatabase): Promise<void> {
    const sim = this.#sim;
    while (!this.#over.aborted) {
      const highest = Math.max(0, ...this.tokens);
      const lock = await orInDoubt(node.lock(this.#key, { ttlMs: TTL_MS, signal: this.#over })).catch(
        (error: unknown) => {
          if (error !== this.#over.reason) throw error;
          return null;
        },
      );
      if (lock === null) continue;
      if (lock.token <= highest || this.tokens.includes(lock.token))
        this.violations.push(`${this.#key}: the token ${lock.token} follows ${highest}, or was given twice`);
      this.tokens.push(lock.token);
      for (let left = 1 + sim.random(3); left > 0; left--, await sim.sleep(sim.random(80))) await this.#write(lock);
      await this.#release(lock);
      await sim.sleep(sim.random(40));
      await this.#write(lock);
      await this.#release(lock);
    }
  }

  async #release(lock: NodeLock): Promise<void> {
    if ((await orInDoubt(lock.release())) !== true) return;
    if (this.#released.has(lock.token)) this.violations.push(`${this.#key}: ${lock.token} has released twice`);
    this.#released.add(lock.token);
  }

  /** Through any node, because a write can reach the cluster although its holder cannot renew. */
  async #write({ fence, token }: NodeLock): Promise<void> {
    const sim = this.#sim;
    const node = sim.nodes[sim.random(sim.nodes.length)] as PlogNode;
    const key = `${this.#key}/writes`;
    const value = `${token} ${this.#writes++}`;
    const isWritten = await orInDoubt(
      sim.random(2) === 0
        ? node.batch([fence, { type: "list.push", key, value }])
        : node.transaction(async (tx) => (await tx.token(this.#key)) === token && (await tx.list(key).push(value)) > 0),
    );
    if (isWritten !== null) this.#outcomes.set(value, isWritten);
    if (isWritten === false) this.fenced++;
  }

  async #waitUntilFree(node: PlogNode): Promise<void> {
    while (this.#overdueMs < MOST_WAIT_MS) {
      const token = await orInDoubt(node.token(this.#key));
      if (token === 0) return;
      if (token !== null) this.#overdueMs += TTL_MS;
      await this.#sim.sleep(TTL_MS);
    }
  }

  checkExpiry(clockJumps: number): void {
    if (this.#overdueMs >= MOST_WAIT_MS || this.#overdueMs > clockJumps * MOST_JUMP_MS)
      this.violations.push(`${this.#key}: it is held by nobody`);
  }

  async check(node: PlogNode): Promise<void> {
    await this.#waitUntilFree(node);
    let stored: Uint8Array[] | null = null;
    while (stored === null) stored = await orInDoubt(node.list(`${this.#key}/writes`).slice());
    const values = stored.map((bytes) => Buffer.from(bytes).toString());
    const tokens = values.map((value) => Number.parseInt(value));
    if (tokens.some((token, at) => token < (tokens[at - 1] ?? 0)))
      this.violations.push(`${this.#key}: a write with an old token follows one with a newer: ${tokens.join(" ")}`);
    for (const [value, isWritten] of this.#outcomes)
      if (values.includes(value) !== isWritten) this.violations.push(`${this.#key}: "${value}" returned ${isWritten}`);
  }
}

export async function runLocks(seed: number, through: "nodes" | "clients" = "nodes"): Promise<LockReport> {
  const options = { seed, faultEveryMs: 250, clockSkewMs: 300, requestMs: 500 };
  const { result, faults } = await simulate(options, async (sim) => {
    const over = new AbortController();
    const runs = LOCKS.map((key) => new LockRun(sim, key, over.signal));
    const clients = through === "clients" ? await Promise.all(sim.nodes.map(() => connected(sim))) : [];
    const holders: readonly PlogDatabase[] = through === "clients" ? clients : sim.nodes;
    const callers = Promise.all([
      ...runs.flatMap((run) => holders.map((holder) => run.compete(holder))),
      disturb(sim, clients, FAULTY_MS),
      // Further holders and waiters die.
      ...clients.map(async (_, at) => {
        const victim = await connected(sim);
        void runs[at % runs.length]?.compete(victim);
        await sim.sleep(sim.random(FAULTY_MS / 2));
        sim.kill(victim);
      }),
    ]);
    await Promise.race([sim.sleep(FAULTY_MS), callers]);
    await sim.calm();
    over.abort();
    await callers;
    // With right clocks, whatever the calls have left behind has expired then, or was withdrawn.
    await sim.sleep(10 * TTL_MS);
    for (const run of runs) await run.check(sim.nodes[0] as PlogNode);
    return runs;
  });
  for (const run of result) run.checkExpiry(faults["clock-jump"] ?? 0);
  return {
    violations: result.flatMap(({ violations }) => violations),
    faults,
    grants: result.reduce((sum, { tokens }) => sum + tokens.length, 0),
    fenced: result.reduce((sum, { fenced }) => sum + fenced, 0),
  };
}
