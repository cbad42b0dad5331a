/** What has happened lately, as this node saw it: for the console. The list is in memory, and ends with the process. */
import type { ClusterMap } from "../../map/index.ts";
import { moveProgress } from "../../map/move-progress.ts";
import type { NodeCondition, Problem, RecentEvent } from "./cluster-report.ts";

const MOST_EVENTS = 100;
/** Keys that are fetched with shorter pauses count as one repair. */
const REPAIR_PAUSE_MS = 60_000;
/** Healthy nodes fetch a few keys too, such as the cluster map when they start one after the other. */
const LEAST_REPAIRED_KEYS = 10;
/** Several nodes see the same event within this time. */
const SAME_EVENT_MS = 10_000;

type Tone = RecentEvent["severity"];

/** What one examination of the node has found. */
export interface Observation {
  readonly status: Pick<NodeCondition, "node" | "version" | "groups"> & {
    readonly catchUp: { readonly keysFetched: number };
  };
  readonly map: ClusterMap;
  readonly members: readonly string[];
}

export class RecentEvents {
  /** The oldest first. */
  readonly all: RecentEvent[] = [];
  #last: Observation | null = null;
  /** Whether each peer answered at the last examination. One that has never answered is missing. */
  readonly #answers = new Map<string, boolean>();
  #isMoving = false;
  #repair: { readonly event: RecentEvent; readonly keys: number } | null = null;

  observe(now: Observation, atMs: number): void {
    const last = this.#last;
    const { node, version, catchUp } = now.status;
    const add = (severity: Tone, text: string): void => this.#add({ atMs, severity, text });
    this.#last = now;
    if (last === null) add("note", `${node} has started, with plogdb ${version}.`);
    this.#observePeers(now, add);
    if (last !== null && last.map !== now.map) this.#observeMap(last, now, add);
    const fetched = catchUp.keysFetched - (last?.status.catchUp.keysFetched ?? 0);
    if (fetched > 0) this.#noteRepair(node, fetched, atMs);
  }

  note(text: string, atMs: number): void {
    this.#add({ atMs, severity: "note", text });
  }

  /** Peers that leave and return have events of their own. */
  noteProblem({ kind, severity, text }: Problem, isOver: boolean, atMs: number): void {
    if (kind !== "peer-unreachable")
      this.#add(isOver ? { atMs, severity: "note", text: `No longer true: ${text}` } : { atMs, severity, text });
  }

  #observePeers({ status: { groups } }: Observation, add: (severity: Tone, text: string) => void): void {
    const answering = new Set(groups.flatMap(({ voters, learners }) => [...voters, ...learners]));
    const peers = new Set([...answering, ...groups.flatMap(({ silent }) => silent)]);
    for (const peer of this.#answers.keys()) if (!peers.has(peer)) this.#answers.delete(peer);
    for (const peer of peers) {
      const [before, answers] = [this.#answers.get(peer), answering.has(peer)];
      if (before === true && !answers) add("warning", `${peer} no longer answers.`);
      if (before === false && answers) add("note", `${peer} has returned.`);
      if (before !== undefined || answers) this.#answers.set(peer, answers);
    }
  }

  #observeMap(last: Observation, now: Observation, add: (severity: Tone, text: string) => void): void {
    const compare = (before: readonly string[], after: readonly string[], came: string, went: string): void => {
      for (const id of after) if (!before.includes(id)) add("note", `${id} ${came}.`);
      for (const id of before) if (!after.includes(id)) add("note", `${id} ${went}.`);
    };
    compare(last.members, now.members, "has become a member", "is no longer a member");
    compare(last.map.drained, now.map.drained, "was drained", "is in use again");
    const { slotsLeft, isDone } = moveProgress(now.map);
    if (!this.#isMoving && slotsLeft > 0) add("note", "Slots have begun to move.");
    if (this.#isMoving && isDone) add("note", "All slots have reached their nodes.");
    this.#isMoving = slotsLeft > 0 || (this.#isMoving && !isDone);
  }

  #noteRepair(node: string, fetched: number, atMs: number): void {
    const earlier = this.#repair !== null && atMs - this.#repair.event.atMs < REPAIR_PAUSE_MS ? this.#repair : null;
    const at = earlier === null ? -1 : this.all.indexOf(earlier.event);
    if (at >= 0) this.all.splice(at, 1);
    const keys = (earlier?.keys ?? 0) + fetched;
    const text = `${node} has fetched ${keys} keys whose latest writes it had missed.`;
    this.#repair = { event: { atMs, severity: "note", text }, keys };
    if (keys >= LEAST_REPAIRED_KEYS) this.#add(this.#repair.event);
  }

  #add(event: RecentEvent): void {
    if (this.all.push(event) > MOST_EVENTS) this.all.shift();
  }
}

/** The events of several nodes, the newest first. One that several have seen appears once. */
export function mergeEvents(
  byNode: ReadonlyMap<string, readonly RecentEvent[]>,
): (RecentEvent & { seenBy: string[] })[] {
  const all = [...byNode].flatMap(([node, events]) => events.map((event) => ({ node, event })));
  const merged: (RecentEvent & { seenBy: string[] })[] = [];
  const latest = new Map<string, (typeof merged)[number]>();
  for (const { node, event } of all.toSorted((a, b) => a.event.atMs - b.event.atMs)) {
    const same = latest.get(event.text);
    if (same !== undefined && event.atMs - same.atMs < SAME_EVENT_MS && !same.seenBy.includes(node)) {
      same.seenBy.push(node);
      continue;
    }
    const first = { ...event, seenBy: [node] };
    merged.push(first);
    latest.set(event.text, first);
  }
  return merged.toReversed().slice(0, MOST_EVENTS);
}
