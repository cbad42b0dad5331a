/** The common parts of the store contract: places, sessions, and short functions to write, load and compare. */
import { expect, onTestFinished } from "vitest";
import type { Key } from "../../src/base/key.ts";
import { emptyLoadedKey } from "../../src/storage/loaded-key.ts";
import { HEADER_BYTES, type LoadedKey, type Store, type StoreStatus } from "../../src/storage/store.ts";
import { Recorder } from "./recorder.ts";

export interface PlaceOptions {
  readonly nodeId?: string;
  readonly cacheBytes?: number;
  readonly maxValueBytes?: number;
}

/** The disk of one test; it outlives the stores that are opened on it. */
export interface Place {
  /** Rejects with StoreOpenError. */
  open(options: PlaceOptions, sink: Recorder): Promise<Store>;
  /** Damages the stored value of a record. No store may be open. */
  corrupt(key: Key, position: number, value: Uint8Array): void;
}

export interface Contract {
  readonly name: string;
  /** Creates a place with space for `bytes`. */
  readonly makePlace: (bytes: number) => Place;
}

export interface Session {
  readonly store: Store;
  readonly sink: Recorder;
}

export function header(fill: number): Uint8Array {
  return new Uint8Array(HEADER_BYTES).fill(fill);
}

export function bytes(length: number, seed: number): Uint8Array {
  const made = new Uint8Array(length);
  let state = (seed * 2654435761 + 1) >>> 0;
  for (let i = 0; i < length; i++) {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    made[i] = state >>> 24;
  }
  return made;
}

/** Compares in one step, because comparing the elements of large values takes seconds. */
export function expectBytes(actual: Uint8Array | null | undefined, expected: Uint8Array): void {
  if (actual === null || actual === undefined) expect(actual).toEqual(expected);
  else expect(Buffer.compare(actual, expected) === 0 ? "equal" : "different").toBe("equal");
}

export function load(store: Store, key: Key): LoadedKey {
  const results = [emptyLoadedKey()];
  store.load([key], results);
  return results[0] ?? emptyLoadedKey();
}

/** Positions, lowest retained positions and first header bytes of a loaded key, in a short form. */
export function shape(loaded: LoadedKey): string[] {
  return loaded.slot.slice(0, loaded.slots).map((slot) => `${slot.position}/${slot.floor}:${slot.header[0]}`);
}

export async function put(
  session: Session,
  key: Key,
  position: number,
  floor: number,
  value: Uint8Array,
): Promise<StoreStatus> {
  session.store.put(key, position, floor, header(position % 251), value);
  return session.sink.ended(session.store.submit());
}

export async function valueOf(session: Session, key: Key, position: number, tag: number): Promise<Uint8Array | null> {
  session.store.read(tag, key, position);
  session.store.submit();
  const answer = await session.sink.answered(tag);
  expect(answer.status).toBe("ok");
  return answer.value;
}

export function closed(store: Store): Promise<void> {
  return new Promise((resolve) => store.close(resolve));
}

/** Opens stores on a disk, and closes them at the end of the test. */
export class Scene {
  readonly place: Place;

  constructor(place: Place) {
    this.place = place;
  }

  async start(options: PlaceOptions = {}): Promise<Session> {
    const sink = new Recorder();
    const store = await this.place.open(options, sink);
    onTestFinished(() => closed(store));
    return { store, sink };
  }

  async restart(session: Session): Promise<Session> {
    await closed(session.store);
    return this.start();
  }
}
