/**
 * A Store of the native engine on a simulated disk. It uses the NativeStore of the product, but no threads: each step
 * of the engine is one call of the injected scheduler. So the scheduler decides when a write, a flush or a read ends,
 * and the same calls give the same results and the same bytes on the disk.
 */
import { assert } from "../../../src/base/assert.ts";
import { DURABILITY, toError, toFacts } from "../../../src/storage/native/addon-answer.ts";
import { type AddonOptions, isFailure, type OpenHandle } from "../../../src/storage/native/addon.ts";
import { LAYOUT } from "../../../src/storage/native/layout.ts";
import { NativeStore, type StoreHost } from "../../../src/storage/native/native-store.ts";
import { StoreOpenError } from "../../../src/storage/errors.ts";
import {
  DEFAULT_MERGE,
  LARGE_VALUE_BYTES,
  type MergeOptions,
  NO_SCRUB,
  type ScrubOptions,
  type StoreFacts,
  type StoreSink,
} from "../../../src/storage/store.ts";
import type { SimulatedStore } from "../../../src/sim/medium.ts";
import { loadSimAddon, type SteppedHandle } from "./engine-addon.ts";
import type { EngineDisk } from "./engine-disk.ts";

export interface EngineStoreOptions {
  readonly disk: EngineDisk;
  readonly nodeId: string;
  /** Virtual microseconds since a midnight. */
  readonly nowUs: () => number;
  /** Calls `run` once, later, never during the call itself. This delay is the duration of a step. */
  readonly schedule: (run: () => void) => void;
  /** Calls `run` after a delay, for work of the engine while it is idle. Default: no such work. */
  readonly after?: (delayUs: number, run: () => void) => void;
  /** The power failed while the engine used the disk. The store makes no further calls. Not called by openEngineStore. */
  readonly onPowerLost?: () => void;
  readonly cacheBytes?: number;
  readonly maxValueBytes?: number;
  /** As in StoreFacts. */
  readonly largeValueBytes?: number;
  readonly durability?: StoreFacts["durability"];
  readonly merge?: MergeOptions;
  readonly scrub?: ScrubOptions;
  /** As in NativeStoreOptions. */
  readonly digestOffset?: number;
  readonly guardsVotes?: boolean;
  /** The writer begins its next run before the owner learns of the last one, as a thread of its own often does. */
  readonly isEager?: boolean;
}

const DEFAULT_CACHE_BYTES = 64 << 20;
const DEFAULT_MAX_VALUE_BYTES = 16 << 20;
/** Far more than one pass of scrub over a small disk needs. */
const MAX_SCRUB_STEPS = 1 << 20;

/**
 * Opens a store on `options.disk`, synchronously. If the power fails meanwhile, it returns an error, and
 * `disk.powerIsOff` is true.
 */
export function openEngineStore(options: EngineStoreOptions, sink: StoreSink): EngineStore | StoreOpenError {
  const { disk } = options;
  assert(!disk.powerIsOff, "a machine without power starts no process");
  const handle = new (loadSimAddon().StoreHandle)();
  const addonOptions: AddonOptions = {
    volumes: Array.from({ length: disk.volumes }, (_, i) => ({ path: String(i), bytes: disk.volumeBytes })),
    durability: DURABILITY[options.durability ?? "flush"],
    cacheBytes: options.cacheBytes ?? DEFAULT_CACHE_BYTES,
    leastCacheBytes: Number.MAX_SAFE_INTEGER,
    maxValueBytes: options.maxValueBytes ?? DEFAULT_MAX_VALUE_BYTES,
    largeValueBytes: options.largeValueBytes ?? LARGE_VALUE_BYTES,
    readerThreads: 0,
    nodeId: options.nodeId,
    merge: options.merge ?? DEFAULT_MERGE,
    scrub: options.scrub ?? NO_SCRUB,
    digestOffset: options.digestOffset ?? -1,
    guardsVotes: options.guardsVotes ?? false,
  };
  const answer = handle.open(addonOptions, disk.handle, disk.seed, options.nowUs());
  if (isFailure(answer)) return toError(answer, addonOptions);
  if (disk.powerIsOff) {
    handle.crash(); // the power failed after the last call of the opening
    return new StoreOpenError("io", "", "the power failed while the store was opened");
  }
  const driven = new DrivenHandle(handle, options);
  const store = new EngineStore(driven, toFacts(answer, addonOptions), sink);
  driven.owner = store;
  return store;
}

/** The handle of a store without threads. Their work is done in scheduled steps. */
class DrivenHandle implements OpenHandle {
  owner: NativeStore | null = null;
  readonly load: OpenHandle["load"];
  readonly get: OpenHandle["get"];
  readonly drain: OpenHandle["drain"];
  readonly watermark: OpenHandle["watermark"];
  readonly isFull: OpenHandle["isFull"];
  readonly isShort: OpenHandle["isShort"];
  readonly headroom: OpenHandle["headroom"];
  readonly limitMemory: OpenHandle["limitMemory"];
  readonly stats: OpenHandle["stats"];
  readonly iterate: OpenHandle["iterate"];
  readonly keyHash: OpenHandle["keyHash"];
  readonly digests: OpenHandle["digests"];
  readonly buildOrder: OpenHandle["buildOrder"];
  readonly sumParts: OpenHandle["sumParts"];
  readonly listNames: OpenHandle["listNames"];
  readonly rangeNames: OpenHandle["rangeNames"];
  readonly tallyNames: OpenHandle["tallyNames"];
  readonly range: OpenHandle["range"];
  readonly countLive: OpenHandle["countLive"];
  readonly listPlaces: OpenHandle["listPlaces"];
  readonly visitHandles: OpenHandle["visitHandles"];
  readonly listUndecided: OpenHandle["listUndecided"];
  readonly markChosen: OpenHandle["markChosen"];
  readonly #below: SteppedHandle;
  readonly #options: EngineStoreOptions;
  #scheduled = false;
  /** Virtual time of the next scheduled idle step. */
  #wakesAt = Number.POSITIVE_INFINITY;
  #state: "open" | "closing" | "over" = "open";

  constructor(below: SteppedHandle, options: EngineStoreOptions) {
    this.#below = below;
    this.#options = options;
    this.load = below.load.bind(below);
    this.get = below.get.bind(below);
    this.drain = below.drain.bind(below);
    this.watermark = below.watermark.bind(below);
    this.isFull = below.isFull.bind(below);
    this.isShort = below.isShort.bind(below);
    this.headroom = below.headroom.bind(below);
    this.limitMemory = below.limitMemory.bind(below);
    this.stats = below.stats.bind(below);
    this.iterate = below.iterate.bind(below);
    this.keyHash = below.keyHash.bind(below);
    this.digests = below.digests.bind(below);
    this.buildOrder = below.buildOrder.bind(below);
    this.sumParts = below.sumParts.bind(below);
    this.listNames = below.listNames.bind(below);
    this.rangeNames = below.rangeNames.bind(below);
    this.tallyNames = below.tallyNames.bind(below);
    this.range = below.range.bind(below);
    this.countLive = below.countLive.bind(below);
    this.listPlaces = below.listPlaces.bind(below);
    this.visitHandles = below.visitHandles.bind(below);
    this.listUndecided = below.listUndecided.bind(below);
    this.markChosen = below.markChosen.bind(below);
    this.pump();
  }

  get options(): EngineStoreOptions {
    return this.#options;
  }

  submit(request: ArrayBuffer, requestBytes: number, token: number): void {
    if (this.#state === "over") return; // the process is dead
    this.#below.submit(request, requestBytes, token);
    this.pump();
  }

  readBulk(request: ArrayBuffer, requestBytes: number): void {
    if (this.#state === "over") return;
    this.#below.readBulk(request, requestBytes);
    this.pump();
  }

  loadCache(): void {
    this.#below.loadCache();
    this.pump();
  }

  setMerge(options: MergeOptions): void {
    this.#below.setMerge(options);
    this.pump();
  }

  setScrub(options: ScrubOptions): void {
    this.#below.setScrub(options);
    this.pump();
  }

  /** Schedules a step. */
  pump(): void {
    if (this.#scheduled || this.#state !== "open") return;
    this.#scheduled = true;
    this.#options.schedule(this.#scheduledStep);
  }

  readonly #scheduledStep = (): void => {
    this.#scheduled = false;
    this.step();
  };

  /** Runs one step now. True: there may be more to do. */
  step(): boolean {
    if (this.#state !== "open") return false;
    const nowUs = this.#options.nowUs();
    const durable = this.#options.isEager === true ? this.watermark() : Infinity;
    let due = this.#below.step(nowUs);
    if (this.#lostPower()) return false;
    if (durable < Infinity && this.watermark() > durable) due = this.#below.step(nowUs);
    if (this.#lostPower()) return false;
    this.owner?.onWake(LAYOUT.wakeCompletions);
    if (due < 0) this.pump();
    else this.#wakeAt(due, nowUs);
    return due < 0;
  }

  #wakeAt(dueUs: number, nowUs: number): void {
    if (dueUs === Number.POSITIVE_INFINITY || dueUs >= this.#wakesAt || this.#options.after === undefined) return;
    this.#wakesAt = dueUs;
    this.#options.after(Math.max(1, dueUs - nowUs), () => {
      if (this.#wakesAt !== dueUs) return; // an earlier step has replaced this one
      this.#wakesAt = Number.POSITIVE_INFINITY;
      this.step();
    });
  }

  #lostPower(): boolean {
    if (!this.#options.disk.powerIsOff) return false;
    this.crash();
    this.#options.onPowerLost?.();
    return true;
  }

  close(): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#options.schedule(() => {
      if (this.#state !== "closing") return;
      this.#below.close(this.#options.nowUs());
      if (this.#lostPower()) return;
      this.#state = "over";
      this.owner?.onWake(LAYOUT.wakeClosed);
    });
  }

  crash(): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#below.crash();
  }

  finishClose(): void {
    // closed within the call
  }

  ref(): void {
    // no event loop waits for it
  }

  unref(): void {
    // see ref
  }
}

/** The scheduler replaces the event loop, so nothing has to keep the process running. */
function hostOf(handle: DrivenHandle): StoreHost {
  return {
    retain: () => undefined,
    release: () => undefined,
    later: (run) => handle.options.schedule(run),
  };
}

export class EngineStore extends NativeStore implements SimulatedStore {
  readonly #driven: DrivenHandle;

  /** Use openEngineStore. */
  constructor(driven: DrivenHandle, facts: StoreFacts, sink: StoreSink) {
    super(driven, facts, sink, hostOf(driven));
    this.#driven = driven;
  }

  /** Unflushed writes survive, because the power does not fail. */
  crash(): void {
    this.#driven.crash();
  }

  /** The engine merges in its steps. This schedules one more. */
  mergeAll(): void {
    this.#driven.pump();
  }

  scrubAll(): void {
    const { passes } = this.stats().scrub;
    this.setScrub({ bytesPerSecond: Number.MAX_SAFE_INTEGER });
    for (let steps = 0; this.stats().scrub.passes === passes; steps++) {
      assert(steps < MAX_SCRUB_STEPS, "a pass of scrub ends (D19)");
      this.#driven.step();
    }
    this.setScrub(this.#driven.options.scrub ?? NO_SCRUB);
  }
}
