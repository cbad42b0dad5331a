/** Opens the engine for a store, and completes what a crash has interrupted before the first call. */
import { openNativeStore } from "../storage/native/open-native.ts";
import { DEFAULT_MERGE, NO_SCRUB, type StoreFacts, type StoreSink } from "../storage/store.ts";
import { StoreError, statusError } from "../storage/errors.ts";
import { refuseSurplus } from "../callers/no-options.ts";
import { sweepPeriodically } from "./expiry-sweep.ts";
import { replayJournal } from "./journal.ts";
import { isOn, maxPendingBytes, transactionBounds, nativeOptions, type StoreOptions } from "./options.ts";
import { openRestoreMark } from "./restore-mark.ts";
import { CallBatch } from "./call-batch.ts";
import { keyBytes } from "./values.ts";
import { PresentView } from "./views.ts";
import { type Bounds, type Engine, Writer } from "./writer.ts";
import { MEDIUM, QUIET } from "../storage/native/disk-tools.ts";
import { emitWarnings, placeWarningsOf } from "../storage/places/place.ts";
import { callersContext } from "../callers/context.ts";
import { KvStore } from "./kv-store.ts";

/** The limits that depend on the extent size (D1, D6). */
function boundsOf(facts: StoreFacts, maxValueBytes: number, given: ReturnType<typeof transactionBounds>): Bounds {
  const extentBytes = Math.min(...facts.volumes.map((volume) => volume.extentBytes));
  return {
    maxValueBytes: Math.min(maxValueBytes, Math.floor(extentBytes / 4)),
    maxBatchBytes: Math.floor(extentBytes / 8),
    ...given,
    maxTransactionBytes: Math.max(given.maxTransactionBytes, Math.floor(extentBytes / 8)),
  };
}

const DEFAULT_MAX_VALUE_BYTES = 16 << 20;

/**
 * Opens a store, or creates it. Rejects with a StoreError and leaves nothing open: "locked", "foreign", "corrupt",
 * "corrupt-superblock", "no-space", "bad-size", "bad-path", "bad-options", "no-access", "io" or "no-addon". An open
 * store keeps the process alive only while an answer is outstanding.
 *
 * @example
 * ```js
 * import { openStore } from "plogdb/storage";
 *
 * const store = await openStore({ path: "data", size: "64MiB" });
 * await store.put("greeting", "hello");
 * await store.close();
 * ```
 */
export async function openStore(options: StoreOptions): Promise<KvStore> {
  // oxlint-disable-next-line prefer-rest-params -- a rest parameter would let the compiler accept them
  refuseSurplus("openStore", arguments, 1);
  const native = nativeOptions(options);
  const [pendingBytes, given, ordered, preload] = [
    maxPendingBytes(options),
    transactionBounds(options),
    isOn(options, "ordered"),
    isOn(options, "preload"),
  ];
  let turn: CallBatch | null = null;
  const inContext = callersContext();
  const sink: StoreSink = {
    onDurable: (token, status) => turn?.onDurable(token, status),
    onRead: (tag, status, value) => turn?.onRead(tag, status, value),
    onFailed: (message) => {
      turn?.onFailed(message);
      inContext(() => options.onFailed?.(statusError("failed", message)));
    },
    onDamaged: (key, position) => inContext(() => options.onDamaged?.({ key: keyBytes(key), position })),
  };
  const store = await new Promise<Engine>((resolve, reject) => {
    // `maxValue` limits the values of callers, and not the journal.
    openNativeStore({ ...native, maxValueBytes: DEFAULT_MAX_VALUE_BYTES }, sink, (error, opened) => {
      if (opened !== null) resolve(opened);
      else reject(new StoreError(error?.code ?? "io", error?.message ?? "the store did not open", error));
    });
  });
  if (native[MEDIUM] === undefined && native[QUIET] !== true)
    emitWarnings(placeWarningsOf(store.facts, native.volumes, native));
  const bounds = boundsOf(store.facts, native.maxValueBytes ?? DEFAULT_MAX_VALUE_BYTES, given);
  turn = new CallBatch(store, { atomicBytes: bounds.maxBatchBytes, maxPendingBytes: pendingBytes });
  const present = new PresentView(new Writer(store, turn, bounds, (writer) => sweepPeriodically(new WeakRef(writer))));
  const opened = new KvStore(present, { merge: native.merge ?? DEFAULT_MERGE, scrub: native.scrub ?? NO_SCRUB });
  try {
    await present.writer.gate.exclusive(() => replayJournal(present.writer, native.acceptLoss === true));
    await openRestoreMark(present.writer, native.acceptLoss === true);
    if (preload) store.bulk.loadCache();
    if (ordered) await present.order();
    return opened;
  } catch (error) {
    await opened.close();
    throw error;
  }
}
