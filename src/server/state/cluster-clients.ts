/** Questions about the clients of all nodes. A node that does not answer is left out. */
import { z } from "zod";
import { decodeMessage, encodeMessage } from "../../services/common/node-message.ts";
import type { Services } from "../../services/services.ts";
import { type AccessLog, accessEntryShape } from "./access-log.ts";
import { type AnyClient, type AnyClientFacts, speaksRedis } from "./client.ts";
import { userNameOf } from "./client-lines.ts";
import type { SlowLog } from "./slow-log.ts";

const SILENCE_MS = 3000;
const [KILL_SILENCE_MS, KILL_PAUSE_MS] = [1000, 100];
/** The clocks of two nodes differ in speed. */
const SLOWEST_RATE = 0.99;
/** Of each node. */
const MAX_LISTED = 200;
const MAX_SLOW = 100;
const MAX_TEXT = 128;

/** What CLIENT KILL can select by, each with its value for a client. */
const KILL_FIELDS = ["id", "addr", "laddr", "type", "user"] as const;
export type KillFilter = [field: (typeof KILL_FIELDS)[number], value: string];

export function matchesAll(client: AnyClientFacts, filters: readonly KillFilter[]): boolean {
  const [id, type] = [String(client.id), speaksRedis(client) && client.subscriptions > 0 ? "pubsub" : "normal"];
  const values = { id, type, addr: client.remoteAddress, laddr: client.localAddress, user: userNameOf(client) };
  return filters.every(([field, value]) => values[field] === value);
}

const requestShape = z.discriminatedUnion("call", [
  z.object({ call: z.literal(["log", "reset-log", "slow"]) }),
  z.object({ call: z.literal("list"), id: z.number().optional() }),
  z.object({
    call: z.literal("kill"),
    filters: z.array(z.tuple([z.enum(KILL_FIELDS), z.string()])),
    ageMs: z.number(),
  }),
]);
type Request = z.infer<typeof requestShape>;

const [text, whole] = [z.string(), z.int()];
const clientShape = z.object({
  ...{ id: whole, address: text, user: text.nullable(), name: text, library: text, command: text },
  ...{ database: whole, ageMs: whole, idleMs: whole },
});
const slowShape = z.object({
  ...{ id: whole, atSeconds: whole, durationUs: z.number(), words: z.array(text).readonly() },
  ...{ address: text, clientName: text, user: text.optional() },
});
const slowGroupShape = z.object({ name: text, count: whole, sumUs: z.number(), slowest: slowShape });
const answerShape = z
  .object({
    log: z.array(accessEntryShape),
    clients: z.array(clientShape),
    total: whole,
    slow: z.array(slowShape),
    slowGroups: z.array(slowGroupShape),
  })
  .partial();
type Answer = z.infer<typeof answerShape>;
export type ClientAnswers = ReadonlyMap<string, Answer>;

interface Server {
  readonly config: { readonly nodeId: string };
  readonly clients: Iterable<AnyClient>;
  readonly accessLog: AccessLog;
  readonly slowLog: SlowLog;
}

type Peers = Pick<Services, "calls" | "others" | "clock" | "background">;

interface KillOrder {
  readonly node: string;
  readonly filters: KillFilter[];
  /** Later connections are spared. */
  readonly tick: number;
}

export class ClusterClients {
  readonly #server: Server;
  #peers: Peers | null = null;
  /** The orders that their nodes have not confirmed. A later one replaces an equal one. */
  readonly #kills = new Map<string, KillOrder>();

  constructor(server: Server) {
    this.#server = server;
  }

  attach(peers: Services): void {
    this.#peers = peers;
    peers.calls.serve("clients", requestShape, (request) => Promise.resolve(this.serve(request)));
  }

  /** By node, beginning with this one. */
  async ask(request: Request): Promise<ClientAnswers> {
    const own = this.serve(request);
    const peers = this.#peers;
    const others = await peers?.calls.query("clients", peers.others(), encodeMessage(request), answerShape, SILENCE_MS);
    return new Map([[this.#server.config.nodeId, own], ...(others ?? [])]);
  }

  /** Closes connections at the other nodes, and counts them. A node that does not answer is asked again until it does. */
  async killElsewhere(filters: KillFilter[]): Promise<number> {
    const peers = this.#peers;
    if (peers === null) return 0;
    const tick = peers.clock.tick();
    const counts = peers.others().map(
      (node) =>
        new Promise<number>((resolve) => {
          const order = { node, filters, tick };
          this.#kills.set(JSON.stringify([node, filters]), order);
          this.#sendKill(peers, order, resolve);
        }),
    );
    return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
  }

  #sendKill(peers: Peers, order: KillOrder, onCount: (closed: number) => void): void {
    const { node, filters, tick } = order;
    const name = JSON.stringify([node, filters]);
    const request: Request = { call: "kill", filters, ageMs: peers.clock.tick() - tick };
    peers.calls.ask("clients", [node], encodeMessage(request), KILL_SILENCE_MS, (answers) => {
      const answer = answers.get(node);
      onCount((answer && decodeMessage(answerShape, answer)?.total) ?? 0);
      if (this.#kills.get(name) !== order) return;
      if (answer !== undefined || !peers.others().includes(node)) this.#kills.delete(name);
      else peers.background.after(KILL_PAUSE_MS, () => this.#sendKill(peers, order, () => undefined));
    });
  }

  serve(request: Request): Answer {
    const { accessLog, clients, slowLog } = this.#server;
    if (request.call === "slow")
      return { slow: slowLog.entries.slice(0, MAX_SLOW), slowGroups: slowLog.groupsAt(Date.now() / 1000) };
    if (request.call === "kill") {
      const tick = (this.#peers?.clock.tick() ?? 0) - request.ageMs * SLOWEST_RATE + 1;
      const found = [...clients].filter(
        (client) => client.connectedTick <= tick && matchesAll(client, request.filters),
      );
      for (const client of found) client.dismiss();
      return { total: found.length };
    }
    if (request.call === "reset-log") accessLog.entries = [];
    if (request.call !== "list") return { log: accessLog.entries };
    const wanted = [...clients].filter(({ id }) => id === (request.id ?? id));
    return { clients: wanted.slice(0, MAX_LISTED).map(reportOf), total: wanted.length };
  }
}

function reportOf(client: AnyClient): z.infer<typeof clientShape> {
  return {
    id: client.id,
    address: client.remoteAddress,
    user: client.isPeer ? userNameOf(client) : (client.user?.name ?? null),
    name: client.name.slice(0, MAX_TEXT),
    library: `${client.libName} ${client.libVersion}`.slice(0, MAX_TEXT).trim(),
    command: client.lastCommand,
    database: client.database,
    ageMs: client.ageMs,
    idleMs: client.idleMs,
  };
}
