/**
 * A node falls sick while clients at all nodes use the same few keys. Their history must be right. The clients of healthy
 * nodes must hardly wait, those of the sick one must still be served, and the verdict must come and go (S2, S3).
 */
import { runTask, type Task, waitFor } from "../../../../src/base/task.ts";
import type { Host } from "../../../../src/sim/nodes.ts";
import { VirtualClock } from "../../../../src/sim/virtual-time.ts";
import { oneOf } from "../../draw.ts";
import { isError, judgePipelines, type SentPipeline } from "../connections/history.ts";
import { type Request, Requests } from "../connections/requests.ts";
import { SimulatedServer } from "../connections/server.ts";
import type { Client, Workload, World } from "../profile.ts";

/** How long each lasts. */
const MS_OF = {
  stall: 2000,
  "lasting stall": 6000,
  "no processor": 2500,
  "beside a dead node": 4000,
  "all disks stall": 2000,
} as const;
export type SicknessEvent = keyof typeof MS_OF;
export const SICKNESS_EVENTS = Object.keys(MS_OF) as SicknessEvent[];

const KEYS = ["a", "b", "c"];
const CALLERS = 6;
const THINK_MS = 60;
/** A process without a processor runs for a moment after each pause of this length, or up to twice that. */
const PAUSE_MS = 70;
/** Twice the time in which a sickness is noticed. */
const NOTICE_MS = 1000;
/** The longest wait at a healthy node, for requests before and after that. */
const MOST_MS = { first: 1000, later: 100 } as const;

interface Timed {
  readonly nodeId: string;
  readonly pipeline: SentPipeline;
}

export class SicknessWorkload implements Workload {
  readonly #world: World;
  readonly #event: SicknessEvent;
  readonly #requests: Requests;
  readonly #sent: Timed[] = [];
  #awaited: string | null = "the start";

  constructor(world: World, event: SicknessEvent) {
    this.#world = world;
    this.#event = event;
    this.#requests = new Requests(world.random);
    runTask(new VirtualClock(world.cluster.time, { enter: (run) => run() }, { wallOffsetMs: 0 }), this.#run());
  }

  /** The run's clients choose their nodes at random, so all would soon wait at the sick one. */
  next(client: Client): void {
    client.done(true);
  }

  waitsFor(): string | null {
    return this.#awaited;
  }

  check(): void {
    judgePipelines(
      this.#sent.map(({ pipeline }) => pipeline),
      new Map(),
      this.#world,
    );
    this.#world.count(this.#event);
    this.#world.count(`${this.#world.plan.nodes} nodes`);
  }

  *#sleep(ms: number): Task<void> {
    yield (resume) => this.#world.cluster.time.after(ms * 1000, resume);
  }

  *#until(what: string, holds: () => boolean): Task<void> {
    this.#awaited = `${this.#event}: in vain until ${what}`;
    while (!holds()) yield* this.#sleep(20);
  }

  #expect(what: string, holds: boolean): void {
    if (!holds) this.#world.report("sickness", `${this.#event}: ${what}`);
  }

  #draw(): Request {
    const request = this.#requests.any(KEYS);
    const isPlain = request.message === undefined && request.lifeMs === undefined && request.mustFail !== true;
    return isPlain ? request : this.#draw();
  }

  #call(server: SimulatedServer): void {
    const { random, cluster, nowUs } = this.#world;
    if (this.#awaited === null) return;
    const request = this.#draw();
    const pipeline: SentPipeline = { requests: [request], order: "connection", startUs: nowUs(), answers: [] };
    this.#sent.push({ nodeId: server.nodeId, pipeline });
    server.talk([request.commands], (replies) => {
      pipeline.answers.push({ reply: replies.at(-1) ?? null, queuing: replies.slice(0, -1), atUs: nowUs() });
      this.#world.log(`${server.nodeId}, from ${pipeline.startUs / 1000}: ${request.commands.join(" ").slice(0, 60)}`);
      cluster.time.after(random.below(THINK_MS * 1000), () => this.#call(server));
    });
  }

  *#attach(host: Host): Task<void> {
    const { process } = host;
    const opened = process?.opened;
    if (!process || !opened) return;
    const server = yield* waitFor<SimulatedServer>((done) => {
      const made: SimulatedServer = new SimulatedServer(this.#world, host, process, opened, () => done(made), "usual");
    });
    for (let left = CALLERS / this.#world.plan.nodes; left > 0; left--) this.#call(server);
  }

  /** The nodes at which `victim` has stepped aside. */
  #asideAt(victim: Host): Host[] {
    return this.#world.cluster.hosts.filter(({ process }) => process?.opened?.node.health.isAside(victim.id));
  }

  #starve(host: Host, untilUs: number): void {
    const { cluster, random, nowUs } = this.#world;
    if (nowUs() >= untilUs) return;
    host.process?.events.close();
    cluster.time.after((PAUSE_MS + random.below(PAUSE_MS)) * 1000, () => {
      host.process?.events.open();
      cluster.time.after(50, () => this.#starve(host, untilUs));
    });
  }

  *#run(): Task<void> {
    const [{ cluster, random, nowUs }, event] = [this.#world, this.#event];
    yield* this.#until("the cluster serves", () => cluster.isServing);
    for (const host of cluster.hosts) yield* this.#attach(host);
    yield* this.#sleep(500);
    // The first node usually hosts the calls.
    const victim = random.chance(0.5) ? cluster.host("n1") : oneOf(random, cluster.hosts);
    const sinceUs = nowUs();
    const untilUs = sinceUs + 1000 * MS_OF[event];
    if (event === "no processor" || event === "beside a dead node") this.#starve(victim, untilUs);
    else for (const host of event === "all disks stall" ? cluster.hosts : [victim]) host.stalledUntilUs = untilUs;
    yield* this.#sleep(NOTICE_MS);
    const aside = this.#asideAt(victim).length;
    if (event === "all disks stall") yield* this.#judgeCommonStall(victim);
    else this.#expect(`only ${aside} nodes step around ${victim.id}`, aside === cluster.hosts.length);
    if (event === "beside a dead node") yield* this.#killPeerOf(victim, untilUs);
    yield* this.#sleep((untilUs - nowUs()) / 1000);
    yield* this.#until("all nodes have returned", () => cluster.hosts.every((one) => this.#asideAt(one).length === 0));
    if (event !== "all disks stall" && event !== "beside a dead node") this.#judgeWaits(victim, sinceUs, untilUs);
    this.#awaited = null;
  }

  /** The first node to flush can complain before the others report their stalls. That verdict ends a second later (S2). */
  *#judgeCommonStall(victim: Host): Task<void> {
    yield* this.#sleep(NOTICE_MS / 2);
    this.#expect("a node has stepped aside", !this.#asideAt(victim).includes(victim));
    // With several groups, a replica can be the only one of its group that has something to flush.
    if (this.#world.plan.nodes > 3) return;
    for (const { id, process } of this.#world.cluster.hosts)
      this.#expect(`${id} counts as sick`, process?.opened?.node.health.of(id) === undefined);
  }

  *#killPeerOf(victim: Host, untilUs: number): Task<void> {
    const { cluster, random, nowUs } = this.#world;
    const peers = cluster.hosts.filter(({ self }) => self.zone !== victim.self.zone);
    const dead = oneOf(random, peers);
    cluster.kill(dead);
    yield* this.#sleep(6 * PAUSE_MS);
    this.#expect("the sick node stays aside, although it is needed", !this.#asideAt(victim).includes(victim));
    const first = this.#sent.length;
    yield* this.#sleep((untilUs - nowUs()) / 1000);
    const isServed = ({ pipeline }: Timed): boolean => pipeline.answers.some(({ reply }) => !isError(reply));
    this.#expect("nothing is served", this.#sent.slice(first).some(isServed));
    cluster.start(dead);
  }

  #judgeWaits(victim: Host, sinceUs: number, untilUs: number): void {
    // A call that the victim has begun by itself can claim keys until it ends.
    const begun = this.#sent.filter(
      ({ nodeId, pipeline }) => nodeId === victim.id && pipeline.startUs < sinceUs + 500 * NOTICE_MS,
    );
    const calmUs = Math.max(sinceUs + 1000 * NOTICE_MS, ...begun.map(({ pipeline }) => pipeline.answers[0]?.atUs ?? 0));
    for (const { nodeId, pipeline } of this.#sent) {
      const { startUs, answers, requests } = pipeline;
      if (startUs > untilUs) break;
      const [answer] = answers;
      const what = `${requests[0]?.commands.join(" ").slice(0, 60)} at ${nodeId}, ${(startUs - sinceUs) / 1000} ms after ${victim.id} fell sick,`;
      if (answer === undefined || isError(answer.reply))
        this.#expect(`${what} fails: ${JSON.stringify(answer?.reply)}`, false);
      else if (nodeId !== victim.id || this.#event !== "no processor") {
        const ms = (answer.atUs - startUs) / 1000;
        this.#expect(`${what} takes ${ms} ms`, ms <= (startUs < calmUs ? MOST_MS.first : MOST_MS.later));
      }
    }
  }
}
