/**
 * Reads and changes the cluster map. The members of the map's home, the group that keeps it, read and write it there.
 * All other nodes receive it from their peers. A change is written only over the version
 * that it was derived from. So of two concurrent changes, one is computed again.
 *
 * Each version names the group in which the next version is written. When that home changes, a node first copies the
 * present version to the new home, before any further change (M13).
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { clusterMapKey } from "../base/key.ts";
import type { Random } from "../base/random.ts";
import { runTask, type Task, waitFor } from "../base/task.ts";
import {
  type ClusterMap,
  completeReplacement,
  decodeMap,
  encodeMap,
  holdsMap,
  isPlacedAs,
  type MapNode,
  mapHolders,
  type Placement,
  type Replacement,
  withDrained,
  withOwnAddresses,
  withReplacement,
} from "../map/index.ts";
import { IGNORE_REPLIES } from "../values/keys.ts";
import type { Log } from "./log.ts";
import type { MovesPace } from "../map/move-progress.ts";
import { type AskProgress, MoveService } from "./move-service.ts";
import { homeOf, onlyMember } from "../map/cluster-map.ts";
import type { KnownMap } from "../map/known-map.ts";
import type { KeyService } from "../replica/service.ts";
import { type Condition, NO_EXPIRY, type ReadOutcome, type WriteOutcome } from "../values/operation.ts";

/**
 * Interval at which the map is read. These reads find changes that no peer announced, because the node that made them
 * has died.
 */
const REFRESH_MS = 60_000;
/** Pause between two tries, until a read has succeeded. */
const RETRY_MS = 250;
/**
 * The members of the home try to complete a replacement one after the other, this far apart. So they do not compete.
 */
const TURN_MS = 1000;
/** A change is repeated this many times when other nodes change the map at the same time. */
const MAX_TRIES = 5;
const BUSY = "BUSY other nodes keep changing the cluster map; try again";
const WRONG_MAP =
  "the stored cluster map does not fit this configuration and is not used: " +
  "check that the configuration names the same nodes and zones on every node";

export interface ClusterMapServiceParts {
  readonly service: KeyService;
  readonly known: KnownMap;
  readonly placement: Placement;
  readonly nodeId: string;
  /** Nodes of the configuration. */
  readonly nodes: readonly MapNode[];
  /** Time limit of a request. */
  readonly requestMs: number;
  /** If this function is missing, this node coordinates no moves of slots. */
  readonly askProgress?: AskProgress;
  /** Knows the entries with which connected nodes have introduced themselves. */
  readonly contacts?: { introductionOf(nodeId: string): MapNode | undefined };
  readonly slotsPerMove?: number;
  readonly log: Log;
  readonly clock: Clock;
  readonly random: Random;
}

/** The map was not changed, or the outcome is unknown. The message is for operators. */
export class MapError extends Error {
  override readonly name = "MapError";
  /** Only other nodes can change the map. */
  readonly isElsewhere: boolean;

  constructor(message: string, isElsewhere = false) {
    super(message);
    this.isElsewhere = isElsewhere;
  }
}

/** Returns the next version of the map, the same object to leave it, or a text that says why it is not possible. */
type Edit = (map: ClusterMap) => ClusterMap | string;
type OnChanged = (result: ClusterMap | MapError) => void;

/** What a group stores as the cluster map. */
interface FoundMap {
  readonly group: number;
  /** Null: the group has never kept the map. */
  readonly map: ClusterMap | null;
  readonly keyVersion: number;
}

/** The newest map, in the group that it names as its home. */
type StoredMap = FoundMap & { readonly map: ClusterMap };

export class ClusterMapService {
  /** Why a node must not leave its groups now, or null. The server sets this function. */
  whyNeeded: (nodeId: string, done: (reason: string | null) => void) => void = (_nodeId, done) => done(null);
  readonly #parts: ClusterMapServiceParts;
  #timer: TimerHandle | null = null;
  /** Timer for the second step of a replacement. */
  #replacing: TimerHandle | null = null;
  readonly #moves: MoveService | null;
  #isClosed = false;
  /** The map as this node last read it from the store, or wrote it there. */
  #stored: StoredMap | null = null;
  #home: number;

  constructor(parts: ClusterMapServiceParts) {
    this.#parts = parts;
    this.#home = homeOf(this.map);
    const { askProgress, service } = parts;
    const isReachable = service.isReachable.bind(service);
    this.#moves =
      askProgress === undefined
        ? null
        : new MoveService({ ...parts, map: this, isReachable, askProgress, budget: service.budget });
  }

  start(): void {
    this.#parts.known.listen(() => {
      this.#planReplacement();
      this.#followHome();
    });
    this.#planReplacement();
    this.#moves?.start();
    this.#refreshPeriodically();
  }

  close(): void {
    this.#isClosed = true;
    this.#moves?.close();
    this.#timer?.cancel();
    this.#replacing?.cancel();
  }

  #isHolder(): boolean {
    return holdsMap(this.map, this.#parts.nodeId);
  }

  /** The newest known map; at first the initial map of the configuration. */
  get map(): ClusterMap {
    return this.#parts.known.current;
  }

  /**
   * The map for commands. A file with `join` need not name the members. So in a cluster of one node, this adds the entry
   * of that node. No group has chosen the result: it must not be stored, or sent to a peer (M1).
   */
  get shownMap(): ClusterMap {
    const { map } = this;
    const { placement, nodes, contacts } = this.#parts;
    const only = onlyMember(map);
    if (map.nodes !== undefined || placement.groups.length > 0 || only === undefined) return map;
    const entry = nodes.find(({ id }) => id === only) ?? contacts?.introductionOf(only);
    return entry === undefined ? map : { ...map, nodes: [entry] };
  }

  /**
   * Why ordered moves of slots do not begin or end yet. Empty if nothing is in the way, or if another node runs them.
   */
  get movesWaitFor(): string {
    return this.#moves?.waitsFor ?? "";
  }

  /** Null unless this node runs moves, and has seen how fast they are. */
  get movesPace(): MovesPace | null {
    return this.#moves?.pace ?? null;
  }

  /** See MoveService. */
  holdMoves(session: string, ms: number): void {
    this.#moves?.hold(session, ms);
  }

  isDrained(nodeId: string): boolean {
    return this.#parts.known.isDrained(nodeId);
  }

  /** Marks a node as drained, or removes the mark. */
  drain(nodeId: string, on: boolean, done: OnChanged): void {
    const isMember = this.map.groups.some(({ members }) => members.includes(nodeId));
    if (isMember) this.change((map) => withDrained(map, nodeId, on), done);
    else this.#parts.clock.defer(() => done(new MapError(`there is no node ${nodeId} in this cluster`)));
  }

  /**
   * Orders that `by` takes the place of `nodeId`. The members of the map's home complete the replacement as soon as the
   * old node has answered its clients.
   */
  replace(nodeId: string, by: MapNode, done: OnChanged): void {
    const { nodes, placement, known } = this.#parts;
    this.change((map) => withReplacement(map, { nodes: known.readdressed(nodes), placement }, nodeId, by), done);
  }

  /** Changes the newest map. `edit` may be called repeatedly, and `done` is called once, later. */
  change(edit: Edit, done: OnChanged): void {
    runTask(this.#parts.clock, caught(this.#change(edit)), done);
  }

  *#change(edit: Edit): Task<ClusterMap> {
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      // Clients can wait for a change while slots move. So the first try skips the read if this node seems to have the
      // newest version. If the version is outdated, the conditional write fails, and the next try reads.
      const recent = tries === 0 && this.#stored?.map.version === this.map.version ? this.#stored : null;
      const now = recent ?? (yield* this.#read());
      if (typeof now === "string") throw new MapError(now);
      const edited = edit(now.map);
      if (recent !== null && (typeof edited === "string" || edited === recent.map)) continue;
      if (typeof edited === "string") throw new MapError(edited);
      if (edited === now.map) return edited;
      const next = { ...edited, version: now.map.version + 1 };
      const outcome = yield* this.#write(next, now);
      if (outcome.status === "ok") return next;
      const problem = problemOf(outcome);
      if (problem !== null) throw new MapError(problem);
    }
    throw new MapError(BUSY);
  }

  /** Calls `run` whenever a newer map is known. Returns a function that removes the listener. */
  listen(run: () => void): () => void {
    return this.#parts.known.listen(run);
  }

  /**
   * Plans the second step of a replacement. Since the first step, the old node sends its clients to other nodes. The
   * second one follows when the last requests of these clients have ended (P33).
   */
  #planReplacement(): void {
    const { nodeId, requestMs, service } = this.#parts;
    const { replacement } = this.map;
    this.#replacing?.cancel();
    this.#replacing = null;
    if (replacement === undefined || this.#isClosed) return;
    const rank = mapHolders(this.map)
      .filter((id) => id !== replacement.node)
      .indexOf(nodeId);
    if (rank < 0) return;
    const drainMs = service.isReachable(replacement.node) ? requestMs : 0;
    this.#replaceAfter(drainMs + TURN_MS * rank, replacement);
  }

  #replaceAfter(ms: number, replacement: Replacement): void {
    const { clock } = this.#parts;
    const timer = clock.after(ms, () => {
      runTask(clock, this.#completeReplacement(replacement), (isDone) => {
        // A newer map may have come meanwhile, with a timer of its own.
        if (!isDone && this.#replacing === timer && !this.#isClosed) this.#replaceAfter(TURN_MS, replacement);
      });
    });
    this.#replacing = timer;
  }

  *#completeReplacement(replacement: Replacement): Task<boolean> {
    if (!this.#areReachable(replacement)) return false;
    try {
      if ((yield* waitFor((done) => this.whyNeeded(replacement.node, done))) !== null) return false;
      yield* this.#change((map) => (map.replacement?.by === replacement.by ? completeReplacement(map) : map));
      return true;
    } catch (error) {
      this.#parts.log.warn({ error: String(error) }, "a machine could not be replaced yet; it is tried again");
      return false;
    }
  }

  /**
   * True if the new node and all other members of the old node's groups are reachable. The old node loses its votes
   * with the second step. If another member were missing too, a group of three would have no majority.
   */
  #areReachable({ node, by }: Replacement): boolean {
    const { nodeId, service } = this.#parts;
    const neighbours = this.map.groups.flatMap(({ members }) => (members.includes(node) ? members : []));
    return [...neighbours, by].every((id) => id === node || id === nodeId || service.isReachable(id));
  }

  #refreshPeriodically(): void {
    const { clock } = this.#parts;
    runTask(clock, this.#refresh(), (isKnown) => {
      if (!this.#isClosed)
        this.#timer = clock.after(isKnown ? REFRESH_MS : RETRY_MS, () => this.#refreshPeriodically());
    });
  }

  /** When the map gets a new home, the members of that group store the map there at once. */
  #followHome(): void {
    const home = homeOf(this.map);
    if (home === this.#home) return;
    this.#home = home;
    runTask(this.#parts.clock, this.#refresh());
  }

  /** Returns false if the map is still unknown. */
  *#refresh(): Task<boolean> {
    if (!this.#isHolder() || this.#isClosed) return true;
    const now = yield* caught(this.#read());
    if (typeof now === "string" || now instanceof MapError) return false;
    yield* this.#reportAddresses(now.map);
    return true;
  }

  /** Writes this node's addresses to the map, for nodes whose configuration files do not name this node. */
  *#reportAddresses(map: ClusterMap): Task<void> {
    const { nodes, nodeId, log } = this.#parts;
    const own = nodes.find(({ id }) => id === nodeId);
    if (own === undefined || withOwnAddresses(map, own) === map) return;
    try {
      yield* this.#change((newest) => withOwnAddresses(newest, own));
    } catch (error) {
      log.warn({ error: String(error) }, "the cluster map does not have the new addresses of this node yet");
    }
  }

  /**
   * Reads the newest map from its home, or returns an error text. The home can store an older version than this node
   * knows, or none. That happens if the group has only just become the home, or if an operator has accepted the loss of
   * a version (P31). Then this node first writes the newest version there. Throws a MapError if this node is no
   * member of the home.
   */
  *#read(): Task<StoredMap | string> {
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      if (!this.#isHolder()) {
        throw new MapError(`the cluster map is held by ${mapHolders(this.map).join(", ")}; ask one of them`, true);
      }
      const found = yield* this.#find(homeOf(this.map));
      if (typeof found === "string") return found;
      const { map: newest } = this;
      // This read has shown that the map has another home by now.
      if (homeOf(newest) !== found.group) continue;
      if (found.map !== null && found.map.version >= newest.version)
        return (this.#stored = { ...found, map: found.map });
      const problem = problemOf(yield* this.#write(newest, found));
      if (problem !== null) return problem;
    }
    return BUSY;
  }

  /** Reads the map that a group stores, with a strong read. */
  *#find(group: number): Task<FoundMap | string> {
    const outcome = yield* waitFor<ReadOutcome>((done) => {
      this.#parts.service.read(clusterMapKey(group), { ...IGNORE_REPLIES, onRead: (_tag, read) => done(read) }, 0);
    });
    if (outcome.status === "refused") return `${outcome.code} ${outcome.message}`;
    if (!outcome.found) return { group, map: null, keyVersion: 0 };
    const map = decodeMap(outcome.value);
    if (map === null || !isPlacedAs(map, this.#parts.placement)) {
      this.#parts.log.error({ alarm: true }, WRONG_MAP);
      return `FAILED ${WRONG_MAP}`;
    }
    this.#parts.known.offer(outcome.value);
    return { group, map, keyVersion: outcome.version };
  }

  /** Writes the map to a group, on the condition that the group still stores the version that was read there. */
  *#write(map: ClusterMap, { group, map: before, keyVersion }: FoundMap): Task<WriteOutcome> {
    const value = encodeMap(map);
    const condition: Condition = before === null ? { kind: "absent" } : { kind: "version", version: keyVersion };
    const operation = { kind: "set", value, expiryMs: NO_EXPIRY, condition, returnOld: false } as const;
    const outcome = yield* waitFor<WriteOutcome>((done) => {
      const onWrite = (_tag: number, written: WriteOutcome): void => done(written);
      this.#parts.service.write(clusterMapKey(group), operation, { ...IGNORE_REPLIES, onWrite }, 0);
    });
    if (outcome.status === "ok") {
      this.#stored = homeOf(map) === group ? { group, map, keyVersion: outcome.version } : null;
      this.#parts.known.offer(value);
      const { version, drained, replacement, ranges } = map;
      const moving = ranges.find(({ stage }) => stage !== "held");
      this.#parts.log.info({ version, drained, replacement, moving, home: group }, "the cluster map was changed");
    }
    return outcome;
  }
}

/** An order that cannot be computed is refused, and the node continues. */
function* caught<T>(task: Task<T>): Task<T | MapError> {
  try {
    return yield* task;
  } catch (error) {
    return error instanceof MapError ? error : new MapError(error instanceof Error ? error.message : String(error));
  }
}

/** The error text for a write. Null if the write took effect, or if it found another version and can be tried again. */
function problemOf(outcome: WriteOutcome): string | null {
  if (outcome.status === "not-applied") return `${outcome.code} ${outcome.message}`;
  if (outcome.status === "unknown")
    return `UNKNOWN ${outcome.message}: read the cluster map to see whether it was changed`;
  return null;
}
