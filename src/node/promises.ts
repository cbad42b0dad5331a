/**
 * Reads and writes as promises, for the layers above the node. The node itself uses callbacks only, so
 * that a simulation decides when each of them runs.
 */
import type { Key } from "../base/key.ts";
import type { ClusterMap } from "../map/index.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../values/operation.ts";
import { IGNORE_REPLIES, type Keys } from "../values/keys.ts";

export function readKey(service: Keys, key: Key): Promise<ReadOutcome> {
  return new Promise((resolve) => {
    const onRead = (_tag: number, outcome: ReadOutcome): void => resolve(outcome);
    service.read(key, { ...IGNORE_REPLIES, onRead }, 0);
  });
}

export function writeKey(service: Keys, key: Key, operation: Operation): Promise<WriteOutcome> {
  return new Promise((resolve) => {
    const onWrite = (_tag: number, outcome: WriteOutcome): void => resolve(outcome);
    service.write(key, operation, { ...IGNORE_REPLIES, onWrite }, 0);
  });
}

/** The cluster map after a change by the ClusterMapService. Rejects with a MapError. */
export function mapAfter(begin: (done: (result: ClusterMap | Error) => void) => void): Promise<ClusterMap> {
  return new Promise((resolve, reject) => {
    begin((result) => (result instanceof Error ? reject(result) : resolve(result)));
  });
}
