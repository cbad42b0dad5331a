/**
 * Names of keys in a certain hash range. A collection compares all keys of a hash range, so a cluster with few keys
 * tests it only when they share one.
 */
import { userKey } from "../../../src/base/key.ts";
import { rangeOfBucket } from "../../../src/replica/gate/survey.ts";
import { bucketOf } from "../../../src/sim/store/memory-scan.ts";

const known = new Map<string, string>();

/** The first name that begins with `prefix` and is in this hash range. */
export function nameInRange(prefix: string, range: number): string {
  const label = `${prefix} ${range}`;
  let name = known.get(label);
  for (let i = 0; name === undefined; i++) {
    const candidate = `${prefix}.${i}`;
    if (rangeOfBucket(bucketOf(userKey(candidate))) === range) name = candidate;
  }
  known.set(label, name);
  return name;
}
