/**
 * Follows all changes of the cluster for watches and the caches of clients. Each change is reported, or a gap is reported after it.
 *
 * A replica that hears from all members of its group learns every change, so one such source is enough. Otherwise all members
 * are sources: a majority has accepted each change, so one of any majority learns of it, or has had an interruption. With
 * fewer sources than that, gaps follow each other. Every node is polled, because a sender alone knows what it has dropped.
 *
 * While this node waits only for single keys, it names these, and the sources report no others (C22).
 */
import { z } from "zod";
import type { TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { majorityOf } from "../../paxos/quorum.ts";
import { decodeMessage, encodeMessage } from "../common/node-message.ts";
import {
  BEAT_MS,
  type Changes,
  ChangeSource,
  changesShape,
  type Poll,
  type Standing,
  type StreamsHost,
} from "./change-source.ts";
import { StreamFilter } from "./stream-filter.ts";

const SILENCE_MS = 1000;
/** Messages wait at most so long for the changes of a node. */
const CATCH_UP_MS = 250;

export interface ChangeReceiver {
  /** A change can be reported several times. `version` is 0 if it is unknown. */
  onChange(key: Key, version: number): void;
  onGap(): void;
  /** A database was flushed. A gap follows. */
  onFlush?(): void;
  /** Some client has a cache. */
  readonly hasClients?: boolean;
  /** Invalidates what has been reported so far. */
  beforeMessages?(): void;
}

/** It gets only the reports of other nodes. */
export interface KeyReceiver extends Pick<ChangeReceiver, "onChange" | "onGap"> {
  readonly keys: Iterable<Key>;
}

interface Host extends StreamsHost {
  readonly nodeId: string;
  readonly others: () => readonly string[];
  readonly random: () => number;
}

export class ChangeStreams {
  readonly source: ChangeSource;
  readonly #host: Host;
  readonly #receivers = new Set<ChangeReceiver>();
  #keyReceiver: KeyReceiver | null = null;
  /** For the nodes that filter their present stream. */
  readonly #filters = new Map<string, StreamFilter>();
  /** The open poll at each node. */
  readonly #polls = new Map<string, Poll>();
  /** Null: the node has not answered its last poll. */
  readonly #standings = new Map<string, Standing | null>();
  /** The nodes that have answered their last poll and their last call to catch up. */
  readonly #prompt = new Set<string>();
  /** What waits for the next calls to catch up. Null: none are under way. */
  #behind: (() => void)[] | null = null;
  #starting: (() => void)[] = [];
  #timer: TimerHandle | null = null;

  constructor(host: Host) {
    this.#host = host;
    this.source = new ChangeSource(host);
    this.source.onGap = () => this.#onGap();
    host.layout.onChange(() => {
      for (const key of this.#keyReceiver?.keys ?? []) this.#name(key);
    });
  }

  /** A replica of this node has learned of a change. */
  onChange(key: Key, version: number): void {
    this.#tell(key, version);
    this.source.onChange(key, version);
  }

  /** A replica of this node has learned of a flush. It reports the single keys only when it deletes them, which can take long. */
  onFlush(): void {
    for (const receiver of this.#receivers) receiver.onFlush?.();
    this.source.reportGap();
  }

  #tell(key: Key, version: number): void {
    if (this.#receivers.size > 0) for (const receiver of this.#receivers) receiver.onChange(key, version);
  }

  #onReported(changes: Changes["changes"] = []): void {
    for (const [key, version] of changes) {
      this.#tell(key, version);
      this.#keyReceiver?.onChange(key, version);
    }
  }

  #onGap(): void {
    this.#keyReceiver?.onGap();
    for (const receiver of this.#receivers) receiver.onGap();
  }

  #hasClients(): boolean {
    return this.#receivers.size > 0 && [...this.#receivers].some(({ hasClients }) => hasClients === true);
  }

  /** Each stream begins with a gap. `onBegun` is called after these, or after a beat if some node is slow. */
  follow(receiver: ChangeReceiver, onBegun: () => void): void {
    const isFirst = this.#receivers.size === 0;
    this.#receivers.add(receiver);
    if (isFirst && this.#timer === null) this.#onBeat();
    else if (isFirst) this.#chooseSources(); // the streams were filtered
    this.#starting.push(onBegun);
    this.#checkBegun();
  }

  stop(receiver: ChangeReceiver): void {
    if (this.#receivers.delete(receiver)) this.#stopIfUnused();
  }

  /** The receiver has got a further key. Each later change of it is reported, or a gap or the version 0 follows it. */
  addKey(key: Key, receiver: KeyReceiver): void {
    this.#keyReceiver = receiver;
    if (this.#timer === null) this.#onBeat();
    else this.#name(key);
  }

  deleteKey(key: Key): void {
    for (const filter of this.#filters.values()) filter.delete(key);
  }

  stopKeys(): void {
    this.#keyReceiver = null;
    this.#stopIfUnused();
  }

  #name(key: Key): void {
    if (this.#filters.size === 0) return;
    const group = this.#host.layout.groupOf(key);
    for (const [node, filter] of this.#filters) if (this.#polls.get(node)?.groups.includes(group)) filter.add(key);
  }

  #beginFilter(node: string, { stream, groups }: Poll): void {
    const { calls, clock, layout } = this.#host;
    const filter: StreamFilter = new StreamFilter({
      clock,
      send: (naming, done) =>
        calls.ask("name-keys", [node], encodeMessage({ stream, ...naming }), SILENCE_MS, (answers) => {
          const bytes = answers.get(node);
          if (this.#filters.get(node) === filter)
            done(bytes !== undefined && decodeMessage(z.boolean(), bytes) === true);
        }),
      onNamed: (key) => this.#keyReceiver?.onChange(key, 0),
      onFailed: () => this.#endPoll(node), // the next beat begins a new stream, and that begins with a gap
    });
    this.#filters.set(node, filter);
    for (const key of this.#keyReceiver?.keys ?? []) if (groups.includes(layout.groupOf(key))) filter.add(key);
  }

  #endPoll(node: string): void {
    this.#polls.delete(node);
    this.#filters.delete(node);
  }

  #stopIfUnused(): void {
    if (this.#receivers.size > 0 || this.#keyReceiver !== null) return;
    this.#timer?.cancel();
    this.#timer = null;
    this.#filters.clear();
    this.#polls.clear();
    this.#standings.clear();
    this.#prompt.clear();
    this.#checkBegun();
  }

  /**
   * Runs its arguments in their order, each after the invalidations for all writes that were acknowledged before (C35). A
   * node that does not answer causes a gap, and is left out until it answers a poll. "none": only the order matters.
   */
  afterChanges(run: () => void, which: "all" | "none"): void {
    if (this.#behind !== null) this.#behind.push(run);
    else if (which === "all" && this.#hasClients()) this.#catchUp([run]);
    else run();
  }

  #catchUp(waiting: readonly (() => void)[]): void {
    const polls = [...this.#polls].filter(([node]) => this.#prompt.has(node));
    let left = polls.length + 1;
    const onDone = (): void => {
      if (--left > 0) return;
      // A first poll can be lost on its way to a healthy node, whose writes nothing reports until that poll has ended.
      if ([...this.#polls.keys()].some((node) => !this.#standings.has(node))) this.#onGap();
      for (const receiver of this.#receivers) receiver.beforeMessages?.();
      for (const run of waiting) run();
      const behind = this.#behind ?? [];
      this.#behind = null;
      if (behind.length > 0) this.#catchUp(behind);
    };
    this.#behind = [];
    for (const [node, { stream }] of polls) {
      this.#host.calls.ask("catch-up", [node], encodeMessage(stream), CATCH_UP_MS, (answers) => {
        const bytes = answers.get(node);
        const answer = bytes === undefined ? null : decodeMessage(changesShape, bytes);
        const poll = this.#polls.get(node);
        if (answer === null) this.#prompt.delete(node);
        // Otherwise the answer to a poll is still under way, or lost.
        const isWhole = poll?.stream === stream && (answer?.answered ?? poll.number) < poll.number;
        if (!isWhole || answer?.isGap === true) this.#onGap();
        this.#onReported(answer?.changes);
        onDone();
      });
    }
    onDone();
  }

  #checkBegun(): void {
    if (this.#starting.length === 0) return;
    if ([...this.#polls].some(([node, { number }]) => number === 0 && this.#standings.get(node) !== null)) return;
    for (const onBegun of this.#starting.splice(0)) onBegun();
  }

  #onBeat(): void {
    const { clock, layout } = this.#host;
    this.#timer = clock.after(BEAT_MS, () => this.#onBeat());
    this.source.examine();
    this.#chooseSources();
    for (const filter of this.#filters.values()) filter.flush();
    const isCovered = layout.ranges.every(({ group }) => {
      const members = layout.membersOf(group);
      return (
        members.filter((node) => this.#standingOf(node)?.voting.includes(group)).length >= majorityOf(members.length)
      );
    });
    if (!isCovered) this.#onGap();
    for (const onBegun of this.#starting.splice(0)) onBegun();
  }

  #standingOf(node: string): Standing | null | undefined {
    return node === this.#host.nodeId ? this.source.standing : this.#standings.get(node);
  }

  #chooseSources(): void {
    const { layout, nodeId, others, random } = this.#host;
    const wanted = new Map(others().map((node): [string, number[]] => [node, []]));
    for (const { number, members } of layout.groups) {
      const isWhole = members.every((node) => {
        const standing = this.#standingOf(node);
        return standing === undefined || standing?.whole.includes(number);
      });
      const sources = !isWhole ? members : members.includes(nodeId) ? [] : members.slice(0, 1);
      for (const node of sources) wanted.get(node)?.push(number);
    }
    for (const node of this.#polls.keys()) if (!wanted.has(node)) this.#endPoll(node);
    const isFiltered = this.#receivers.size === 0;
    for (const [node, groups] of wanted) {
      const poll = this.#polls.get(node);
      if (poll?.groups.join() === groups.join() && poll.isFiltered === isFiltered) continue;
      this.#filters.delete(node);
      this.#poll(node, { stream: random(), number: 0, groups, isFiltered });
    }
  }

  #poll(node: string, poll: Poll): void {
    this.#polls.set(node, poll);
    this.#host.calls.ask("change-stream", [node], encodeMessage(poll), SILENCE_MS, (answers) => {
      if (this.#polls.get(node) !== poll) return;
      const bytes = answers.get(node);
      const answer = bytes === undefined ? null : decodeMessage(changesShape, bytes);
      const isGap = answer?.isGap ?? this.#standings.get(node) !== null;
      this.#standings.set(node, answer);
      if (answer === null) this.#prompt.delete(node);
      else this.#prompt.add(node);
      if (isGap) this.#onGap();
      this.#onReported(answer?.changes);
      if (this.#polls.get(node) !== poll) return; // a receiver has ended the stream
      // A source that has forgotten the stream has lost its names.
      if (answer === null || (answer.filter === "new" && poll.number > 0)) this.#endPoll(node);
      else {
        if (answer.filter === "new" && poll.groups.length > 0) this.#beginFilter(node, poll);
        this.#poll(node, { ...poll, number: poll.number + 1 });
      }
      this.#checkBegun();
    });
  }
}
