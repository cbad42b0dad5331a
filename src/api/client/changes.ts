/** The reports of changes that a client gets. One node sends them. When another takes over, the receivers get a gap (R4). */
import type { TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { ChangeReceiver } from "../../services/notifications/change-streams.ts";
import type { Connection } from "./connection.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { Nodes } from "./nodes.ts";
import type { Notice } from "./protocol.ts";

/** Calls wait so long for a new prefix to be followed, so that a watch reports what its own client writes next. */
const HOLD_MS = 250;

export class Changes {
  readonly #nodes: Nodes;
  readonly #dispatcher: Dispatcher;
  readonly #receivers = new Set<ChangeReceiver>();
  /** How often each prefix is wanted. */
  readonly #prefixes = new Map<Key, number>();
  #source: Connection | null = null;
  /** The prefixes for which calls wait. */
  readonly #holding = new Set<Key>();
  #holdTimer: TimerHandle | null = null;
  #informedTick = 0;

  constructor(nodes: Nodes, dispatcher: Dispatcher) {
    this.#nodes = nodes;
    this.#dispatcher = dispatcher;
  }

  follow(receiver: ChangeReceiver): () => void {
    this.#receivers.add(receiver);
    return () => this.#receivers.delete(receiver);
  }

  want(prefix: Key): () => void {
    const count = this.#prefixes.get(prefix) ?? 0;
    if (this.#prefixes.size === 0) this.#informedTick = this.#nodes.clock.tick();
    this.#prefixes.set(prefix, count + 1);
    if (count === 0) {
      this.#holding.add(prefix);
      this.#holdTimer ??= this.#nodes.clock.after(HOLD_MS, () => this.#endHold());
      this.#dispatcher.pause(true);
      if (this.#source === null) this.check();
      else this.#subscribe(this.#source, prefix);
    }
    return () => {
      const left = (this.#prefixes.get(prefix) ?? 1) - 1;
      if (left > 0) this.#prefixes.set(prefix, left);
      else if (this.#prefixes.delete(prefix)) this.#source?.tell("unfollow", [prefix]);
    };
  }

  /** Moves to another node if the present one is no longer healthy. */
  check(): void {
    if (this.#source?.isHealthy === true || this.#prefixes.size === 0) return;
    const next = this.#nodes.choose(null, []);
    if (next === null || next === this.#source || (!next.isHealthy && this.#source?.isOpen === true)) return;
    for (const prefix of this.#prefixes.keys()) this.#source?.tell("unfollow", [prefix]);
    this.#source = next;
    for (const prefix of this.#prefixes.keys()) this.#subscribe(next, prefix);
  }

  #subscribe(source: Connection, prefix: Key): void {
    const onAnswer = (isFollowed: boolean): void => {
      const wasHeld = this.#holding.delete(prefix);
      if (wasHeld && this.#holding.size === 0) this.#endHold();
      if (this.#source !== source || !this.#prefixes.has(prefix)) return;
      // The listing that follows a gap also tells a watch that its user lacks the right.
      if (!wasHeld || !isFollowed) this.#onGap();
      if (!isFollowed && source.isOpen) this.#nodes.clock.after(HOLD_MS, again);
    };
    const again = (): void => {
      if (this.#source === source && this.#prefixes.has(prefix)) this.#subscribe(source, prefix);
    };
    source.request("follow", [prefix]).then(
      () => onAnswer(true),
      () => onAnswer(false),
    );
  }

  #endHold(): void {
    this.#holdTimer?.cancel();
    this.#holdTimer = null;
    this.#holding.clear();
    this.#dispatcher.pause(false);
  }

  onNotice(connection: Connection, notice: Notice): void {
    if (connection !== this.#source) return;
    if (notice[0] === "gap") this.#onGap();
    if (notice[0] !== "changes") return;
    const [, keys, versions] = notice;
    for (const receiver of this.#receivers)
      for (const [at, key] of keys.entries()) receiver.onChange(key, versions[at] ?? 0);
  }

  #onGap(): void {
    for (const receiver of this.#receivers) receiver.onGap();
  }

  /** A watch outlasts the time in which a call would still find a node. */
  whyUninformed(): PlogError | null {
    const { clock, requestMs, denial } = this.#nodes;
    if (this.#source?.isHealthy === true) this.#informedTick = clock.tick();
    if (clock.tick() - this.#informedTick <= requestMs) return denial;
    return new PlogError("NOQUORUM", "the client reaches no node that has a majority");
  }
}
