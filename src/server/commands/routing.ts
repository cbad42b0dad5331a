/**
 * Redirects cluster clients. Most of them ask for the masters again only after -MOVED or a lost connection. So a node also
 * redirects keys that it could serve, if another member of the group is their master.
 */
import { slotOfKey } from "../../map/index.ts";
import type { GroupInUse } from "../../node/index.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import { type ErrorPlan, error } from "../../redis/plans/data-plan.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { ClientFacts } from "../state/client.ts";
import { hasOneMaster, listedSlots, rangeAt } from "../state/cluster-view.ts";
import type { ServerContext } from "../state/server-context.ts";

const CROSSSLOT = error("CROSSSLOT Keys in request don't hash to the same slot");
/** After this time, all nodes name the new master of a slot, and a redirected client has asked one of them. */
const AGREED_MS = 1000;
/** A client that was spared a redirection has shown an old map. For so long, KEYS lists what it expects. */
const OLD_MAP_MS = 60_000;
/** These pass a -MOVED within a pipeline on to the application, and keep their old map. */
const FAILS_PIPELINES = /^(ioredis|iovalkey|jedis)/;

export interface RoutedClient extends ClientFacts {
  routedTick: number;
  /** The present command has not arrived together with others. */
  readonly isCommandAlone: boolean;
}

export class Routing {
  readonly #context: ServerContext;
  /** The group of each slot when `#own` was computed. */
  #bySlot: readonly GroupInUse[] | null = null;
  /** For each slot, whether this node serves it. Null: the node serves all slots. */
  #own: boolean[] | null = null;
  readonly #lastRedirections = new WeakMap<RoutedClient, { readonly slot: number; readonly tick: number }>();
  readonly #oldUntilTicks = new WeakMap<RoutedClient, number>();

  constructor(context: ServerContext) {
    this.#context = context;
  }

  #ownSlots(): readonly boolean[] | null {
    const { layout, config } = this.#context;
    if (layout.bySlot === this.#bySlot) return this.#own;
    const own = layout.groupsWith(config.nodeId);
    this.#bySlot = layout.bySlot;
    this.#own = own.length === layout.groups.length ? null : layout.bySlot.map((group) => own.includes(group));
    // Slots that are moving to a group of this node count as its own, because clients can learn of the takeover before
    // this node does.
    for (const { first, last, to } of layout.moving) {
      if (layout.membersOf(to).includes(config.nodeId)) this.#own?.fill(true, first, last + 1);
    }
    return this.#own;
  }

  /** -MOVED or -CROSSSLOT for keys of another node; null: this node serves the command. */
  refusal(command: Command, args: Arguments, client: RoutedClient): ErrorPlan | null {
    const { knowsCluster, audience, watch } = client;
    const own = this.#ownSlots();
    const usesShares = audience === "cluster" && !hasOneMaster(this.#context);
    if ((own === null && !usesShares) || command.spec.keys.length === 0) return null;
    const passesOn = audience === "single" || command.spec.name !== "plog";
    // A client is not redirected between WATCH and EXEC, even if the slot has moved meanwhile. The node that has read
    // the watched version completes the transaction.
    const mayFollow = knowsCluster && watch === null;
    if (passesOn && !mayFollow && this.#context.service?.servesAllKeys === true) return null;
    let first = -1;
    let isElsewhere = false;
    let isOneSlot = true;
    for (const index of command.keyIndexes(args)) {
      const slot = slotOfKey(args.bytes(index));
      if (first < 0) first = slot;
      else if (slot !== first) isOneSlot = false;
      if (own !== null && own[slot] !== true) isElsewhere = true;
    }
    if (isElsewhere) return isOneSlot ? this.#moved(first) : CROSSSLOT;
    if (!usesShares || !passesOn || !isOneSlot || first < 0) return null;
    return this.#belongsAtMaster(first, command, client) ? this.#moved(first) : null;
  }

  /** For a slot that this node serves. */
  #belongsAtMaster(slot: number, command: Command, client: RoutedClient): boolean {
    const context = this.#context;
    const [share, tick] = [listedSlots(context), context.clock.tick()];
    // A redirection would break a transaction.
    if (client.queuedCommands !== null || command.spec.name === "watch") return false;
    // Older releases of those clients give no name.
    const isFragile = client.libName === "" || FAILS_PIPELINES.test(client.libName);
    const mayBeCurrent = !isFragile || (client.isCommandAlone && tick >= (this.#oldUntilTicks.get(client) ?? 0));
    if (mayBeCurrent) client.routedTick = Math.max(client.connectedTick, tick - AGREED_MS);
    if (share?.[slot] === true || tick < context.pastShares.endTickOf(slot) + AGREED_MS) return false;
    if (share === null && command.role === "read") return false; // as a replica in Redis
    // Nodes can disagree on who stands in. But none redirects its own share, so no client is sent in a circle.
    if (rangeAt(context, slot)?.isLent !== false) return false;
    if (context.layout.bySlot[slot]?.members.includes(context.config.nodeId) !== true) return false;
    const isRedirected = !isFragile || this.#isHarmless(slot, client, tick);
    this.#oldUntilTicks.set(client, isRedirected ? 0 : tick + OLD_MAP_MS);
    if (!isRedirected) client.routedTick = client.connectedTick;
    return isRedirected;
  }

  /** One redirection is enough. Later commands of its slot follow it, or they would overtake it. */
  #isHarmless(slot: number, client: RoutedClient, tick: number): boolean {
    const last = this.#lastRedirections.get(client);
    if (last !== undefined && tick < last.tick + AGREED_MS) return last.slot === slot;
    if (client.isCommandAlone) this.#lastRedirections.set(client, { slot, tick });
    return client.isCommandAlone;
  }

  #moved(slot: number): ErrorPlan | null {
    const [to] = rangeAt(this.#context, slot)?.members ?? [];
    return to === undefined ? null : error(`MOVED ${slot} ${to.host}:${to.port}`);
  }
}
