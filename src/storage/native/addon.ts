/** Loads the native addon and declares its types. An addon with another buffer layout than layout.ts is refused. */
import { createRequire } from "node:module";
import { addonFile, addonRemedy, requireLinux } from "./addon-file.ts";
import type { DiskTools, Medium } from "./disk-tools.ts";
import { LAYOUT, layoutDifference } from "./layout.ts";
import { StoreOpenError } from "../errors.ts";
import type { MergeOptions, ScrubOptions } from "../store.ts";
import type { NameAccess } from "../names.ts";
import { OWN_FILE } from "../package-root.ts";

export interface AddonVolume {
  readonly path: string;
  readonly bytes: number;
  /** Enlarges an existing volume that is smaller (D26). */
  readonly grows?: boolean;
}

export interface AddonOptions {
  readonly volumes: readonly AddonVolume[];
  readonly medium?: Medium | undefined;
  readonly durability: number;
  readonly cacheBytes: number;
  readonly leastCacheBytes: number;
  readonly preallocate?: boolean;
  readonly maxValueBytes: number;
  readonly largeValueBytes: number;
  readonly readerThreads: number;
  readonly nodeId: string;
  readonly merge: MergeOptions;
  readonly scrub: ScrubOptions;
  /** Offset of the caller's record hash in the header, for digests. Below 0: the header has no such hash. */
  readonly digestOffset: number;
  readonly guardsVotes?: boolean;
  /** Without both, a loss of unknown keys is only reported (D46). */
  readonly refusesLoss?: boolean;
  readonly acceptsLoss?: boolean;
}

export interface AddonFacts {
  readonly fresh: boolean;
  readonly storageId: string;
  readonly volumes: readonly {
    readonly path: string;
    readonly bytes: number;
    readonly extentBytes: number;
    readonly ioMode: number;
    readonly blockBytes: number;
  }[];
  readonly recoveredWatermark: number;
  readonly recoveredKeys: number;
  readonly unknownLosses: number;
  readonly lostPlaces: readonly {
    readonly volume: number;
    readonly life: number;
    readonly from: number;
    readonly to: number;
  }[];
  readonly corruptKeys: number;
  readonly droppedRuns: number;
  readonly timesCopied: number;
  readonly recoveryUs: number;
}

export interface AddonFailure {
  readonly status: number;
  readonly message: string;
}

/** The calls on an open store. native/binding/store_calls.h describes them. */
export interface StoreCalls extends NameAccess {
  load(
    request: ArrayBuffer,
    requestBytes: number,
    keys: number,
    result: ArrayBuffer,
    slab: ArrayBuffer,
    slabAt: number,
    newestValues?: number,
  ): number;
  get(slab: ArrayBuffer, keyBytes: number, slabAt: number): number;
  submit(request: ArrayBuffer, requestBytes: number, token: number): void;
  drain(events: ArrayBuffer, slab: ArrayBuffer, slabAt: number): number;
  watermark(): number;
  isFull(): boolean;
  isShort(): boolean;
  headroom(): number;
  limitMemory(totalBytes: number, need: 0 | 1 | 2): void;
  stats(into: ArrayBuffer): void;
  iterate(cursor: ArrayBuffer, keys: number, due?: number): ArrayBuffer;
  buildOrder(keys: number): boolean;
  range(
    ...call: [
      bounds: ArrayBuffer,
      boundsBytes: number,
      lowBytes: number,
      flags: number,
      keys: number,
      slab: ArrayBuffer,
      slabAt: number,
    ]
  ): number;
  keyHash(key: ArrayBuffer, keyBytes: number): bigint;
  digests(first: number, count: number, into: ArrayBuffer): void;
  countLive(database: number, into: ArrayBuffer): void;
  setMerge(options: MergeOptions): void;
  setScrub(options: ScrubOptions): void;
  loadCache(): void;
  readBulk(request: ArrayBuffer, requestBytes: number): void;
  listPlaces(
    cursor: ArrayBuffer,
    keys: number,
    headerClass: number,
    leastLsn: number,
    slots?: ArrayBuffer,
    inNamespace?: boolean,
    valuelessIn?: number,
  ): ArrayBuffer;
  sumParts(buckets: ArrayBuffer, bits: number, leastLoss: number, inNamespace: number): ArrayBuffer;
  visitHandles(handles: ArrayBuffer): ArrayBuffer;
  listUndecided(cursor: ArrayBuffer, keys: number): ArrayBuffer;
  markChosen(cursor: ArrayBuffer, keys: number, bounds: ArrayBuffer): void;
}

/** What NativeStore needs of a handle. native/binding/store_object.h describes the methods. */
export interface OpenHandle extends StoreCalls {
  close(): void;
  finishClose(): void;
  ref(): void;
  unref(): void;
}

/** The handle of one native store, created before the store is opened. */
export interface StoreHandle extends OpenHandle {
  open(options: AddonOptions): void;
  finishOpen(): AddonFacts | AddonFailure;
}

export interface Addon extends DiskTools {
  readonly constants: Readonly<Record<string, unknown>>;
  readonly StoreHandle: new (onWake: (reason: number) => void) => StoreHandle;
  /** A monotonic clock that also counts while the machine is suspended. */
  elapsedMicroseconds(): number;
  /** Ends the process without waiting for the threads of Node's pool. */
  exitAtOnce(code: number): void;
  /** Writes to a socket without waiting. Returns the number of bytes that the kernel took; 0 after an error. */
  readonly send: (descriptor: number, bytes: Uint8Array, from: number, to: number) => number;
  /** An older build with the same layout lacks it. */
  readonly crc32c?: (bytes: Uint8Array) => number;
  /** The descriptor of a connection that waits at a listening socket, or -1. */
  readonly accept: (descriptor: number) => number;
  /** Gives 0, or the negative errno. With `onEnd`, a thread of Node's pool waits for the disk. */
  fsync(descriptor: number): number;
  fsync(descriptor: number, onEnd: (errno: number) => void): void;
}

let loaded: Addon | null = null;

/** Returns the addon, and loads it at the first call. Throws StoreOpenError `no-addon`. */
export function loadAddon(): Addon {
  loaded ??= requireAddon(addonFile()) as Addon; // `requireAddon` has compared the constants
  return loaded;
}

/** Loads an addon of the engine and compares the layouts. Throws StoreOpenError `no-addon`. */
export function requireAddon(path: string): { readonly constants: Readonly<Record<string, unknown>> } {
  requireLinux();
  let addon: { readonly constants: Readonly<Record<string, unknown>> };
  try {
    addon = createRequire(OWN_FILE)(path) as typeof addon; // all addons of the engine export `constants`
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    const text = `the native engine could not be loaded from ${path} (${why}); ${addonRemedy()}`;
    throw new StoreOpenError("no-addon", path, text);
  }
  const difference = layoutDifference(addon.constants);
  if (difference !== null) {
    const text = `the native engine at ${path} was built from another version (${difference}); ${addonRemedy()}`;
    throw new StoreOpenError("no-addon", path, text);
  }
  return addon;
}

/**
 * Receives the wake-ups of a handle. While the store is being opened, the owner is an object in open-native.ts.
 * Afterwards it is the store.
 */
export interface HandleOwner {
  onWake(reason: number): void;
}

/**
 * Creates a handle, and a function that sets its owner. The handle does not keep the owner alive, so that a store can
 * be garbage collected.
 */
export function makeHandle(addon: Addon): { handle: StoreHandle; attach: (owner: HandleOwner) => void } {
  let current: WeakRef<HandleOwner> | null = null;
  const handle = new addon.StoreHandle((reason) => current?.deref()?.onWake(reason));
  return {
    handle,
    attach: (owner) => {
      current = new WeakRef(owner);
    },
  };
}

export function isFailure(answer: AddonFacts | AddonFailure): answer is AddonFailure {
  return "status" in answer && answer.status !== LAYOUT.statusOk;
}
