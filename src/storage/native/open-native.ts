/**
 * Opens a native store: resolves the volume paths, lets the engine recover the store on its own thread, and translates
 * the answer. Only the look-up of paths blocks the calling thread.
 */
import { accessSync, constants, existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { makeDirectory } from "../make-directory.ts";
import { type AddonOptions, type HandleOwner, isFailure, loadAddon, makeHandle } from "./addon.ts";
import { DURABILITY, toError, toFacts } from "./addon-answer.ts";
import { type BadBlock, warnOfBadBlock } from "./bad-blocks.ts";
import { MEDIUM, type Medium, QUIET } from "./disk-tools.ts";
import { findVolumes, VOLUME_FILE } from "./find-volumes.ts";
import { LAYOUT } from "./layout.ts";
import { NativeStore } from "./native-store.ts";
import { watchVolumes } from "./volume-watch.ts";
import { type StoreOpenCode, StoreOpenError } from "../errors.ts";
import {
  DEFAULT_MERGE,
  LARGE_VALUE_BYTES,
  type MergeOptions,
  NO_SCRUB,
  type ScrubOptions,
  type StoreFacts,
  type StoreSink,
} from "../store.ts";
import { deviceFactsOf, flawsOf } from "../places/devices.ts";
import { existingAbove, realPlaceOf } from "../places/mounts.ts";
import { checkNewPlace, contentOf, mistakeAt, unmountedAt } from "../places/place.ts";
import { setImmediate } from "../real-timers.ts";

/**
 * The headers are those of a replica, and no put may take a vote back (D40). The replica also judges losses itself
 * (D46). Programs cannot set this.
 */
export const GUARDS_VOTES = Symbol("guards votes");
/** Takes the place of the process warning. */
export const ON_BAD_BLOCK = Symbol("on bad block");
/** The operator has given the former disks up, so their volumes are not looked for. */
export const REPLACES_DISKS = Symbol("replaces disks");

export interface NativeStoreOptions {
  /**
   * Directories, files or block devices. A directory is created if it is missing, and its volume is the file
   * `volume.plog` in it. The order does not matter.
   */
  readonly volumes: readonly string[];
  /**
   * Upper bound for the size of the whole store, divided equally among the volumes. An existing store that is smaller
   * is enlarged. One that is larger keeps its size (D26).
   */
  readonly sizeBytes: number;
  /** An existing store keeps its size, even if `sizeBytes` is larger. Default: false. */
  readonly keepsSize?: boolean;
  /** Allocates files completely when the store opens, instead of in steps (D25). Default: false. */
  readonly preallocate?: boolean;
  /** Name of the store. It is written when the volumes are formatted, and compared at every opening (D9). */
  readonly nodeId: string;
  /** Default "flush" (D7). */
  readonly durability?: StoreFacts["durability"];
  /** Memory for cached values; default 64 MiB. The index needs memory in addition. */
  readonly cacheBytes?: number;
  /** With it, the index counts against `cacheBytes`, but leaves this much to the values. */
  readonly leastCacheBytes?: number | undefined;
  /** Default 16 MiB. A quarter of an extent is the upper limit (D1). */
  readonly maxValueBytes?: number;
  /** Most reads from the disk at a time; default 16. Their threads start when they are needed. */
  readonly readerThreads?: number;
  /** Default DEFAULT_MERGE. */
  readonly merge?: MergeOptions;
  /** Default: no scrub. */
  readonly scrub?: ScrubOptions;
  /**
   * Offset of the caller's 8-byte record hash in the header, a multiple of 8. Without it, digests use the engine's
   * checksums (D20).
   */
  readonly digestOffset?: number;
  /** Opens a store with a loss of unknown keys, instead of failing with "corrupt". It is remembered (D46). */
  readonly acceptLoss?: boolean;
  /** @internal */
  readonly [GUARDS_VOTES]?: boolean;
  /** @internal */
  readonly [ON_BAD_BLOCK]?: (block: BadBlock) => void;
  /** @internal */
  readonly [REPLACES_DISKS]?: boolean;
  /** @internal */
  readonly [QUIET]?: boolean;
  readonly [MEDIUM]?: Medium | undefined;
}

/** Called once, with an error or with the store. */
export type OnOpened = (error: StoreOpenError | null, store: NativeStore | null) => void;

export { VOLUME_FILE };
/** Holds the owners of handles whose stores are still being opened, so that they are not garbage collected. */
const opening = new Set<HandleOwner>();

/**
 * Opens or formats a store. `onOpened` is called once, after this call has returned, and reports every error. From then
 * on, `sink` receives the results until the store is closed.
 */
export function openNativeStore(options: NativeStoreOptions, sink: StoreSink, onOpened: OnOpened): void {
  try {
    const addon = loadAddon();
    const addonOptions = toAddonOptions(options);
    const { handle, attach } = makeHandle(addon);
    let hasEarlyEvents = false;
    const opened: HandleOwner = {
      onWake: (reason) => {
        hasEarlyEvents ||= reason !== LAYOUT.wakeOpened;
        if (reason !== LAYOUT.wakeOpened) return;
        opening.delete(opened);
        const answer = handle.finishOpen();
        if (isFailure(answer)) {
          onOpened(toError(answer, addonOptions), null);
          return;
        }
        const store = new NativeStore(handle, toFacts(answer, addonOptions), sink);
        store.onBadBlock = options[ON_BAD_BLOCK] ?? warnOfBadBlock;
        attach(store);
        // Background work can find damage before this thread hears of the opening. The engine does not wake it twice.
        if (hasEarlyEvents) setImmediate(() => store.takeEvents());
        const paths = addonOptions.volumes.map(({ path }) => path);
        if (options[MEDIUM] === undefined) watchVolumes(paths, new WeakRef(store));
        onOpened(null, store);
      },
    };
    attach(opened);
    opening.add(opened);
    handle.open(addonOptions);
  } catch (error) {
    if (!(error instanceof StoreOpenError)) throw error;
    setImmediate(() => onOpened(error, null));
  }
}

export type ListOptions = Pick<NativeStoreOptions, "volumes" | "sizeBytes" | "nodeId">;

/** Returns the size of each volume. Throws a StoreOpenError. */
export function checkList(options: ListOptions): number {
  const paths = options.volumes;
  const refuse = (code: StoreOpenCode, text: string): never => {
    throw new StoreOpenError(code, paths[0] ?? "", text);
  };
  if (paths.length === 0) refuse("bad-options", "a store needs at least one volume");
  if (paths.length > LAYOUT.maxVolumes) {
    refuse("bad-options", `a store has at most ${LAYOUT.maxVolumes} volumes, not ${paths.length}`);
  }
  const idBytes = Buffer.byteLength(options.nodeId);
  if (idBytes === 0 || idBytes > LAYOUT.maxNodeIdBytes) {
    refuse("bad-options", `a node id has 1 to ${LAYOUT.maxNodeIdBytes} bytes`);
  }
  const bytes = Math.floor(options.sizeBytes / paths.length);
  if (!(bytes >= LAYOUT.minVolumeBytes)) {
    const least = (LAYOUT.minVolumeBytes * paths.length) >> 20;
    refuse("bad-size", `${paths.join(", ")}: the size of the store must be at least ${least} MiB for its volumes`);
  }
  return bytes;
}

function toAddonOptions(options: NativeStoreOptions): AddonOptions {
  const bytes = checkList(options);
  const medium = options[MEDIUM];
  const isSought = medium === undefined && options[REPLACES_DISKS] !== true;
  const listed = isSought ? findVolumes(options.volumes, options.nodeId) : options.volumes;
  const volumes =
    medium === undefined
      ? volumePaths(listed, options[QUIET] === true ? "test" : "open").map((path) => ({
          path,
          bytes,
          grows: options.keepsSize !== true,
        }))
      : listed.map((path) => ({ path, bytes }));
  return {
    volumes,
    medium,
    durability: DURABILITY[options.durability ?? "flush"],
    cacheBytes: options.cacheBytes ?? 64 << 20,
    leastCacheBytes: options.leastCacheBytes ?? Number.MAX_SAFE_INTEGER,
    preallocate: options.preallocate ?? false,
    maxValueBytes: options.maxValueBytes ?? 16 << 20,
    largeValueBytes: LARGE_VALUE_BYTES,
    readerThreads: options.readerThreads ?? 16,
    nodeId: options.nodeId,
    merge: options.merge ?? DEFAULT_MERGE,
    scrub: options.scrub ?? NO_SCRUB,
    digestOffset: options.digestOffset ?? -1,
    guardsVotes: options[GUARDS_VOTES] ?? false,
    refusesLoss: options[GUARDS_VOTES] !== true,
    acceptsLoss: options.acceptLoss === true,
  };
}

/** "test": an opening by a tool, which has judged the place itself. */
type Purpose = "open" | "test" | "inspect";

/** The files or block devices that the paths in the options stand for. Only an opening creates directories. */
export function volumePaths(given: readonly string[], purpose: Purpose): string[] {
  // A slip in one path must not leave directories at the others.
  if (purpose === "open") for (const path of given) volumePath(path, "inspect");
  const paths = given.map((path) => volumePath(path, purpose));
  if (new Set(paths.map(realPlaceOf)).size === paths.length) return paths;
  throw new StoreOpenError("bad-options", given[0] ?? "", `${given.join(", ")}: one path is named twice`);
}

function volumePath(given: string, purpose: Purpose): string {
  const path = resolve(given);
  try {
    let facts = statSync(path, { throwIfNoEntry: false });
    if (facts === undefined) checkNewPlace(path);
    if (purpose === "inspect" && facts?.isDirectory() !== false) checkMounted(path);
    if (facts === undefined && purpose === "inspect") {
      if (statSync(existingAbove(path)).isDirectory()) return join(path, VOLUME_FILE);
      throw new StoreOpenError("bad-path", path, `${path}: a part of it is not a directory`);
    }
    if (facts === undefined) {
      makeDirectory(path);
      facts = statSync(path);
    }
    const isDirectory = facts.isDirectory();
    const file = isDirectory ? join(path, VOLUME_FILE) : path;
    if (isDirectory || facts.isFile() || facts.isBlockDevice()) {
      const isNew = isDirectory && !existsSync(file);
      if (isNew || (facts.isFile() && mistakeAt(path) !== null && contentOf(path).kind === "empty"))
        checkNewPlace(path);
      if (facts.isBlockDevice()) checkDevice(path);
      accessSync(isNew ? path : file, isNew ? constants.W_OK | constants.X_OK : constants.R_OK | constants.W_OK);
      return file;
    }
  } catch (error) {
    throw error instanceof StoreOpenError ? error : pathError(path, error);
  }
  throw new StoreOpenError("bad-path", path, `${path} is neither a directory, nor a file, nor a block device`);
}

function checkMounted(directory: string): void {
  const unmounted = unmountedAt(join(directory, VOLUME_FILE));
  if (unmounted === null) return;
  checkNewPlace(directory); // it may know more
  throw new StoreOpenError("bad-path", directory, `${unmounted}. Nothing was written`);
}

function checkDevice(path: string): void {
  const flaw = flawsOf(deviceFactsOf(path)).find(({ isFatal }) => isFatal);
  if (flaw === undefined) return;
  throw new StoreOpenError("bad-path", path, `${path} ${flaw.text}; nothing was written, ${flaw.action}`);
}

function pathError(path: string, error: unknown): StoreOpenError {
  const code = error instanceof Error && "code" in error ? String(error.code) : "";
  const why = error instanceof Error ? error.message : String(error);
  if (code === "EROFS") {
    const remedy = "mount it for writing, add it to ReadWritePaths of the systemd unit, or give the container a volume";
    return new StoreOpenError("no-access", path, `${path} is on a read-only file system; ${remedy}`);
  }
  if (code === "EACCES" || code === "EPERM") {
    return new StoreOpenError(
      "no-access",
      path,
      `${path}: this user has no permission (${why}); change its owner or mode`,
    );
  }
  if (code === "ENOTDIR" || code === "EEXIST") {
    return new StoreOpenError("bad-path", path, `${path}: a part of it is not a directory (${why})`);
  }
  if (code === "ENOSPC")
    return new StoreOpenError(
      "no-space",
      path,
      `${path}: the file system has no space (${why}); free some, or use another place`,
    );
  return new StoreOpenError("io", path, `${path}: ${why}`);
}
