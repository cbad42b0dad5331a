/** Questions about the clients of all nodes. A node that does not answer is left out. */
import { z } from "zod";
import { encodeMessage } from "../../services/common/node-message.js";
import type { Services } from "../../services/services.js";
import { type AccessLog, accessEntryShape } from "./access-log.js";
import type { Client } from "./client.js";
import type { SlowLog } from "./slow-log.js";

const SILENCE_MS = 3000;
/** Of each node. */
const MAX_LISTED = 200;
const MAX_SLOW = 100;
const MAX_TEXT = 128;

const requestShape = z.discriminatedUnion("call", [
  z.object({ call: z.literal(["log", "reset-log", "slow"]) }),
  z.object({ call: z.literal("list"), id: z.number().optional() }),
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
const answerShape = z
  .object({ log: z.array(accessEntryShape), clients: z.array(clientShape), total: whole, slow: z.array(slowShape) })
  .partial();
type Answer = z.infer<typeof answerShape>;

interface Server {
  readonly config: { readonly nodeId: string };
  readonly clients: ReadonlySet<Client>;
  readonly accessLog: AccessLog;
  readonly slowLog: SlowLog;
}

export class ClusterClients {
  readonly #server: Server;
  #peers: Pick<Services, "calls" | "others"> | null = null;

  constructor(server: Server) {
    this.#server = server;
  }

  attach(peers: Services): void {
    this.#peers = peers;
    peers.calls.serve("clients", requestShape, (request) => Promise.resolve(this.serve(request)));
  }

  /** By node, beginning with this one. */
  async ask(request: Request): Promise<ReadonlyMap<string, Answer>> {
    const own = this.serve(request);
    const peers = this.#peers;
    const others = await peers?.calls.query("clients", peers.others(), encodeMessage(request), answerShape, SILENCE_MS);
    return new Map([[this.#server.config.nodeId, own], ...(others ?? [])]);
  }

  serve(request: Request): Answer {
    const { accessLog, clients, slowLog } = this.#server;
    if (request.call === "slow") return { slow: slowLog.entries.slice(0, MAX_SLOW) };
    if (request.call === "reset-log") accessLog.entries = [];
    if (request.call !== "list") return { log: accessLog.entries };
    const wanted = [...clients].filter(({ id }) => id === (request.id ?? id));
    return { clients: wanted.slice(0, MAX_LISTED).map(reportOf), total: wanted.length };
  }
}

function reportOf(client: Client): z.infer<typeof clientShape> {
  return {
    id: client.id,
    address: client.remoteAddress,
    user: client.user?.name ?? null,
    name: client.name.slice(0, MAX_TEXT),
    library: `${client.libName} ${client.libVersion}`.slice(0, MAX_TEXT).trim(),
    command: client.lastCommand,
    database: client.database,
    ageMs: Date.now() - client.connectedAtMs,
    idleMs: Math.max(0, Date.now() - client.lastInputMs),
  };
}
