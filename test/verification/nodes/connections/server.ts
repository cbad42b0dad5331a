/** The real Redis server on a simulated process. Only its sockets, and the thread around its Lua, are simulated. */
import { EventEmitter } from "node:events";
import type { Worker } from "node:worker_threads";
import { pino } from "pino";
import type { Budget } from "../../../../src/base/budget.ts";
import { every } from "../../../../src/base/clock.ts";
import { Random } from "../../../../src/base/random.ts";
import type { ServerConfig } from "../../../../src/config/index.ts";
import type { ByteStream } from "../../../../src/net/byte-stream.ts";
import type { OpenedGroups } from "../../../../src/node/open-groups.ts";
import { limitsFrom } from "../../../../src/redis/limits.ts";
import { CommandTable } from "../../../../src/redis/plans/command-table.ts";
import type { WorkerSettings } from "../../../../src/redis/scripts/protocol.ts";
import { ScriptRuns } from "../../../../src/redis/scripts/script-runs.ts";
import { SHORT_LIMITS, ShortRuns } from "../../../../src/redis/scripts/short-runs.ts";
import { guestCalls } from "../../../../src/server/calls/program-call.ts";
import { COMMANDS } from "../../../../src/server/commands/commands.ts";
import { Dispatcher } from "../../../../src/server/commands/dispatch.ts";
import { Connection } from "../../../../src/server/connection/connection.ts";
import { connectNode } from "../../../../src/server/server.ts";
import { DEFAULT_ROUNDS } from "../../../../src/server/state/round-tuning.ts";
import { ServerContext } from "../../../../src/server/state/server-context.ts";
import { simulatedPlatform } from "../../../../src/services/common/platform.ts";
import { type Host, type NodeProcess, REQUEST_MS, type SimulatedNodes } from "../../../../src/sim/nodes.ts";
import { PLAIN_BYTES } from "../../../../src/values/structures/tree-split.ts";
import type { RespValue } from "../../../support/reply.ts";
import { decodeReply, encodeCommand, plainValue, ReplySplitter } from "../../../support/resp.mjs";
import { oneOf } from "../../draw.ts";
import { NodeBackups } from "../backups/node-backups.ts";
import type { World } from "../profile.ts";
import { runTask } from "../../../../src/base/task.ts";

export type Words = readonly string[];
/** A long string and its name fit into one page (C40). */
export const MAX_VALUE_BYTES = PLAIN_BYTES + 2048;

/** A login needs promises, which do not run within a seed. So connections begin with their user. */
const password = { hash: Buffer.alloc(1) };
const FEW_PENDING = 2;
const USERS = [
  { name: "app", role: "admin", password },
  { name: "tenant", role: "write", rules: "~tenant:* &tenant:*", password },
];

const OWN = {
  COMMANDS,
  CommandTable,
  Connection,
  connectNode,
  Dispatcher,
  guestCalls,
  limitsFrom,
  ScriptRuns,
  ServerContext,
  ShortRuns,
  simulatedPlatform,
};
const MODULES = [
  ...["server/commands/commands", "redis/plans/command-table", "server/connection/connection", "server/server"],
  ...["server/commands/dispatch", "redis/limits", "redis/scripts/script-runs", "server/state/server-context"],
  "services/common/platform",
  "server/calls/program-call",
  "redis/scripts/short-runs",
];

const log = pino({ level: "silent" });

/** Nodes of an earlier release only vote and host calls, because the checkers know the present rules of a connection. */
export function hostsForClients({ cluster, older }: World): Host[] {
  return cluster.hosts.filter(({ id, process }) => process?.opened && older?.has(id) !== true);
}

/** A history must have few clients and be short. So these count as many, and the brake needs no debt that has grown for seconds. */
function lowerThresholds({ admission: { flow }, clock }: ServerContext, budget: Budget, random: Random): void {
  flow.leastCrowd = 1 + random.below(3);
  // These stand for busy connections outside the history, so the crowd lasts. At other nodes it comes and goes.
  flow.backlogs += oneOf(random, [0, 20]);
  flow.manyClients = oneOf(random, [1, 1, 2]);
  every(clock, 100, () => (budget.brakeTicks = oneOf(random, [0, 2, 60])));
}

export const ENDINGS = ["leave", "end", "destroy"] as const;

/** The client's end of a connection. */
export interface Line {
  /** The bytes arrive in pieces, with short pauses between them. */
  send(commands: readonly Words[]): void;
  /** In one piece, without a delay. */
  sendAtOnce(commands: readonly Words[]): void;
  /** Takes effect behind the bytes that were sent. */
  close(): void;
  /** The same for an end that the server chooses. */
  endBy(ending: (typeof ENDINGS)[number]): void;
}

export class SimulatedServer {
  readonly nodeId: string;
  readonly node: OpenedGroups["node"];
  readonly #world: World;
  readonly #process: NodeProcess;
  readonly #context: ServerContext;
  readonly #dispatcher: Dispatcher;
  readonly #random: Random;
  readonly #code: typeof OWN;
  #connections = 0;
  #backups: NodeBackups | null = null;

  /** For a moment it answers as during recovery. Then `onAttached` is called. */
  constructor(
    world: World,
    { id, self }: Host,
    process: NodeProcess,
    opened: OpenedGroups,
    onAttached: () => void,
    limits: "drawn" | "usual" = "drawn",
    overloadMs = world.plan.isOverloaded === true ? oneOf(world.random, [0, 0, 20]) : undefined,
    maxValueBytes = MAX_VALUE_BYTES,
  ) {
    const random = (this.#random = new Random(world.random.next32()));
    const code = (this.#code = world.older?.has(id) === true ? (world.older.load(...MODULES) as typeof OWN) : OWN);
    // The ports and the disks of a configuration are not used here.
    const config = {
      ...world.cluster.configured,
      ...{ clusterId: "sim", nodeId: id, peer: self.peer, users: USERS, mode: "standalone" },
      storage: { maxValueBytes },
      timeouts: { requestMs: world.plan.tuning.requestMs ?? REQUEST_MS, overloadMs },
      limits: {
        maxClients: 100,
        maxPending: limits === "usual" ? 4096 : oneOf(random, [FEW_PENDING, 4096, 4096]),
        maxOutputBytes: Math.max(1 << 20, 16 * maxValueBytes),
      },
    } as unknown as ServerConfig;
    const commands = new code.CommandTable(code.COMMANDS);
    const context = new code.ServerContext(
      config,
      code.limitsFrom(config),
      commands,
      null,
      code.simulatedPlatform(process.clock, random),
    );
    if (limits === "drawn" && random.chance(0.3)) {
      const few = (): number => 2 + random.below(3);
      context.rounds = { ...context.rounds, pendingReplies: 2 * few(), commands: few(), keys: few(), manyReads: few() };
    }
    if (limits === "drawn")
      context.rounds = { ...context.rounds, lingerShare: oneOf(random, [DEFAULT_ROUNDS.lingerShare, 2]) };
    if (world.plan.isOverloaded === true && code === OWN) lowerThresholds(context, opened.node.budget, random);
    // Simulated input takes no time, so it would never use up its share of the event loop.
    const take = context.inputShare.take.bind(context.inputShare);
    let inputs = 0;
    context.inputShare.take = (one, nowUs) => take(one, nowUs) && (++inputs % 16 > 0 || take(one, Infinity));
    context.scripts.newWorker = (settings) => this.#newWorker(settings);
    context.scripts.newShortRuns = (settings) => {
      const steps = limits === "usual" ? SHORT_LIMITS.steps : oneOf(random, [0, random.below(30), SHORT_LIMITS.steps]);
      const pageSeed = settings.pageSeed.map(() => random.below(256));
      return new code.ShortRuns({ ...settings, pageSeed }, process.clock, { ...SHORT_LIMITS, steps });
    };
    this.nodeId = id;
    this.node = opened.node;
    this.#world = world;
    this.#process = process;
    this.#context = context;
    this.#dispatcher = new code.Dispatcher(context, commands);
    process.clock.after(random.below(40), () => {
      // The server's own answer needs promises, which do not run within a seed.
      const { whyNeeded } = opened.map;
      context.node = code.connectNode(context, { ...opened, service: opened.node }, log);
      context.node.executor.unpack = code.guestCalls(context);
      opened.map.whyNeeded = whyNeeded;
      if (code === OWN) this.#backups = new NodeBackups(world, process, context.node, context.admission);
      onAttached();
    });
  }

  /** From now on it has the users of the cluster, besides its own. Call it when it is attached. */
  shareUsers(): void {
    const { node, users } = this.#context;
    const { clock, opened } = this.#process;
    if (node !== null && this.#code === OWN)
      runTask(clock, users.load({ ...node, service: this.node, notes: opened?.notes }));
  }

  knows(user: string): boolean {
    return this.#context.users.find(user) !== null;
  }

  /** It takes so few operations at once that clients wait for their turn. */
  get isNarrow(): boolean {
    return this.#context.config.limits.maxPending === FEW_PENDING;
  }

  /** Null for a short time after the start. */
  get services(): ServerContext["node"] {
    return this.#context.node;
  }

  /** Null for a short time after the start, and at a node of an earlier release. */
  get backups(): NodeBackups | null {
    return this.#backups;
  }

  get counters(): ServerContext["counters"] {
    return this.#context.counters;
  }

  get isRunning(): boolean {
    return this.#world.cluster.host(this.nodeId).process === this.#process;
  }

  #after(us: number, run: () => void): void {
    this.#world.cluster.time.after(us, () => this.#process.events.enter(run));
  }

  #newWorker(settings: WorkerSettings): Worker {
    const pageSeed = settings.pageSeed.map(() => this.#random.below(256));
    const runs = new this.#code.ScriptRuns({ ...settings, pageSeed }, this.#process.clock);
    const worker = new EventEmitter();
    const answer = (message: unknown): void =>
      this.#after(this.#random.below(500), () => worker.emit("message", message));
    const postMessage = (message: Parameters<ScriptRuns["answer"]>[0]): void =>
      answer(structuredClone(runs.answer(structuredClone(message))));
    answer("ready");
    return Object.assign(worker, {
      postMessage,
      unref: () => undefined,
      terminate: () => undefined,
    }) as unknown as Worker;
  }

  /** Sends each list of commands when the one before is answered. They are part of no history. */
  talk(turns: readonly (readonly Words[])[], done: (replies: readonly RespValue[]) => void, user?: string): void {
    const replies: RespValue[] = [];
    let [turn, awaited] = [0, 0];
    const next = (): void => {
      const commands = turns[turn++];
      awaited += commands?.length ?? 0;
      if (commands !== undefined) return line.send(commands);
      line.close();
      done(replies);
    };
    const onReply = (reply: RespValue): void => {
      if (replies.push(reply) === awaited) next();
    };
    const line = this.connect(onReply, undefined, user);
    next();
  }

  connect(onReply: (reply: RespValue) => void, onClosed: () => void = () => undefined, user = "app"): Line {
    const [context, random] = [this.#context, this.#random];
    const stream = new SimulatedStream(onReply, (run) => this.#after(1, run));
    const connection = new this.#code.Connection(
      ++this.#connections,
      "single",
      stream as unknown as ByteStream,
      context,
      this.#dispatcher,
      () => {
        context.clients.delete(connection);
        context.feed.subscriptions.forget(connection);
        onClosed();
      },
    );
    if (this.#code === OWN) this.#countStates(connection);
    context.clients.add(connection);
    connection.authenticateAs(context.users.find(user));
    let lastUs = 0;
    const arrive = (run: () => void): void => {
      lastUs = Math.max(lastUs, this.#world.nowUs()) + 1 + random.below(oneOf(random, [20, 2000]));
      this.#after(lastUs - this.#world.nowUs(), run);
    };
    const send = (commands: readonly Words[]): void => {
      const pieces = random.chance(0.3) ? commands.map(encodeCommand) : [Buffer.concat(commands.map(encodeCommand))];
      for (const piece of pieces) {
        const cut = random.chance(0.3) ? random.below(piece.length) : 0;
        if (cut > 0) arrive(() => stream.onBytes(piece.subarray(0, cut), false));
        arrive(() => stream.onBytes(piece.subarray(cut), false));
      }
    };
    const sendAtOnce = (commands: readonly Words[]): void =>
      this.#after(1, () => stream.onBytes(Buffer.concat(commands.map(encodeCommand)), false));
    return {
      send,
      sendAtOnce,
      close: () => arrive(stream.socket.destroy),
      endBy: (ending) => arrive(() => connection[ending]()),
    };
  }

  #countStates({ state }: Connection): void {
    const counting =
      <State extends string>(change: (next: State) => void) =>
      (next: State): void => {
        this.#world.count(`connection ${next}`);
        change(next);
      };
    this.#world.count(`connection ${state.phase}`);
    state.enter = counting(state.enter.bind(state));
    state.setInput = counting(state.setInput.bind(state));
  }
}

/** The code of servers that need not be of this checkout, and their longest value. */
export interface OtherServers {
  readonly load: (...modules: string[]) => unknown;
  readonly maxValueBytes: number;
}

/** Gives each open node a server with the product's defaults, outside a run of a profile. */
export function attachServers(cluster: SimulatedNodes, random: Random, other?: OtherServers): SimulatedServer[] {
  const parts = { random, cluster, plan: { tuning: {} }, nowUs: () => cluster.time.nowUs, count: () => undefined };
  const world = { ...parts, older: other && { has: () => true, load: other.load } } as unknown as World;
  const servers = cluster.hosts.flatMap((host) =>
    host.process?.opened
      ? new SimulatedServer(
          world,
          host,
          host.process,
          host.process.opened,
          () => undefined,
          "usual",
          undefined,
          other?.maxValueBytes,
        )
      : [],
  );
  cluster.runUntil(() => false, 100);
  return servers;
}

/** Its client reads at once. A pause has no effect, which a connection must tolerate for bytes that are under way. */
class SimulatedStream {
  readonly socket: EventEmitter & { readonly destroy: () => void; readonly end: () => void };
  readonly waitingBytes = 0;
  onBytes: ByteStream["onBytes"] = () => undefined;
  readonly pause = (): void => undefined;
  readonly resume = (): void => undefined;
  readonly takeHeld = (): Buffer[] => [];
  readonly #splitter: ReplySplitter;
  #isClosed = false;

  constructor(onReply: (reply: RespValue) => void, later: (run: () => void) => void) {
    const destroy = (): void => {
      if (!this.#isClosed) later(() => this.socket.emit("close"));
      this.#isClosed = true;
    };
    this.socket = Object.assign(new EventEmitter(), { destroy, end: destroy });
    this.#splitter = new ReplySplitter((bytes, from, to) => {
      const reply = plainValue(decodeReply(bytes.subarray(from, to)));
      later(() => onReply(reply));
    });
  }

  write(bytes: Uint8Array, from?: number, to?: number): void {
    if (!this.#isClosed) this.#splitter.push(Buffer.from(bytes.subarray(from, to)));
  }

  writeAll(parts: readonly Uint8Array[]): void {
    for (const part of parts) this.write(part);
  }
}
