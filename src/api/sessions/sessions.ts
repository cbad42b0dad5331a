/** The clients of one node. It accepts their connections, reports changes to those that follow them, and sends them away at the end. */
import { type Clock, every, type TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { Wire } from "../../net/sockets.ts";
import type { ClientPort, HostedNode } from "../../services/hosted-node.ts";
import { PrefixTree } from "../../services/keys/prefix-tree.ts";
import type { ChangeReceiver } from "../../services/notifications/change-streams.ts";
import { OpenNode } from "../node/open-node.ts";
import { serveHosted } from "../node/serving.ts";
import { Session, type SessionOwner } from "./session.ts";

/** Further connections are closed at once, until some have logged in. Their clients try again. */
const MOST_STRANGERS = 1024;
const BEAT_MS = 1000;
/** `isReady` is dear, and each client asks several times a second. */
const READY_MS = 20;

export class Sessions implements SessionOwner, ChangeReceiver {
  readonly open: OpenNode;
  readonly #clock: Clock;
  readonly #all = new Set<Session>();
  readonly #strangers = new Set<Session>();
  readonly #byPrefix = new PrefixTree<Session>();
  readonly #following = new Set<Session>();
  #unwatch: (() => void) | null = null;
  #timer: TimerHandle | null = null;
  #ready = { tick: -Infinity, isReady: false };
  #isClosed = false;

  constructor(open: OpenNode) {
    this.open = open;
    this.#clock = open.node.clock;
    open.node.clients.serve({ accept: (wire, port) => this.#accept(wire, port), dropAll: () => this.#dropAll() });
  }

  #accept(wire: Wire, port: ClientPort): void {
    const session = new Session(wire, port, this);
    this.#all.add(session);
    this.#strangers.add(session);
    this.#timer ??= every(this.#clock, BEAT_MS, () => {
      for (const one of this.#all) one.beat();
    });
    if (this.#isClosed || this.#strangers.size > MOST_STRANGERS) session.cut();
  }

  isReady(): boolean {
    const tick = this.#clock.tick();
    if (tick - this.#ready.tick >= READY_MS)
      this.#ready = { tick, isReady: this.open.failure === null && this.open.node.isReady() };
    return this.#ready.isReady;
  }

  onLogin(session: Session): void {
    this.#strangers.delete(session);
  }

  follow(session: Session, prefix: Key): void {
    this.#byPrefix.add(prefix, session);
    this.#following.add(session);
    this.#unwatch ??= this.open.node.feed.watch(this);
  }

  unfollow(session: Session, prefix: Key, isLast: boolean): void {
    this.#byPrefix.delete(prefix, session);
    if (isLast) this.#following.delete(session);
    if (this.#following.size > 0) return;
    this.#unwatch?.();
    this.#unwatch = null;
  }

  onChange(key: Key, version: number): void {
    for (const session of this.#byPrefix.find(key)) session.changes.onChange(key, version);
  }

  onGap(): void {
    for (const session of this.#following) session.changes.onGap();
  }

  onGone(session: Session): void {
    this.#strangers.delete(session);
    if (!this.#all.delete(session) || this.#all.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  #dropAll(): void {
    for (const session of this.#all) session.cut();
  }

  /** Each request gets its answer, or is not begun, and its client knows which. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#all].map((session) => session.leave()));
  }
}

/** Serves the clients of a server that has no PlogNode. */
export function sessionsOf(hosted: HostedNode): Sessions {
  return new Sessions(new OpenNode(serveHosted(hosted)));
}
