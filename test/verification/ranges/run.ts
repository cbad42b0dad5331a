/**
 * The profile "client-ranges" of `npm run sim`. Clients of `connect` work while nodes and clients die, answers are lost, slots move, and an
 * operator flushes, backs up and restores. Then the faults end, and all calls must succeed again.
 */
import type { PlogClient } from "../../../src/api/client/client.ts";
import { PlogError } from "../../../src/base/plog-error.ts";
import type { Random } from "../../../src/base/random.ts";
import { oneOf } from "../draw.ts";
import { type Process, Site } from "../messages/site.ts";
import type { SeedResult } from "../swarm/run.ts";
import { RangeWorkload, type RangeWorld } from "./workload.ts";

type Job = "flush" | "backup" | "restore" | "grow";

export interface RangesPlan {
  readonly nodes: 3 | 6;
  /** What an operator does, one after the other. A restore takes the last backup. */
  readonly jobs: readonly Job[];
  /** Clients and faults continue for this long, and until all jobs are complete. */
  readonly faultyMs: number;
  /** Average pause of a client. */
  readonly thinkMs: number;
  /** Default: transactions with ranges. */
  readonly workload?: (world: RangeWorld) => Pick<RangeWorkload, "next" | "finish">;
}

export const BUSY: RangesPlan = { nodes: 3, jobs: [], faultyMs: 600, thinkMs: 8 };

export const PLANS: readonly RangesPlan[] = [
  BUSY,
  { nodes: 3, jobs: ["flush", "flush"], faultyMs: 2500, thinkMs: 30 },
  { nodes: 3, jobs: ["backup", "flush", "restore"], faultyMs: 0, thinkMs: 60 },
  { nodes: 6, jobs: ["flush"], faultyMs: 1200, thinkMs: 15 },
  { nodes: 6, jobs: ["backup", "restore"], faultyMs: 0, thinkMs: 80 },
  { nodes: 3, jobs: ["grow", "flush"], faultyMs: 0, thinkMs: 30 },
];

export const MUST_OCCUR = [
  ...["room entered", "room left", "counted", "counted and written", "message", "trim", "prefix deleted"],
  ...["prefix fenced", "UNKNOWN", "kill", "client killed", "client cut off", "grow", "flush", "backup", "restore"],
];

const CLIENTS = 5;
const CLIENT_FAULT_MS = 300;
/** Faults can keep a job from completing, so those of the nodes end after so many failures. */
const MOST_FAILURES = 3;
const MOST_VIOLATIONS = 12;

export function runRanges(seed: number, plan = PLANS[seed % PLANS.length] ?? BUSY): Promise<SeedResult> {
  return new Run(seed, plan).run();
}

class Run implements RangeWorld {
  readonly random: Random;
  era: number | null = 0;
  readonly #plan: RangesPlan;
  readonly #site: Site;
  readonly #workload: Pick<RangeWorkload, "next" | "finish">;
  readonly #violations: string[] = [];
  readonly #counts: Record<string, number> = {};
  /** The living clients, each with the end of its work. */
  readonly #clients = new Map<Process, Promise<void>>();
  #eras = 0;
  #backups = 0;
  #operations = 0;
  #isOver = false;

  constructor(seed: number, plan: RangesPlan) {
    this.#plan = plan;
    this.#site = new Site(seed, plan.nodes);
    this.random = this.#site.random;
    this.#workload = plan.workload?.(this) ?? new RangeWorkload(this);
  }

  get nodes(): RangeWorld["nodes"] {
    return this.#site.libraries;
  }

  report(checker: string, text: string): void {
    if (this.#violations.length < MOST_VIOLATIONS)
      this.#violations.push(`${checker}: at ${this.#site.nowMs} ms, ${text}`);
  }

  count(name: string, times = 1): void {
    this.#counts[name] = (this.#counts[name] ?? 0) + times;
  }

  readonly #fail = (error: unknown): void =>
    this.report("assertion", error instanceof Error ? (error.stack ?? error.message) : String(error));

  async run(): Promise<SeedResult> {
    const site = this.#site;
    await site.live(() => this.#phases()).catch(this.#fail);
    return {
      operations: this.#operations,
      violations: this.#violations,
      hits: site.cluster.hits,
      counts: this.#counts,
      traceHash: site.cluster.trace.hash(),
      virtualMs: Math.round(site.nowMs),
      log: [],
    };
  }

  async #phases(): Promise<void> {
    const site = this.#site;
    for (let number = 0; number < CLIENTS; number++) await this.#addClient();
    site.faults.begin();
    const disturbed = this.#disturbClients().catch(this.#fail);
    await Promise.all([site.sleep(this.#plan.faultyMs), this.#doJobs()]);
    this.#isOver = true;
    site.faults.end();
    for (const [kind, times] of Object.entries(site.faults.counts)) this.count(kind, times);
    await disturbed;
    site.cluster.network.heal();
    await Promise.all(this.#clients.values());
    const { db } = await site.connect();
    while (!(await this.#attempt(() => this.#workload.finish(db)))) await site.sleep(100);
  }

  async #addClient(): Promise<void> {
    const client = await this.#site.connect();
    this.#clients.set(client, this.#work(client.db).catch(this.#fail));
  }

  async #work(db: PlogClient): Promise<void> {
    while (!this.#isOver) {
      await this.#attempt(() => this.#workload.next(db));
      await this.#site.sleep(this.random.below(2 * this.#plan.thinkMs + 1));
    }
  }

  /** False: the cluster has refused the operation, or its outcome is unknown. */
  async #attempt(operation: () => Promise<void>): Promise<boolean> {
    this.#operations++;
    try {
      await operation();
      return true;
    } catch (error) {
      if (!(error instanceof PlogError && (error.retryable || error.outcome === "unknown"))) throw error;
      this.count(error.code);
      return false;
    }
  }

  /** A cut towards a client loses the answers to requests that have arrived. */
  async #disturbClients(): Promise<void> {
    const { cluster } = this.#site;
    for (; !this.#isOver; await this.#site.sleep(this.random.below(2 * CLIENT_FAULT_MS))) {
      const client = oneOf(this.random, [...this.#clients.keys()]);
      const { machine } = client;
      const fault = oneOf(this.random, ["paused", "cut off", "cut off", "healed", "killed"] as const);
      this.count(`client ${fault}`);
      if (fault === "paused") machine.pause(this.random.below(600));
      else if (fault === "cut off") cluster.network.cut([oneOf(this.random, cluster.hosts).id], [machine.host]);
      else if (fault === "healed") cluster.network.heal();
      else {
        machine.kill();
        this.#clients.delete(client);
        await this.#addClient();
      }
    }
  }

  async #doJobs(): Promise<void> {
    for (const job of this.#plan.jobs) {
      await this.#site.sleep(100 + this.random.below(500));
      if (job === "flush" || job === "restore") this.era = null;
      await this.#insist(job);
      this.count(job);
      this.era ??= ++this.#eras;
    }
    await this.#site.sleep(400);
  }

  /** Repeats a job until it succeeds, so that it cannot take effect later. */
  async #insist(job: Job): Promise<void> {
    const site = this.#site;
    for (let failures = 1; ; failures++) {
      try {
        if (job === "backup") return await site.backUp(`/backup/${++this.#backups}`);
        return await (job === "restore" ? site.restore(`/backup/${this.#backups}`) : site[job]());
      } catch (error) {
        if (!(error instanceof PlogError)) throw error;
      }
      if (failures === MOST_FAILURES) site.faults.end();
      await site.sleep(100);
    }
  }
}
