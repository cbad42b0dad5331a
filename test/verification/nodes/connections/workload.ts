/** Redis clients that send pipelines on a few keys. A subscriber at each node reads these keys when it gets a message. */
import { LONG_WORK_SHARE, MOST_TIMEOUTS } from "../../../../src/executor/tuning.ts";
import { userKey } from "../../../../src/base/key.ts";
import { type Host, type NodeProcess, REQUEST_MS } from "../../../../src/sim/nodes.ts";
import type { RespValue } from "../../../support/reply.ts";
import { oneOf, shuffled } from "../../draw.ts";
import type { Client, Workload, World } from "../profile.ts";
import { fillDisks } from "./ballast.ts";
import { isError, judgePipelines, type SentPipeline } from "./history.ts";
import { CHANNEL, get, multi, type Request, Requests } from "./requests.ts";
import { ENDINGS, hostsForClients, type Line, SimulatedServer } from "./server.ts";
import { SharedLine } from "./shared-line.ts";
import { Sharing } from "./sharing.ts";
import { Disturbance } from "../transactions/disturbance.ts";

/** Then clients turn to new keys, so that the calls of unknown outcome in one history stay few. */
const PIPELINES_PER_HISTORY = 12;
/** A value has at most an eighth of an extent. */
export const EXTENT_FOR_LONG_STRINGS = 512 << 10;
const CALLERS = 12;
const WATCH_US = 5000;
/** The time of a request that a reply may take, and further time for the pause behind a failure. */
const [PATIENCE, PAUSE_MS] = [1.6, 60];
const PUBLISHING = `return redis.call('PUBLISH', '${CHANNEL}', '')`;

export class ConnectionWorkload implements Workload {
  readonly #world: World;
  readonly #requests: Requests;
  readonly #servers = new WeakMap<NodeProcess, SimulatedServer>();
  readonly #sharedLines = new WeakMap<SimulatedServer, readonly SharedLine[]>();
  /** When each machine was last seen paused. */
  readonly #pausedUs = new Map<string, number>();
  /** When a command of a pipeline last succeeded at each machine. */
  readonly #servedUs = new Map<string, number>();
  /** When each server last got all values of a load. */
  readonly #loadedUs = new WeakMap<SimulatedServer, number>();
  #history: SentPipeline[] = [];
  readonly #histories: SentPipeline[][] = [];
  #keys: readonly string[] = [];
  readonly #deliveries = new Map<string, number>();
  /** Scripts that return their name, with the process that has loaded them. */
  readonly #scripts: { readonly name: string; readonly sha: string; readonly process: NodeProcess | null }[] = [];
  readonly #disturbance: Disturbance;
  readonly #sharing: Sharing;
  #begun = 0;

  constructor(world: World) {
    this.#world = world;
    this.#requests = new Requests(world.random);
    this.#disturbance = new Disturbance(world);
    this.#sharing = new Sharing(world, (host) => this.#serverOf(host));
    this.#watch();
  }

  #watch(): void {
    const { cluster } = this.#world;
    for (const host of cluster.hosts) {
      if (host.process?.events.isOpen === false) this.#pausedUs.set(host.id, cluster.time.nowUs);
      else if (host.process?.opened) this.#serverOf(host);
    }
    cluster.time.after(WATCH_US, () => this.#watch());
  }

  #serverOf(host: Host): SimulatedServer {
    const { process } = host;
    if (!process?.opened) throw new Error("clients come only to open nodes");
    const server: SimulatedServer =
      this.#servers.get(process) ??
      new SimulatedServer(this.#world, host, process, process.opened, () => this.#subscribe(server));
    if (!this.#servers.has(process)) this.#watchLoads(server);
    this.#servers.set(process, server);
    return server;
  }

  #watchLoads(server: SimulatedServer): void {
    const { commits } = server.node;
    const load = commits.load.bind(commits);
    commits.load = (keys, how, done, ifIntent) => {
      const onLoaded: typeof done = (all, areJoint) => {
        if (all.every(({ status }) => status === "ok")) this.#loadedUs.set(server, this.#world.nowUs());
        done(all, areJoint);
      };
      load(keys, how, onLoaded, ifIntent);
    };
  }

  #subscribe(server: SimulatedServer): void {
    if (this.#world.older?.has(server.nodeId) === true) return;
    const { random } = this.#world;
    const onMessage = (reply: RespValue): void => {
      const [kind, , message] = [reply].flat();
      if (kind !== "message" || typeof message !== "string" || message === "" || this.#deliveries.has(message)) return;
      this.#deliveries.set(message, this.#world.nowUs());
      this.#world.count("messages");
      this.#send(server, [get(oneOf(random, this.#keys))], "connection", () => undefined);
    };
    server.connect(onMessage, () => this.#subscribe(server)).send([["SUBSCRIBE", CHANNEL]]);
  }

  next(client: Client): void {
    const { random, cluster, plan } = this.#world;
    this.#disturbance.attach(client);
    if (this.#world.older?.has(client.nodeId) === true) return client.done(false);
    if (this.#begun === 0 && plan.capacityBytes !== undefined) fillDisks(this.#world);
    if (this.#begun++ % PIPELINES_PER_HISTORY === 0) {
      this.#histories.push((this.#history = []));
      this.#keys = ["a", "b", "c", "d"].map((name) => name + String(this.#histories.length));
    }
    const [server, keys, requests] = [this.#serverOf(cluster.host(client.nodeId)), this.#keys, this.#requests];
    const some = (draw: () => Request): Request[] => Array.from({ length: 1 + random.below(8) }, draw);
    const done = (hasSucceeded: boolean): void => client.done(hasSucceeded);
    // These keys are replaced before they would become hot by themselves.
    const tick = cluster.host(client.nodeId).process?.clock.tick() ?? 0;
    if (this.#histories.length % 2 === 0)
      client.node.executor.hosts.routes.hot.mark(userKey(oneOf(random, keys)), tick);
    const kind = random.below(23);
    if (random.chance(0.3)) this.#sharing.next(server, client);
    else if (random.chance(plan.isOverloaded === true ? 0.3 : 0.05)) this.#callTogether(server, client);
    else if (plan.extentBytes === EXTENT_FOR_LONG_STRINGS && random.chance(0.04)) this.#renew(server, client);
    else if (kind === 0) this.#load(server, client);
    else if (kind < 3) this.#watchKey(server, client);
    else if (kind < 6) this.#timed(server, client);
    else if (kind === 6) this.#race(server, client);
    else if (kind < 10) {
      const order = oneOf(random, ["key", "declared"] as const);
      this.#send(
        server,
        some(() => requests.inOrderOfKey(oneOf(random, keys), order)),
        order,
        done,
      );
    } else if (kind < 12) this.#send(server, shuffled(random, keys).map(get), "connection", done);
    else if (kind < 22)
      this.#send(
        server,
        some(() => requests.any(keys)),
        "connection",
        done,
      );
    else {
      this.#world.count("closed early");
      const line = this.#send(
        server,
        some(() => requests.any(keys)),
        "connection",
        () => undefined,
      );
      if (random.chance(0.5)) line.close();
      else line.endBy(oneOf(random, ENDINGS));
      done(false);
    }
  }

  #send(
    server: SimulatedServer,
    requests: readonly Request[],
    order: SentPipeline["order"],
    done: (hasSucceeded: boolean) => void,
  ): Line {
    const pipeline: SentPipeline = { requests, order, startUs: this.#world.nowUs(), answers: [] };
    const setUp = order === "connection" ? [] : [["CLIENT", "ORDER", order]];
    const line = server.connect(
      this.#record(server, pipeline, setUp.length, (hasSucceeded) => {
        line.close();
        done(hasSucceeded);
      }),
    );
    line.send([...setUp, ...requests.flatMap(({ commands }) => commands)]);
    return line;
  }

  /** Adds the pipeline to the history. Returns the receiver of its replies, and of `setUpCount` replies before them. */
  #record(
    server: SimulatedServer,
    pipeline: SentPipeline,
    setUpCount: number,
    done: (hasSucceeded: boolean) => void,
  ): (reply: RespValue) => void {
    const world = this.#world;
    const { requests, answers } = pipeline;
    let replies = -setUpCount;
    let queuing: RespValue[] = [];
    this.#history.push(pipeline);
    return (reply) => {
      const { commands = [] } = requests[answers.length] ?? {};
      if (++replies < commands.length) return void queuing.push(reply);
      replies = 0;
      const [asked, answered] = [commands, reply].map((part) => JSON.stringify(part).slice(0, 200));
      world.log(`${pipeline.startUs}: ${asked} -> ${answered}`);
      if (isError(reply)) world.count(reply.message.includes("not executed") ? "not executed" : reply.prefix);
      answers.push({ reply, queuing, atUs: world.nowUs() });
      queuing = [];
      if (answers.length === requests.length) done(!answers.some((answer) => isError(answer.reply)));
      if (!isError(reply)) this.#servedUs.set(server.nodeId, world.nowUs());
    };
  }

  /** Callers come at their own pace to the lasting connections of a node. If the node is slow, that is a flood (C52). */
  #callTogether(server: SimulatedServer, client: Client): void {
    const { random, cluster, plan } = this.#world;
    const lines = this.#sharedLines.get(server) ?? [new SharedLine(server), new SharedLine(server)];
    this.#sharedLines.set(server, lines);
    const spreadUs = oneOf(random, [3000, plan.isOverloaded === true ? 200_000 : 20_000]);
    const outcomes: boolean[] = [];
    const done = (hasSucceeded: boolean): void => {
      if (outcomes.push(hasSucceeded) === CALLERS) client.done(outcomes.includes(true));
    };
    const call = (): void => {
      if (!server.isRunning) return;
      const line = oneOf(random, lines);
      const requests = Array.from({ length: 1 + random.below(2) }, () => this.#requests.any(this.#keys));
      const startUs = this.#world.nowUs();
      const pipeline: SentPipeline = { requests, order: "connection", startUs, behind: line.last, answers: [] };
      line.send(pipeline, this.#record(server, pipeline, 0, done));
    };
    for (let caller = 0; caller < CALLERS; caller++) cluster.time.after(random.below(spreadUs), call);
  }

  /** Each request waits for the one before it, because only a stored string moves into pages. */
  #renew(server: SimulatedServer, client: Client): void {
    const [history, requests] = [this.#history, this.#requests.renewals(oneOf(this.#world.random, this.#keys))];
    const next = (hasSucceeded: boolean): void => {
      if (requests.length === 0 || !hasSucceeded || history !== this.#history) client.done(hasSucceeded);
      else this.#send(server, requests.splice(0, 1), "connection", next);
    };
    next(true);
  }

  #load(server: SimulatedServer, client: Client): void {
    const name = this.#requests.value();
    server.talk([[["SCRIPT", "LOAD", `return '${name}'`]]], ([sha]) => {
      if (typeof sha === "string")
        this.#scripts.push({ name, sha, process: this.#world.cluster.host(client.nodeId).process });
      client.done(typeof sha === "string");
    });
  }

  /** The client ignores the reply of WATCH. Its own write must fail the transaction. */
  #watchKey(server: SimulatedServer, client: Client): void {
    const tooLong = this.#world.random.chance(0.2) ? ["k".repeat(20_000)] : [];
    const turns = [[["WATCH", "watched", ...tooLong]], [["PING"]], [["INCR", "watched"]], multi(["INCR", "watched"])];
    server.talk(turns, ([watch, , change, ...rest]) => {
      if (isError(watch)) this.#world.count("refused WATCH");
      if ((isError(watch) || !isError(change)) && Array.isArray(rest.at(-1)))
        this.#world.report("watch", `EXEC has ignored its WATCH, which got ${isError(watch) ? watch.message : "OK"}`);
      client.done(!isError(watch));
    });
  }

  /** Two connections each set a flag and then read that of the other. In order, they cannot both miss it. */
  #race(server: SimulatedServer, client: Client): void {
    const { random, cluster } = this.#world;
    const requests = this.#requests;
    const [x, y] = [`flag-${requests.value()}`, `flag-${requests.value()}`];
    const raise = (own: string, other: string): Request[] => [
      requests.set(own),
      get(other),
      requests.set(`${own}-done`),
    ];
    const rival = oneOf(random, hostsForClients(this.#world));
    const [other, its] = [this.#serverOf(rival), raise(y, x).slice(0, 2 + random.below(2))];
    const history = this.#history;
    cluster.time.after(random.below(2000), () => {
      if (history === this.#history) this.#send(other, its, "connection", () => undefined);
    });
    this.#send(server, raise(x, y), "connection", (hasSucceeded) => client.done(hasSucceeded));
  }

  #timed(server: SimulatedServer, client: Client): void {
    const world = this.#world;
    const startUs = world.nowUs();
    const { figures } = server.node.commits;
    const conflictsBefore = figures.conflicts;
    this.#send(server, [this.#requests.setBoth(this.#keys)], "connection", (hasSucceeded) => {
      // The wait for a turn behind commands that succeed does not count.
      const sinceUs = Math.max(startUs, (server.isNarrow && this.#servedUs.get(server.nodeId)) || 0);
      const tookMs = (world.nowUs() - sinceUs) / 1000;
      const wasPaused = (this.#pausedUs.get(client.nodeId) ?? -1) >= startUs;
      // A call that succeeds has made progress, and so may begin its last attempt much later. A lost attempt is progress
      // too, and so is a load that took long. After each, the call has its whole time again (C31).
      const requestMs = world.plan.tuning.requestMs ?? REQUEST_MS;
      const hasLost = figures.conflicts > conflictsBefore;
      const hasLoadedLate = (this.#loadedUs.get(server) ?? 0) - startUs > 1000 * requestMs * LONG_WORK_SHARE;
      const timeouts = PATIENCE + (hasSucceeded ? MOST_TIMEOUTS - 1 : Number(hasLost || hasLoadedLate));
      if (!wasPaused && tookMs > timeouts * requestMs + PAUSE_MS)
        world.report("time limit", `an MSET from ${startUs} at ${client.nodeId} was answered after ${tookMs} ms`);
      client.done(hasSucceeded);
    });
  }

  /** Without faults, each node knows all scripts and subscribers, and finishes the commands of a client that has left. */
  finish(client: Client): void {
    if (this.#world.older?.has(client.nodeId) === true) return client.done(true);
    const { cluster } = this.#world;
    this.#disturbance.chance = 0;
    const host = cluster.host(client.nodeId);
    const server = this.#serverOf(host);
    const scripts = this.#scripts.filter(({ process }) => cluster.members.some((member) => member.process === process));
    const list = `left-${this.#requests.value()}`;
    const leaving = server.connect(() => undefined);
    leaving.send(
      Array.from({ length: 4 }, () => [
        ["RPUSH", list, "x"],
        ["PUBLISH", CHANNEL, ""],
      ]).flat(),
    );
    leaving.close();
    const questions = [["LLEN", list], ["EVAL", PUBLISHING, "0"], ...scripts.map(({ sha }) => ["EVALSHA", sha, "0"])];
    host.process?.clock.after(60, () => {
      server.talk([questions], ([length, receivers, ...names]) => {
        this.#world.log(`last questions at ${host.id}: ${JSON.stringify([length, receivers, names])}`);
        this.#world.count("shared scripts", names.length);
        const isRight =
          length === 4 &&
          Number(receivers) >= cluster.members.filter(({ id }) => this.#world.older?.has(id) !== true).length &&
          scripts.every(({ name }, at) => names[at] === name);
        if (isRight) this.#send(server, this.#keys.map(get), "connection", (hasSucceeded) => client.done(hasSucceeded));
        else client.done(false);
      });
    });
  }

  waitsFor(): string | null {
    return this.#sharing.waitsFor();
  }

  check(): void {
    for (const pipelines of this.#histories) judgePipelines(pipelines, this.#deliveries, this.#world);
  }
}
