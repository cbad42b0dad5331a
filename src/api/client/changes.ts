/** The reports of changes that a client gets. One node sends them. When another takes over, the receivers get a gap (R4). */
import type { TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { PrefixTree } from "../../services/keys/prefix-tree.ts";
import type { PrefixReceiver } from "../calls/prefix-watches.ts";
import { type RequestName, ruleOf } from "../calls/rules.ts";
import type { Connection } from "./connection.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { Nodes } from "./nodes.ts";
import { MOST_OPEN, type Notice, tooManyPrefixes } from "./protocol.ts";

/** The longest time for which a new prefix holds calls back. It is also the pause after a node has refused to follow one. */
const HOLD_MS = 250;
/** What a watch or a follower of logs begins with. A change between that and the first report would be missed. */
const FIRST_READS: ReadonlySet<RequestName> = new Set(["watch.list", "keys", "logs.read"]);

interface Wanted {
  readonly prefix: Key;
  /** How often it is wanted. */
  count: number;
  /** Null: it holds no calls back. */
  hold: TimerHandle | null;
}

export class Changes {
  readonly #nodes: Nodes;
  readonly #dispatcher: Dispatcher;
  readonly #receivers = new Set<PrefixReceiver>();
  readonly #prefixes = new Map<Key, Wanted>();
  #source: Connection | null = null;
  /** The prefixes that no node follows yet. */
  readonly #holding = new PrefixTree<Wanted>();
  #holds = 0;
  /** Those for which a call waits. */
  readonly #awaited = new Set<Wanted>();
  #resumes = false;
  #informedTick = 0;

  constructor(nodes: Nodes, dispatcher: Dispatcher) {
    this.#nodes = nodes;
    this.#dispatcher = dispatcher;
    dispatcher.holdOf = (name, values) => (this.#holds === 0 ? null : this.#holdOf(name, values));
  }

  follow(receiver: PrefixReceiver): () => void {
    this.#receivers.add(receiver);
    return () => this.#receivers.delete(receiver);
  }

  /** Throws a PlogError beyond the limit. */
  want(prefix: Key): () => void {
    const wanted = this.#prefixes.get(prefix) ?? this.#add(prefix);
    wanted.count++;
    return () => {
      if (--wanted.count > 0 || this.#prefixes.get(prefix) !== wanted) return;
      this.#prefixes.delete(prefix);
      this.#endHold(wanted);
      this.#source?.tell("unfollow", [prefix]);
    };
  }

  #add(prefix: Key): Wanted {
    const { clock } = this.#nodes;
    if (this.#prefixes.size >= MOST_OPEN) throw tooManyPrefixes();
    if (this.#prefixes.size === 0) this.#informedTick = clock.tick();
    const wanted: Wanted = { prefix, count: 0, hold: clock.after(HOLD_MS, () => this.#endHold(wanted)) };
    this.#prefixes.set(prefix, wanted);
    this.#holding.add(prefix, wanted);
    this.#holds++;
    if (this.#source === null) this.check();
    else this.#subscribe(this.#source, wanted);
    return wanted;
  }

  /** A write under a new prefix waits until that is followed, so that a watch reports what its own client writes next. */
  #holdOf(name: RequestName, values: readonly unknown[]): (() => boolean) | null {
    const rule = ruleOf(name);
    if (!FIRST_READS.has(name) && !rule.writes(values)) return null;
    const starts = rule.needs(values).flatMap(([, on]) => (on === null ? [] : typeof on === "string" ? on : on.low));
    const holders = [...new Set(starts.flatMap((start) => this.#holding.find(start)))];
    for (const wanted of holders) this.#awaited.add(wanted);
    return holders.length === 0 ? null : () => holders.some(({ hold }) => hold !== null);
  }

  /** Moves to another node if the present one is no longer healthy. */
  check(): void {
    if (this.#source?.isHealthy === true || this.#prefixes.size === 0) return;
    const next = this.#nodes.choose(null, []);
    if (next === null || next === this.#source || (!next.isHealthy && this.#source?.isOpen === true)) return;
    for (const prefix of this.#prefixes.keys()) this.#source?.tell("unfollow", [prefix]);
    this.#source = next;
    for (const wanted of this.#prefixes.values()) this.#subscribe(next, wanted);
  }

  #subscribe(source: Connection, wanted: Wanted): void {
    const { prefix } = wanted;
    const isCurrent = (): boolean => this.#source === source && this.#prefixes.get(prefix) === wanted;
    const onAnswer = (isFollowed: boolean): void => {
      if (!isCurrent()) return;
      const wasHeld = wanted.hold !== null;
      this.#endHold(wanted);
      // The listing that follows a gap also tells a watch that its user lacks the right.
      if (!wasHeld || !isFollowed) for (const receiver of this.#receivers) receiver.onGap(prefix);
      if (!isFollowed && source.isOpen) this.#nodes.clock.after(HOLD_MS, again);
    };
    const again = (): void => {
      if (isCurrent()) this.#subscribe(source, wanted);
    };
    source.request("follow", [prefix]).then(
      () => onAnswer(true),
      () => onAnswer(false),
    );
  }

  #endHold(wanted: Wanted): void {
    if (wanted.hold === null) return;
    wanted.hold.cancel();
    wanted.hold = null;
    this.#holding.delete(wanted.prefix, wanted);
    this.#holds--;
    // Many prefixes are answered together, and each attempt looks at all calls that wait.
    if (!this.#awaited.delete(wanted) || this.#resumes) return;
    this.#resumes = true;
    this.#nodes.clock.defer(() => {
      this.#resumes = false;
      this.#dispatcher.resume();
    });
  }

  onNotice(connection: Connection, notice: Notice): void {
    if (connection !== this.#source) return;
    if (notice[0] === "gap") for (const receiver of this.#receivers) receiver.onGap();
    if (notice[0] !== "changes") return;
    const [, keys, versions] = notice;
    for (const receiver of this.#receivers)
      for (const [at, key] of keys.entries()) receiver.onChange(key, versions[at] ?? 0);
  }

  /** A watch outlasts the time in which a call would still find a node. */
  whyUninformed(): PlogError | null {
    const { clock, requestMs, denial } = this.#nodes;
    if (this.#source?.isHealthy === true) this.#informedTick = clock.tick();
    if (clock.tick() - this.#informedTick <= requestMs) return denial;
    return new PlogError("NOQUORUM", "the client reaches no node that has a majority");
  }
}
