/**
 * Answers all questions about the free space of a replica and of its group (D12 and D37 in engine.md). It holds the state
 * that state.ts computes from reports, and counts what the replica has spent or refused since. waits.ts
 * applies the answers to the writes of a key.
 */
import type { Purpose, UsedReserve } from "../../values/purpose.ts";
import { IgnoredPrepares } from "./ignored-prepares.ts";
import { majorityOf } from "../quorum.ts";
import { ENOUGH_SPACE, lacksDisk, nextSpace, type SpaceLevel, type SpaceReport, type SpaceState } from "./state.ts";

/** Why writes that add data are refused at once. */
export type Shortage = "own-disk" | "peers-disk" | "own-memory" | "peers-memory";

/** What a write has to wait for. */
export type Lack = keyof UsedReserve | "window";

export class Space {
  readonly ignoredPrepares = new IgnoredPrepares();
  #state: SpaceState;
  #proposedBytes = 0;
  #fullTick = -Infinity;
  #awaitedTick = -Infinity;
  #entriesNotStored = 0;
  #notStoredTick = -Infinity;

  constructor(state: SpaceState = ENOUGH_SPACE) {
    this.#state = state;
  }

  onReport(report: SpaceReport): void {
    this.#state = nextSpace(this.#state, report);
    if (report.from === "store" && this.#state.own === "full") this.#fullTick = report.tick;
  }

  /** What the peers have to know of this replica. */
  get forPeers(): Pick<SpaceState, "own" | "usedReserve" | "ownWindowBytes"> {
    return this.#state;
  }

  // This replica.

  /** It stores whatever it is given. */
  get hasEnough(): boolean {
    return this.#state.own === "enough";
  }

  get lacksDisk(): boolean {
    return lacksDisk(this.#state.own);
  }

  /** Only its memory is full. */
  get lacksMemory(): boolean {
    return this.#state.own === "no-memory";
  }

  get awaitsMerge(): boolean {
    return this.#state.own === "low";
  }

  /** Its store takes a value at once. */
  get mayAccept(): boolean {
    const { reserve } = this.#state;
    return reserve === "untouched" || reserve === "open";
  }

  /** Promises and new keys wait for a repeated Prepare. */
  get savesReserve(): boolean {
    return this.#state.reserve === "saved";
  }

  /** A copy of many keys can continue, now or after merge. */
  get mayCopy(): boolean {
    return this.hasEnough || this.awaitsMerge;
  }

  /** It would store each key that a repair finds lacking. */
  get mayRepairAll(): boolean {
    const { reserve, memory } = this.#state;
    return reserve === "untouched" || (reserve === "open" && memory.openRanges === Infinity);
  }

  /** False if a lack of memory has closed this hash range to new keys. */
  takesNewKeysIn(range: number): boolean {
    return range < this.#state.memory.openRanges;
  }

  /** Spends memory on a new key of this hash range. False if there is none for it. */
  takeKeyMemory(range: number, bytes: number): boolean {
    const { memory } = this.#state;
    const isOpen = range < memory.openRanges && memory.openBytes > 0;
    if (!isOpen && !(this.isNeeded && memory.spareBytes > 0)) return false;
    const spent = isOpen ? { openBytes: memory.openBytes - bytes } : { spareBytes: memory.spareBytes - bytes };
    this.#state = { ...this.#state, memory: { ...memory, ...spent } };
    return true;
  }

  // Its group.

  /** The peers with enough space are no majority. */
  get isNeeded(): boolean {
    return this.#state.need !== "peers-suffice";
  }

  /** Every majority has a full peer that may lack keys. */
  get needsLackingPeer(): boolean {
    return this.#state.need === "needs-lacking-peer";
  }

  get groupLevel(): SpaceLevel {
    return this.#state.group;
  }

  /** This replica and a majority have space for any write. Only the window can delay one. */
  get mayPropose(): boolean {
    return this.hasEnough && this.#state.group === "enough";
  }

  /** Writes may have to wait for space on this disk or on those of the peers. They never wait for memory. */
  get delaysWrites(): boolean {
    return this.lacksDisk || lacksDisk(this.#state.group);
  }

  get shortage(): Shortage | null {
    const { own, group } = this.#state;
    if (own === "full") return "own-disk";
    if (group === "full") return "peers-disk";
    if (own === "no-memory") return "own-memory";
    return group === "no-memory" ? "peers-memory" : null;
  }

  /** What a write with a purpose lacks at a majority. Values lie on the disk, so only a new key needs memory. */
  lackInReserve(purpose: Purpose, key: "new" | "held", replicas: number): Lack | null {
    const { usedReserve, ownWindowBytes, votingPeers } = this.#state;
    const all = [{ usedReserve, windowBytes: ownWindowBytes }, ...votingPeers];
    const majority = Math.min(majorityOf(replicas), all.length);
    const withMemory = all.filter((one) => key === "held" || purpose > one.usedReserve.memory);
    if (withMemory.length < majority) return "memory";
    const withBoth = withMemory.filter((one) => purpose > one.usedReserve.disk);
    if (withBoth.length < majority) return "disk";
    return withBoth.filter(({ windowBytes }) => this.#proposedBytes < windowBytes).length < majority ? "window" : null;
  }

  // The window: how many bytes of values the replica may have proposed and not decided.

  get windowBytes(): number {
    return Math.min(this.#state.ownWindowBytes, this.#state.peersWindowBytes);
  }

  get isWindowOpen(): boolean {
    return this.#proposedBytes < this.windowBytes;
  }

  /** This store takes no value at all, so only the window of the peers counts, and that is open. */
  get mayLeaveToPeers(): boolean {
    return !this.mayAccept && this.#proposedBytes < this.#state.peersWindowBytes;
  }

  /** Decisions are not subtracted. So the bytes are counted anew when half of the window seems used, which is rare. */
  get needsRecount(): boolean {
    return 2 * this.#proposedBytes >= this.windowBytes;
  }

  onProposed(bytes: number): void {
    this.#proposedBytes += bytes;
  }

  onRecounted(bytes: number): void {
    this.#proposedBytes = bytes;
  }

  // What a lack of space has caused.

  /** When this replica last refused writes because of its own disk. */
  get fullTick(): number {
    return this.#fullTick;
  }

  /** When a write last waited for free space. */
  get awaitedTick(): number {
    return this.#awaitedTick;
  }

  onAwaited(tick: number): void {
    this.#awaitedTick = tick;
  }

  /** How often the replica had no space for an entry that it was given. */
  get entriesNotStored(): number {
    return this.#entriesNotStored;
  }

  /** When it last had no space for an entry, or did not fetch one for that reason. */
  get notStoredTick(): number {
    return this.#notStoredTick;
  }

  onNotStored(tick: number): void {
    this.#entriesNotStored++;
    this.#notStoredTick = tick;
  }

  onNotFetched(tick: number): void {
    this.#notStoredTick = tick;
  }
}
