/** Keys with a chosen first leader, for scenarios and searches. */
import { hashKey } from "../../../src/base/hash.ts";
import { type Key, userKey } from "../../../src/base/key.ts";

/** A key whose position 1 has the leader `leader` in a group of `replicas`. */
export function keyLedBy(leader: number, replicas = 3): Key {
  for (let i = 0; ; i++) {
    const key = userKey(`k${i}`);
    if (hashKey(key) % replicas === leader) return key;
  }
}
