/** Tells a node's watches of prefixes which keys its other calls have found or written. The caller may keep those (L8). */
import type { Key } from "../../base/key.js";
import type { PrefixWatch } from "../../services/keys/prefix-watch.js";

export class ShownKeys {
  readonly watches = new Set<PrefixWatch>();

  /** Without a version, it is a string of any version. 0: the key may have any type. */
  note(key: Key, version = Infinity): void {
    if (this.watches.size > 0) for (const watch of this.watches) watch.onShown(key, version);
  }
}
