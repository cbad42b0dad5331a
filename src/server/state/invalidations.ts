/** Brings an invalidation to the connection that asked for it, or to the one that it has named, which can be at another node. */
import { z } from "zod";
import { writeData } from "../../redis/plans/reply-data.ts";
import { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import type { NodeCalls } from "../../services/common/node-calls.ts";
import { encodeMessage } from "../../services/common/node-message.ts";
import type { Client } from "./client.ts";
import type { Invalidation, Tracker } from "./tracker.ts";

const SILENCE_MS = 3000;
const CHANNEL = "__redis__:invalidate";

const messageShape = z.object({ id: z.number(), names: z.array(z.string()).nullable() });

/** Not the writer of replies, because a key can change in the middle of a reply. */
const out = new ReplyWriter();

function push(client: Client, ...parts: readonly (string | number | Invalidation)[]): void {
  out.resp3 = client.resp3;
  out.push(parts.length);
  for (const part of parts) writeData(out, part, "latin1");
  client.push(out.take());
}

export class Invalidations {
  readonly #clients: Iterable<Client>;
  /** Saves a search among all clients. */
  readonly #targets = new Map<number, Client>();
  #calls: NodeCalls | null = null;

  constructor(clients: Iterable<Client>) {
    this.#clients = clients;
  }

  attach(calls: NodeCalls): void {
    this.#calls = calls;
    calls.serve("invalidate", messageShape, ({ id, names }) => Promise.resolve(this.#redirect(id, names)));
  }

  forget({ id }: Client): void {
    this.#targets.delete(id);
  }

  /** Sends what waits for this connection of REDIRECT. No reply may be half written. */
  hurry(id: number): void {
    const target = this.#targets.get(id);
    if (target?.tracker === null && target.pendingOutputBytes > 0) target.flush();
  }

  send(client: Client, tracker: Tracker, names: Invalidation): void {
    const { redirect } = tracker.options;
    if (redirect === null) {
      if (client.resp3) push(client, "invalidate", names);
      return;
    }
    const { id, node } = redirect;
    const onSent = (isFound: boolean | undefined): void => {
      if (isFound === undefined) client.destroy(); // the only way left to tell the client
      if (isFound !== false) return;
      tracker.isRedirectBroken = true;
      if (client.resp3) push(client, "tracking-redir-broken", id);
    };
    if (node === null || tracker.isRedirectBroken) onSent(!tracker.isRedirectBroken && this.#redirect(id, names));
    else {
      const asked = this.#calls?.query("invalidate", [node], encodeMessage({ id, names }), z.boolean(), SILENCE_MS);
      void asked?.then((answers) => onSent(answers.get(node)));
    }
  }

  /** False: this node has no such connection. */
  #redirect(id: number, names: Invalidation): boolean {
    const target = this.#targets.get(id) ?? [...this.#clients].find((one) => one.id === id);
    if (target === undefined || target.isEnding) return false;
    this.#targets.set(id, target);
    if (target.resp3) push(target, "invalidate", names);
    else if (target.subscriptions > 0) push(target, "message", CHANNEL, names);
    return true;
  }
}
