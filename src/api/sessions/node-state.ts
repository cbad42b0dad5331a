/** What a node reports to one client about itself and its cluster, in answer to "hello" and "ping". */
import { PROTOCOL_VERSION } from "../../base/levels.ts";
import type { KnownMap } from "../../node/index.ts";
import type { ClientPort } from "../../services/hosted-node.ts";
import type { NodeState } from "../client/protocol.ts";
import type { ServingNode } from "../node/serving.ts";
import { routesOf } from "./routes.ts";

/** A client takes a node that is silent for longer for a slow one. */
const LINEAGE_WAIT_MS = 400;

export class NodeStates {
  readonly #node: ServingNode;
  readonly #port: ClientPort;
  /** Addresses change without a new version of the map. */
  #sentNodes: KnownMap["nodes"] | null = null;

  constructor(node: ServingNode, port: ClientPort) {
    this.#node = node;
    this.#port = port;
  }

  /** Before the first state. The first client of a node waits a moment for the lineage. */
  async prepare(isReady: boolean): Promise<void> {
    const { clients, clock } = this.#node;
    if (clients.lineage.name !== null || !isReady) return;
    await new Promise<void>((resolve) => {
      const timer = clock.after(LINEAGE_WAIT_MS, resolve);
      void clients.lineage.learn().then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  next(routesVersion: unknown, isReady: boolean): NodeState {
    const { clients, service, maxValueBytes } = this.#node;
    const [{ wallMs, refusal }, layout] = [service.now(), clients.layout()];
    const hasNews = layout !== null && (layout.version > Number(routesVersion) || layout.nodes !== this.#sentNodes);
    if (hasNews) this.#sentNodes = layout.nodes;
    void clients.lineage.learn();
    return {
      node: clients.nodeId,
      isReady,
      wallMs: refusal === null ? wallMs : null,
      maxValueBytes: maxValueBytes(),
      routes: hasNews ? routesOf(layout, this.#port) : null,
      lineage: clients.lineage.name,
      protocol: PROTOCOL_VERSION,
      callLimits: clients.callLimits(),
    };
  }
}
