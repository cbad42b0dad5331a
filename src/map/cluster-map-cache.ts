/**
 * The newest cluster map that this node has received, from the store of the group that keeps it, or from a peer. All
 * replicas of the node share this map. Their heartbeats carry its version, so a node with an older version can ask for
 * the newer map.
 */
import { groupOf, type SlotMap } from "./slot-map.js";
import type { PeerAddress } from "../net/options.js";

export class ClusterMapCache {
  readonly #read: (bytes: Uint8Array) => SlotMap | null;
  #bytes: Uint8Array = new Uint8Array(0);
  #map: SlotMap | null = null;
  #drained: ReadonlySet<string> = new Set();
  readonly #listeners = new Set<() => void>();

  /** `read` returns null if the bytes are not a map. */
  constructor(read: (bytes: Uint8Array) => SlotMap | null) {
    this.#read = read;
  }

  /** 0 = no map is known yet. */
  get version(): number {
    return this.#map?.version ?? 0;
  }

  /** The map, or null if this node knows of no order to move slots, present or past. */
  get slots(): SlotMap | null {
    return this.#map?.lineage === undefined ? null : this.#map;
  }

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  isDrained(nodeId: string): boolean {
    return this.#drained.has(nodeId);
  }

  /** The members of a group by replica number. Null if only the configuration names them. */
  membersOf(group: number): readonly PeerAddress[] | null {
    const nodes = this.#map?.nodes;
    const members = this.#map === null ? undefined : groupOf(this.#map, group)?.members;
    if (nodes === undefined || members === undefined) return null;
    return members.flatMap((nodeId, replica) => {
      const peer = nodes.find(({ id }) => id === nodeId)?.peer;
      return peer === undefined ? [] : [{ replica, nodeId, ...peer }];
    });
  }

  /** Stores a map if it is newer. Returns false if the bytes are not a map. */
  offer(bytes: Uint8Array): boolean {
    const map = this.readNewer(bytes);
    if (map === null) return false;
    if (map !== undefined) {
      this.#map = map;
      this.#bytes = bytes;
      this.#drained = new Set(map.drained);
      for (const run of [...this.#listeners]) run();
    }
    return true;
  }

  /** Decodes a map without storing it. Undefined if it is not newer, and null if the bytes are not a map. */
  readNewer(bytes: Uint8Array): SlotMap | null | undefined {
    if (versionOf(bytes) <= this.version) return undefined;
    const map = this.#read(bytes);
    return map === null || map.version > this.version ? map : undefined;
  }

  /** Calls `run` after each change, during `offer`. Returns a function that removes the listener. */
  listen(run: () => void): () => void {
    this.#listeners.add(run);
    return () => {
      this.#listeners.delete(run);
    };
  }
}

/**
 * Reads the version from the beginning of an encoded map, without decoding the rest. Several nodes send the same
 * version, and decoding a large map takes some milliseconds.
 */
function versionOf(bytes: Uint8Array): number {
  const [, version] = /^\{"version":(\d+),/.exec(String.fromCharCode(...bytes.subarray(0, 32))) ?? [];
  return version === undefined ? Infinity : Number(version);
}
