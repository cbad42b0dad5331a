/**
 * Serves the changes that this node learns of to other nodes, which poll for them (change-streams.ts). Unlike notifications,
 * none is lost in silence: an answer either continues the one before it, or reports a *gap*. The writes that this node
 * acknowledges go to all followers, so a follower that has caught up with every node knows all acknowledged writes.
 */
import { z } from "zod";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { KnownMap } from "../../node/index.ts";
import type { KeyService } from "../../replica/service.ts";
import type { NodeCalls } from "../common/node-calls.ts";
import { decodeMessage, encodeMessage, keyShape } from "../common/node-message.ts";

/** A poll is answered after this time, also without changes. */
export const BEAT_MS = 250;
/** Changes wait so long for further ones. */
const GATHER_MS = 1;
/** A follower that has not polled for so long is forgotten. */
const FOLLOWER_MS = 2000;
/** More unsent changes of one follower become a gap. */
const MAX_WAITING_BYTES = 512 << 10;
const CHANGE_BYTES = 16;

/** The polls of a stream count from 0. A follower begins a new stream for other groups. */
const pollShape = z.object({
  stream: z.number(),
  number: z.int(),
  groups: z.array(z.int()),
  /** The follower wants only the keys that it names. */
  isFiltered: z.boolean().optional(),
});
export type Poll = z.infer<typeof pollShape>;

const namingShape = z.object({ stream: z.number(), add: z.array(keyShape), drop: z.array(keyShape) });
export type Naming = z.infer<typeof namingShape>;

export const changesShape = z.object({
  isGap: z.boolean(),
  /** With their new versions; 0 = unknown. */
  changes: z.array(z.tuple([keyShape, z.number()])),
  /** The groups in which the node votes, and those of them in which it hears from every member. */
  voting: z.array(z.int()),
  whole: z.array(z.int()),
  /** The last poll that the node has answered. */
  answered: z.int(),
  /** The source reports only named keys. It has none of them at its first answer. */
  filter: z.enum(["new", "known"]).optional(),
});
export type Changes = z.infer<typeof changesShape>;
export type Standing = Pick<Changes, "voting" | "whole">;

const WATCH_MS = 100;

export interface StreamsHost {
  readonly calls: NodeCalls;
  readonly clock: Clock;
  readonly layout: KnownMap;
  readonly service: Pick<KeyService, "groupStats">;
}

interface Follower extends Pick<Changes, "isGap" | "changes"> {
  readonly groups: readonly number[];
  /** Null: it wants all keys of the groups. */
  readonly keys: Set<Key> | null;
  hasAnswer: boolean;
  number: number;
  answered: number;
  bytes: number;
  polledTick: number;
  answer: ((bytes: Uint8Array) => void) | null;
}

export class ChangeSource {
  standing: Standing = { voting: [], whole: [] };
  onGap: () => void = () => undefined;
  readonly #host: StreamsHost;
  readonly #followers = new Map<number, Follower>();
  /** It differs after each event that can have cost a replica some commit notices. */
  #condition = "";
  #conditionTick = 0;
  #isWhole = false;
  #beat: TimerHandle | null = null;
  #gathering: TimerHandle | null = null;

  constructor(host: StreamsHost) {
    this.#host = host;
    host.layout.onChange(() => {
      this.#conditionTick = host.clock.tick();
      this.reportGap();
    });
    host.calls.handle("change-stream", (request, { answer }) => {
      const poll = decodeMessage(pollShape, request);
      if (poll !== null) this.#onPoll(poll, answer);
    });
    host.calls.handle("catch-up", (request, { answer }) => {
      const follower = this.#followers.get(decodeMessage(z.number(), request) ?? -1);
      answer(follower === undefined ? encodeMessage(null) : this.#takeNews(follower));
    });
    host.calls.handle("name-keys", (request, { answer }) => {
      const naming = decodeMessage(namingShape, request);
      const keys = this.#followers.get(naming?.stream ?? -1)?.keys ?? null;
      for (const key of naming?.drop ?? []) keys?.delete(key);
      for (const key of naming?.add ?? []) keys?.add(key);
      answer(encodeMessage(keys !== null));
    });
    host.clock.after(WATCH_MS, this.#watch);
  }

  /** A replica of this node has learned of a change. */
  onChange(key: Key, version: number): void {
    if (this.#followers.size === 0) return;
    let group: number | undefined;
    for (const follower of this.#followers.values()) {
      const { keys, groups } = follower;
      if (
        keys === null ? groups.length > 0 && groups.includes((group ??= this.#host.layout.groupOf(key))) : keys.has(key)
      )
        this.#add(follower, key, version);
    }
  }

  /** This node is about to acknowledge a write. */
  onWritten(key: Key, version: number): void {
    if (this.#followers.size === 0) return;
    for (const follower of this.#followers.values()) if (follower.keys === null) this.#add(follower, key, version);
  }

  #add(follower: Follower, key: Key, version: number): void {
    if (follower.isGap) return;
    follower.changes.push([key, version]);
    follower.bytes += key.length + CHANGE_BYTES;
    follower.isGap = follower.bytes > MAX_WAITING_BYTES;
    // A named key has a waiter.
    if (follower.keys === null) this.#sendSoon();
    else if (follower.changes.length === 1) this.#host.clock.defer(() => this.#sendIfNews(follower));
  }

  /** Keys may have changed without a report. */
  reportGap(): void {
    for (const follower of this.#followers.values()) follower.isGap = true;
    if (this.#followers.size > 0) this.#sendSoon();
    this.onGap();
  }

  /** For how long no replica of this node has lost a message or missed a peer, at least. Null: one misses a peer. */
  steadyMs(): number | null {
    this.examine();
    return this.#isWhole ? this.#host.clock.tick() - this.#conditionTick : null;
  }

  /** Otherwise the first WAIT would take the start of this node for an interruption that has just ended. */
  readonly #watch = (): void => {
    this.examine();
    if (!this.#isWhole) this.#host.clock.after(WATCH_MS, this.#watch);
  };

  /** Renews `standing`. */
  examine(): void {
    const groups = this.#host.service.groupStats().map(({ group, stats: { state, peers, interruptions } }) => {
      const fit = peers.filter((peer) => peer.role === "voter" && ["self", "connected"].includes(peer.state));
      const votes = state === "serving" && fit.some((peer) => peer.state === "self");
      const isWhole = votes && fit.length === peers.length && !peers.some(({ isSlow }) => isSlow);
      return { group, votes, isWhole, interruptions, fit: fit.map(({ replica }) => replica) };
    });
    const condition = JSON.stringify(groups);
    if (condition === this.#condition) return;
    this.#condition = condition;
    this.#conditionTick = this.#host.clock.tick();
    this.#isWhole = groups.every(({ isWhole }) => isWhole);
    this.standing = {
      voting: groups.flatMap(({ group, votes }) => (votes ? group : [])),
      whole: groups.flatMap(({ group, isWhole }) => (isWhole ? group : [])),
    };
    this.reportGap();
  }

  #onPoll({ stream, number, groups, isFiltered = false }: Poll, answer: Follower["answer"]): void {
    if (this.#beat === null) this.#onBeat();
    const follower: Follower = this.#followers.get(stream) ?? {
      groups,
      keys: isFiltered ? new Set() : null,
      hasAnswer: false,
      number,
      answered: -1,
      isGap: true,
      changes: [],
      bytes: 0,
      polledTick: 0,
      answer,
    };
    this.#followers.set(stream, follower);
    follower.isGap ||= number !== follower.number + 1;
    Object.assign(follower, { number, answer, polledTick: this.#host.clock.tick() });
    // Changes are noted only from the first answer on.
    if (!follower.hasAnswer) this.#send(follower);
    else if (follower.keys !== null) this.#sendIfNews(follower);
    else if (follower.isGap || follower.changes.length > 0) this.#sendSoon();
  }

  #onBeat(): void {
    const { clock } = this.#host;
    this.examine();
    for (const [stream, follower] of this.#followers) {
      this.#send(follower);
      if (clock.tick() - follower.polledTick > FOLLOWER_MS) this.#followers.delete(stream);
    }
    this.#beat = this.#beat === null || this.#followers.size > 0 ? clock.after(BEAT_MS, () => this.#onBeat()) : null;
  }

  #sendSoon(): void {
    this.#gathering ??= this.#host.clock.after(GATHER_MS, this.#sendNews);
  }

  readonly #sendNews = (): void => {
    this.#gathering = null;
    for (const follower of this.#followers.values()) this.#sendIfNews(follower);
  };

  #sendIfNews(follower: Follower): void {
    if (follower.isGap || follower.changes.length > 0) this.#send(follower);
  }

  #send(follower: Follower): void {
    const { answer, number } = follower;
    if (answer === null) return;
    Object.assign(follower, { answer: null, answered: number });
    answer(this.#takeNews(follower));
  }

  #takeNews(follower: Follower): Uint8Array {
    const { isGap, changes, answered, keys, hasAnswer } = follower;
    const filter = keys === null ? undefined : hasAnswer ? "known" : "new";
    Object.assign(follower, { isGap: false, changes: [], bytes: 0, hasAnswer: true });
    return encodeMessage({
      isGap,
      changes: isGap ? [] : changes,
      answered,
      filter,
      ...this.standing,
    } satisfies Changes);
  }
}
