/**
 * Which groups own the namespaces of this node's store. A namespace can be used by one group after another, and is
 * emptied in between. Before the first record is deleted, a note says that the namespace has no owner. So the next
 * start deletes what a crash has left there, and no group mistakes partly deleted data for complete data.
 */
import { nextSelected } from "../storage/bulk.ts";
import { NAMESPACES, NO_NAMESPACE } from "../storage/namespace.ts";
import type { SharedStore } from "../storage/shared-store.ts";
import type { StoreStatus } from "../storage/store.ts";
import type { Clock } from "../base/clock.ts";
import { NodeError } from "../replica/common/node-error.ts";
import { SinkRelay } from "../replica/open-replica.ts";
import type { GroupInUse } from "../map/known-map.ts";
import type { NodeNotes } from "./node-notes.ts";

/** Number of keys that are deleted at a time, and the pause afterwards, so that clients' writes come first. */
const KEYS_PER_STEP = 1000;
const STEP_TICKS = 5;
/** Pause before the next try while the store is out of space. */
const FULL_TICKS = 1000;
/** The owner of a namespace whose group has ended. */
const NOBODY = "nobody";

type OnDone = (problem: NodeError | null) => void;

const noteOf = (space: number): string => `space-${String(space)}`;

export class Spaces {
  readonly #shared: SharedStore;
  readonly #notes: NodeNotes;
  readonly #clock: Clock;
  #isClosing = false;

  constructor(shared: SharedStore, notes: NodeNotes, clock: Clock) {
    this.#shared = shared;
    this.#notes = notes;
    this.#clock = clock;
  }

  /** Calls `done` when the namespace holds the data of this group, or none. */
  prepare({ number, space, isAdded }: GroupInUse, done: OnDone): void {
    this.#ownerOf(space, (owner) => {
      if (owner === String(number) || (owner === null && !isAdded)) done(null);
      else if (!isAdded) {
        const text = `the data of group ${String(number)} were deleted here, because the group had ended`;
        done(new NodeError("foreign", `${text}: this node waits for a newer cluster map`));
      } else {
        this.empty(space, (problem) => {
          if (problem === null) this.#own(space, String(number), done);
          else done(problem);
        });
      }
    });
  }

  /** Deletes the data of a group that has ended. */
  release({ space }: Pick<GroupInUse, "space">, done: OnDone): void {
    this.#own(space, NOBODY, (problem) => {
      if (problem === null) this.empty(space, done);
      else done(problem);
    });
  }

  /**
   * Finds the namespaces whose groups have ended. The last process may not have emptied them, or not even released them.
   * `hasEnded` gets null for a namespace that no added group has used.
   */
  findReleased(
    found: (space: number, isReleased: boolean) => void,
    hasEnded: (space: number, group: number | null) => boolean = () => false,
  ): void {
    for (let space = NO_NAMESPACE; space < NAMESPACES - 1; space++) {
      this.#ownerOf(space, (owner) => {
        if (owner === NOBODY || hasEnded(space, owner === null ? null : Number(owner))) found(space, owner === NOBODY);
      });
    }
  }

  #ownerOf(space: number, done: (owner: string | null) => void): void {
    this.#notes.read(noteOf(space), (note) => done(note === null ? null : new TextDecoder().decode(note)));
  }

  #own(space: number, owner: string, done: OnDone): void {
    this.#notes.save(noteOf(space), new TextEncoder().encode(owner), (status) => done(problemOf(status)));
  }

  /** Deletes all records of a namespace. Nobody else may use it meanwhile. */
  empty(space: number, done: OnDone): void {
    const relay = new SinkRelay();
    const store = this.#shared.open(space, relay);
    let cursor = store.beginIteration();
    const end = (problem: NodeError | null): void => {
      relay.target = null;
      store.close(() => done(problem));
    };
    const step = (): void => {
      const keys = this.#isClosing ? [] : nextSelected(store, cursor, KEYS_PER_STEP);
      if (keys.length === 0) {
        if (this.#isClosing) end(new NodeError("io", "the node is closing"));
        else if (cursor.done) end(null);
        else this.#clock.after(1, step);
        return;
      }
      for (const key of keys) store.drop(key);
      store.submit();
    };
    relay.target = {
      onDurable: (_token, status) => {
        const isFull = status === "disk-full";
        if (isFull) cursor = store.beginIteration(); // nothing was deleted
        if (isFull || status === "ok") this.#clock.after(isFull ? FULL_TICKS : STEP_TICKS, step);
        else end(problemOf(status));
      },
      onRead: () => undefined,
      onFailed: () => undefined, // the batch reports the failure too
      onDamaged: () => undefined,
    };
    step();
  }

  /** Stops emptying namespaces. The next start continues. */
  close(): void {
    this.#isClosing = true;
  }
}

function problemOf(status: StoreStatus): NodeError | null {
  return status === "ok" ? null : new NodeError("io", `a namespace of the store could not be prepared (${status})`);
}
