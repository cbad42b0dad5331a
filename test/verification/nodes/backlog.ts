/**
 * A workload of the profiles "filling" and "memory": a queue in a large structure fills the nodes. Consumers then drain it
 * while a producer keeps trying, and must get each acknowledged job once. If only one node is full, its link to a
 * peer breaks first, which must not cost its reserve. Then that peer dies: each deletion must be applied or refused, expired
 * keys must be absent or refused, and consumers must get jobs. At last every node takes writes and has all keys, without an operator.
 */
import { clientBytes, type Key } from "../../../src/base/key.ts";
import { runTask, type Task, waitFor, waitForAll } from "../../../src/base/task.ts";
import type { Host } from "../../../src/sim/nodes.ts";
import { ProcessSwitch } from "../../../src/sim/process-switch.ts";
import { VirtualClock } from "../../../src/sim/virtual-time.ts";
import { SHORT_KEY_BYTES } from "../../../src/storage/memory-limit.ts";
import { keyInNamespace } from "../../../src/storage/namespace.ts";
import type { RespValue } from "../../support/reply.ts";
import { oneOf } from "../draw.ts";
import { SimulatedServer, type Words } from "./connections/server.ts";
import type { Client, Workload, World } from "./profile.ts";
import { RespFailure } from "../../support/resp.mjs";

interface Queue {
  readonly add: (job: string) => Words;
  /** The last reply has the jobs. */
  readonly take: readonly Words[];
}

const TAKE_FIELDS = `local jobs = {}
for at, id in ipairs(redis.call('SPOP', KEYS[1], 3)) do jobs[at] = redis.call('HGET', KEYS[2], id) redis.call('HDEL', KEYS[2], id) end
return jobs`;
const ADD_FIELD = "redis.call('SADD', KEYS[1], ARGV[1]) return redis.call('HSET', KEYS[2], ARGV[1], ARGV[2])";
const TAKE_ENTRIES = `local found = redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 3, 'STREAMS', KEYS[1], '>')
for _, entry in ipairs(found and found[1][2] or {}) do redis.call('XACK', KEYS[1], 'g', entry[1]) redis.call('XDEL', KEYS[1], entry[1]) end
return found`;
const QUEUES: readonly Queue[] = [
  { add: (job) => ["LPUSH", "list", job], take: [["BRPOP", "empty", "list", "0.1"]] },
  { add: (job) => ["LPUSH", "list", job], take: [["MULTI"], ["RPOP", "list", "2"], ["LPOP", "list"], ["EXEC"]] },
  { add: (job) => ["XADD", "stream", "*", "f", job], take: [["EVAL", TAKE_ENTRIES, "1", "stream"]] },
  {
    add: (job) => ["EVAL", ADD_FIELD, "2", "ids", "hash", job.slice(0, 12), job],
    take: [["EVAL", TAKE_FIELDS, "2", "ids", "hash"]],
  },
];
const JOB_BYTES = 9000;
/** Strings fill a node quickly, until only so much is left for the queue. */
const LEFT = { diskBytes: 5 << 20, memoryBytes: 500 << 10 };
const HORIZON_RECORD = /^(nrange|chorizon)-/;
const JOBS_BESIDE_DEAD = 6;
const TTL_MS = 3000;
/** `keptBytes`: the headroom that producers leave in a store of the profile. They write more than that. */
const BEHIND_LINK = { keptBytes: 3 << 19, slackBytes: 256 << 10, bytes: 2 << 20, noticeMs: 2500 };
export const BROKEN_LINK_COUNT = "writes beside a full node with a broken link";
/** Their names are more than a full node still takes from its peers. */
const EXPIRING = Array.from({ length: 28 }, (_, at) => `token:${at}:`.padEnd(16_000, "k"));
/** The full node lacks the last ones, and these alone are more than its reserve. */
const READ_EXPIRED = 12;
const SESSIONS = Array.from({ length: 8 }, (_, at) => `session:${at}:`.padEnd(6000, "k"));

/** Pages take little memory. So there each job also has a key with a long name, which its consumer deletes. */
const keyOf = (job: string): string => job.padEnd(3800, "k");
const isFull = (reply: unknown): boolean => /"(DISKFULL|OOM) /.test(JSON.stringify(reply));
const isError = (reply: unknown): boolean => [reply].flat().some((one) => one instanceof RespFailure);

export const BACKLOG_COUNTS = [
  "job taken at a full node",
  "job taken beside a dead node",
  "deletion beside a dead node",
];

export class BacklogWorkload implements Workload {
  readonly #world: World;
  readonly #clock: VirtualClock;
  readonly #queue: Queue;
  readonly #fillsMemory: boolean;
  readonly #servers = new Map<Host, SimulatedServer>();
  /** Acknowledged or under way, and not taken yet. */
  readonly #jobs = new Set<string>();
  readonly #ballast = new Set<string>();
  /** The names of the ballast that were deleted for each node. */
  readonly #freedBytes = new Map<Host, number>();
  #numbers = 0;
  /** The consumers have emptied the queue, without any help. */
  #hasDrained = false;
  /** The full node then finds no majority for a deletion that it cannot store itself. */
  /** The refusal that is right for now, because a node is dead and another one is full. */
  #besideDead: RegExp | null = null;
  #waitsFor: string | null = "the nodes do not fill up";

  constructor(world: World) {
    this.#world = world;
    this.#clock = new VirtualClock(world.cluster.time, new ProcessSwitch(), { wallOffsetMs: 0 });
    this.#fillsMemory = world.plan.firstMemories !== undefined;
    this.#queue = oneOf(world.random, QUEUES);
  }

  /** The run's clients only start the workload. */
  next(client: Client): void {
    if (this.#numbers === 0) {
      this.#numbers++;
      runTask(this.#clock, this.#run());
    }
    client.done(true);
  }

  *#run(): Task<void> {
    const { hosts } = this.#world.cluster;
    for (const host of hosts) yield* this.#serve(host);
    yield* this.#ask([["XGROUP", "CREATE", "stream", "g", "0", "MKSTREAM"]]);
    yield* this.#addBallast();
    const lacksKeys = (host: Host): boolean => this.#servers.get(host)?.node.stats().lacksKeys === true;
    const roomy = (): Host[] => hosts.filter((host) => !isFullHost(host));
    // The peers of a single full node refuse nothing, so further jobs would only fill their disks.
    const isUnequal = (): boolean =>
      roomy().length === hosts.length - 1 && hosts.some((host) => isFullHost(host) && lacksKeys(host));
    for (let refusals = 0; refusals < 10 && !isUnequal();)
      refusals = (yield* this.#produce(roomy()[0])) ? 0 : refusals + 1;
    // Until the full node takes nothing more from its peers.
    const further = isUnequal() ? oneOf(this.#world.random, [0, 25]) : 0;
    for (let count = 0; count < further; count++) yield* this.#produce(roomy()[0]);
    const [survivor, victim] = roomy();
    const full = hosts.find(isFullHost);
    if (hosts.length === 3 && isUnequal() && survivor !== undefined && victim !== undefined && full !== undefined) {
      if (!this.#fillsMemory) yield* this.#writeBehindBrokenLink(full, victim, survivor);
      yield* this.#deleteWithout(victim, survivor);
    }
    this.#waitsFor = "the consumers do not drain the queue";
    const workers = [this.#keepProducing(), this.#consume(), this.#consume(), this.#consume()];
    yield* waitForAll<unknown>(workers.map((task) => (done) => runTask(this.#clock, task, done)));
    yield* this.#consume();
    this.#waitsFor = "a node stays full, or lacks keys";
    for (const host of hosts) {
      while (lacksKeys(host) || !(yield* this.#produce(host))) {
        yield* this.#makeUpForHorizons();
        yield* this.#pause(100);
      }
    }
    this.#waitsFor = null;
  }

  *#serve(host: Host): Task<void> {
    while (host.process?.opened?.node.isJoined !== true) yield* this.#pause(50);
    const [process, opened] = [host.process, host.process.opened];
    yield* waitFor<null>((done) =>
      this.#servers.set(host, new SimulatedServer(this.#world, host, process, opened, () => done(null), "usual")),
    );
  }

  *#pause(ms: number): Task<void> {
    yield* waitFor<null>((done) => this.#clock.after(ms, () => done(null)));
  }

  /** Returns the last reply. The only allowed errors are definite, and name the lack of space. */
  *#ask(commands: readonly Words[], host = oneOf(this.#world.random, this.#world.cluster.hosts)): Task<RespValue> {
    const replies = yield* waitFor<readonly RespValue[]>((done) => this.#servers.get(host)?.talk([commands], done));
    const reply = replies.at(-1) ?? null;
    const isUnstored = this.#besideDead?.test(JSON.stringify(reply)) === true;
    if (isError(reply) && !isFull(reply) && !isUnstored && !JSON.stringify(reply).includes("waited for space"))
      this.#world.report("backlog", `${commands[0]?.[0]} at ${host.id}: ${JSON.stringify(reply)}`);
    return reply;
  }

  *#addBallast(): Task<void> {
    const { cluster } = this.#world;
    const hasSpace = ({ process }: Host): boolean => {
      const store = process?.store;
      return (
        !!store &&
        store.headroomBytes() > LEFT.diskBytes &&
        store.memory.keyLimitBytes - store.stats().keyBytes > LEFT.memoryBytes
      );
    };
    const [nameBytes, value] = this.#fillsMemory ? [16_000, "v"] : [0, "v".repeat(32_000)];
    while (cluster.hosts.every(hasSpace)) {
      const name = `${this.#numbers++}:`.padEnd(nameBytes, "k");
      this.#ballast.add(name);
      yield* this.#ask([["SET", name, value]]);
    }
  }

  /**
   * Each hash range that has been collected keeps two records for good. Together they can take more than the little memory
   * that the ballast has left. Then a node is rightly full, so it gets exactly that memory back.
   */
  *#makeUpForHorizons(): Task<void> {
    for (const host of this.#fillsMemory ? this.#world.cluster.hosts.filter(isFullHost) : []) {
      const names: Key[] = [];
      host.process?.store?.forEachKey((key) => names.push(keyInNamespace(key)));
      const lastingBytes = SHORT_KEY_BYTES * names.filter((name) => HORIZON_RECORD.test(name)).length;
      const ballast = names.map(clientBytes).find((name) => this.#ballast.has(name));
      const freedBytes = this.#freedBytes.get(host) ?? 0;
      if (ballast === undefined || freedBytes >= lastingBytes || isError(yield* this.#ask([["DEL", ballast]])))
        continue;
      this.#ballast.delete(ballast);
      this.#freedBytes.set(host, freedBytes + ballast.length);
    }
  }

  *#produce(host?: Host): Task<boolean> {
    const job = `job:${this.#numbers++}:`;
    this.#jobs.add(job);
    const hasKey = !this.#fillsMemory || !isError(yield* this.#ask([["SET", keyOf(job), "v"]], host));
    if (hasKey && !isError(yield* this.#ask([this.#queue.add(job.padEnd(JOB_BYTES, "j"))], host))) return true;
    if (!this.#jobs.delete(job)) this.#world.report("backlog", `the refused ${job} was taken`);
    if (hasKey && this.#fillsMemory) yield* this.#ask([["DEL", keyOf(job)]], host); // no consumer would delete it
    yield* this.#pause(50);
    return false;
  }

  /** It takes whatever the first consumers free. */
  *#keepProducing(): Task<void> {
    for (let added = 0; added < 60;) {
      if (yield* this.#produce()) added++;
      else if (this.#hasDrained) yield* this.#makeUpForHorizons();
    }
  }

  *#consume(): Task<void> {
    while (this.#jobs.size > 0) {
      const jobs = yield* this.#take();
      if (this.#fillsMemory && jobs.length > 0) yield* this.#ask([["DEL", ...jobs.map(keyOf)]]);
      if (jobs.length === 0) yield* this.#pause(50);
      else if (this.#world.cluster.hosts.some(isFullHost)) this.#world.count("job taken at a full node");
    }
    this.#hasDrained = true;
  }

  *#take(host?: Host): Task<readonly string[]> {
    const reply = yield* this.#ask(this.#queue.take, host);
    const jobs = JSON.stringify(reply).match(/job:\d+:/g) ?? [];
    if (isError(reply)) this.#world.count("consumer refused");
    for (const job of jobs)
      if (!this.#jobs.delete(job)) this.#world.report("backlog", `${job} was refused, or taken twice`);
    return jobs;
  }

  /** Enough to write new pages, and little enough for the reserve. Returns the jobs. */
  *#takeAt(living: readonly Host[]): Task<readonly string[]> {
    const taken: string[] = [];
    while (taken.length < JOBS_BESIDE_DEAD && this.#jobs.size > 0) {
      const jobs = yield* this.#take(oneOf(this.#world.random, living));
      if (jobs.length === 0) {
        this.#world.report("backlog", `a consumer beside a dead node is refused after ${taken.length} jobs`);
        break;
      }
      this.#world.count("job taken beside a dead node");
      taken.push(...jobs);
    }
    return taken;
  }

  *#deleteAt(living: readonly Host[], keys: readonly string[]): Task<void> {
    const { random } = this.#world;
    for (const key of keys) {
      this.#besideDead = /"NOQUORUM .* never will be/;
      const isRefused = isError(
        yield* this.#ask(
          [
            oneOf(random, [
              ["DEL", key],
              ["PEXPIREAT", key, "1"],
            ]),
          ],
          oneOf(random, living),
        ),
      );
      this.#besideDead = null;
      this.#world.count("deletion beside a dead node");
      if (isRefused) this.#world.count("refusal beside a dead node");
      if ((yield* this.#ask([["EXISTS", key]], oneOf(random, living))) !== Number(isRefused))
        this.#world.report("backlog", `a read of ${key.slice(0, 10)} contradicts its deletion`);
    }
  }

  /** A read fails if no majority can store the tombstone. */
  *#readExpired(living: readonly Host[]): Task<void> {
    this.#besideDead = /"NOQUORUM the key has expired/;
    for (const key of EXPIRING.slice(-READ_EXPIRED)) {
      const replies: RespValue[] = [];
      for (const host of living)
        replies.push(
          yield* this.#ask([["MULTI"], ["EXISTS", key], ["EXEC"]], host),
          yield* this.#ask([["EXISTS", key]], host),
        );
      const seen = replies.flat().map((reply) => (isError(reply) ? "-" : JSON.stringify(reply)));
      if (seen.some((one) => one !== "-" && one !== "0"))
        this.#world.report("backlog", `the expired ${key.slice(0, 10)} is read as ${seen.join("")}`);
      if (seen.includes("-")) this.#world.count("expired key beside a dead node");
    }
    this.#besideDead = null;
  }

  /** The full node reaches only `bridge`, which decides writes with `far` (D12). */
  *#writeBehindBrokenLink(full: Host, far: Host, bridge: Host): Task<void> {
    const { cluster, random } = this.#world;
    this.#waitsFor = "writes beside a broken link do not end";
    const headroom = (): number => full.process?.store?.headroomBytes() ?? 0;
    const leastBytes = Math.min(headroom(), BEHIND_LINK.keptBytes) - BEHIND_LINK.slackBytes;
    const heal = [cluster.network.cut([full.id], [far.id]), cluster.network.cut([far.id], [full.id])];
    yield* this.#pause(BEHIND_LINK.noticeMs);
    const value = "v".repeat(oneOf(random, [8000, 32_000]));
    const keys = Array.from({ length: Math.ceil(BEHIND_LINK.bytes / value.length) }, (_, at) => `bridged:${at}`);
    for (const key of keys) yield* this.#ask([["SET", key, value]], bridge);
    this.#world.count(BROKEN_LINK_COUNT);
    // The padding of a collection's small runs, and an extent that is sealed early, take headroom only until the next merge.
    for (let ms = 0; headroom() < leastBytes && ms < BEHIND_LINK.noticeMs; ms += 50) yield* this.#pause(50);
    if (headroom() < leastBytes)
      this.#world.report(
        "backlog",
        `writes that others decide have left ${headroom()} bytes of the reserve of ${full.id}`,
      );
    for (const key of keys) yield* this.#ask([["DEL", key]], bridge);
    for (const run of heal) run();
    yield* this.#pause(BEHIND_LINK.noticeMs);
  }

  /** The full node lacks some of these keys, and becomes part of every majority. */
  *#deleteWithout(victim: Host, survivor: Host): Task<void> {
    const { cluster } = this.#world;
    this.#waitsFor = "deletions beside a dead node do not end";
    const value = "v".repeat(20_000);
    const stored: string[] = [];
    for (const key of SESSIONS) if ((yield* this.#ask([["SET", key, value]], survivor)) === "OK") stored.push(key);
    for (const key of EXPIRING) yield* this.#ask([["SET", key, value, "PX", String(TTL_MS)]], survivor);
    cluster.kill(victim);
    yield* this.#pause(200);
    const living = cluster.hosts.filter((host) => host !== victim);
    const taken = yield* this.#takeAt(living);
    yield* this.#deleteAt(living, stored.slice(0, 4));
    yield* this.#pause(TTL_MS);
    yield* this.#readExpired(living);
    yield* this.#deleteAt(living, stored.slice(4));
    if (isError(yield* this.#ask([["DBSIZE"]], survivor))) this.#world.report("backlog", "DBSIZE is refused");
    cluster.start(victim);
    yield* this.#serve(victim);
    yield* this.#pause(1000);
    for (const key of [...stored, ...taken.map(keyOf)]) yield* this.#ask([["DEL", key]], survivor);
    for (const key of EXPIRING)
      if ((yield* this.#ask([["EXISTS", key]])) !== 0) this.#world.report("backlog", "an expired key stays");
  }

  waitsFor(): string | null {
    return this.#waitsFor;
  }

  check(): void {
    // Each reply was judged when it came.
  }
}

function isFullHost({ process }: Host): boolean {
  return process?.store?.isLowOnSpace() === true || process?.store?.memory.level === "full";
}
