/**
 * Changes of keys that this node does not hold, for subscribers that know a single address. While this node has such
 * subscribers, it asks one member of each other group to send the changes of that group's keys. This request is a
 * *watch*. A watch expires unless it is renewed, so a node that dies or loses its subscribers costs nothing. As with
 * all notifications, changes can be missed when nodes or connections fail, but none is reported twice.
 */
import { z } from "zod";
import { slotOfName } from "../../base/hash-slot.js";
import type { Key } from "../../base/key.js";
import type { ClusterLayout } from "../../node/index.js";
import type { NodeCalls } from "../node-calls.js";
import { decodeMessage, encodeMessage, keyShape } from "../node-message.js";
import type { ChangeFeed } from "./change-feed.js";

const RENEW_MS = 1000;
const WATCH_MS = 3000;
const SILENCE_MS = 1000;
/** Limit for the bytes of key names that wait to be sent to one node. Further changes are dropped. */
const MAX_WAITING_BYTES = 1 << 20;

/** `live` and `expired` as in ChangeListener. */
const changeShape = z.tuple([/* key */ keyShape, /* live */ z.boolean(), /* expired */ z.boolean()]);
type Change = z.infer<typeof changeShape>;

/** The request of a node for the changes of one group. */
const watchShape = z.object({ node: z.string(), group: z.int() });
/** `details` has one number per change. It is a list of its own, because earlier releases refuse a longer tuple. */
const reportShape = watchShape.extend({ changes: z.array(changeShape), details: z.array(z.int()).optional() });
type ChangeReport = z.infer<typeof reportShape>;

interface Watcher {
  untilMs: number;
  changes: Change[];
  details: number[];
  waitingBytes: number;
}

export interface RemoteChangesHost {
  readonly calls: NodeCalls;
  readonly feed: ChangeFeed;
  readonly layout: ClusterLayout;
  readonly nodeId: string;
  /** The number of hops to a node. */
  readonly distanceTo: (nodeId: string) => number;
}

export class RemoteChanges {
  readonly #host: RemoteChangesHost;
  /** For each group that this node is not a member of: its members, the nearest first. The first one is asked. */
  readonly #sources = new Map<number, string[]>();
  /** By group and node. */
  readonly #watchers = new Map<number, Map<string, Watcher>>();
  #timer: NodeJS.Timeout | null = null;
  #isScheduled = false;

  constructor(host: RemoteChangesHost) {
    this.#host = host;
    const { calls, feed, layout } = host;
    this.#findSources();
    layout.onChange(() => {
      this.#findSources();
      this.#watchAll();
    });
    calls.handle("watch", (request, { answer }) => {
      const watch = decodeMessage(watchShape, request);
      if (watch === null) return;
      this.#addWatcher(watch);
      answer(encodeMessage(true));
    });
    calls.handle("changes", (request, { answer }) => {
      const report = decodeMessage(reportShape, request);
      if (report !== null && this.#sources.get(report.group)?.[0] === report.node) {
        for (const [at, change] of report.changes.entries()) feed.onRemoteChange(...change, report.details?.[at] ?? 0);
      }
      answer(encodeMessage(true));
    });
    feed.onInterest = () => this.#watchAll();
  }

  #findSources(): void {
    const { layout, nodeId, distanceTo } = this.#host;
    this.#sources.clear();
    for (const { number, members } of layout.groups) {
      if (members.includes(nodeId)) continue;
      this.#sources.set(
        number,
        members.toSorted((a, b) => distanceTo(a) - distanceTo(b)),
      );
    }
  }

  /** This node has learned of a change. */
  onChange(key: Key, live: boolean, expired: boolean, details: number): void {
    if (this.#watchers.size === 0) return;
    const group = this.#host.layout.bySlot[slotOfName(key)]?.number ?? -1;
    for (const watcher of this.#watchers.get(group)?.values() ?? []) {
      if (watcher.waitingBytes > MAX_WAITING_BYTES) continue;
      watcher.changes.push([key, live, expired]);
      watcher.details.push(details);
      watcher.waitingBytes += key.length;
      this.#sendSoon();
    }
  }

  /** Watches all other groups, and renews the watches periodically while subscribers want their changes. */
  #watchAll(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    if (!this.#host.feed.wantsAllChanges || this.#sources.size === 0) return;
    for (const [group, members] of this.#sources) this.#watch(group, members, members.length);
    this.#timer = setTimeout(() => this.#watchAll(), RENEW_MS).unref();
  }

  #watch(group: number, members: string[], triesLeft: number): void {
    const [member] = members;
    if (member === undefined || triesLeft === 0) return;
    const { calls, nodeId } = this.#host;
    calls.ask("watch", [member], encodeMessage({ node: nodeId, group }), SILENCE_MS, (answers) => {
      if (answers.get(member)?.length !== 0 && answers.has(member)) return;
      if (members[0] !== member) return; // another watch has moved on already
      members.push(...members.splice(0, 1));
      this.#watch(group, members, triesLeft - 1);
    });
  }

  #addWatcher({ node, group }: z.infer<typeof watchShape>): void {
    const watchers = this.#watchers.get(group) ?? new Map<string, Watcher>();
    this.#watchers.set(group, watchers);
    const untilMs = performance.now() + WATCH_MS;
    const known = watchers.get(node);
    if (known === undefined) watchers.set(node, { untilMs, changes: [], details: [], waitingBytes: 0 });
    else known.untilMs = untilMs;
  }

  #sendSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#send();
    });
  }

  #send(): void {
    const { calls, nodeId } = this.#host;
    const nowMs = performance.now();
    for (const [group, watchers] of this.#watchers) {
      for (const [node, watcher] of watchers) {
        if (nowMs > watcher.untilMs) watchers.delete(node);
        else if (watcher.changes.length > 0) {
          const report: ChangeReport = { node: nodeId, group, changes: watcher.changes, details: watcher.details };
          calls.ask("changes", [node], encodeMessage(report), SILENCE_MS, () => undefined);
        }
        watcher.changes = [];
        watcher.details = [];
        watcher.waitingBytes = 0;
      }
      if (watchers.size === 0) this.#watchers.delete(group);
    }
  }
}
