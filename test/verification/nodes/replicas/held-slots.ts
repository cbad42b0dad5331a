/** The slots in which the replicas on one disk vote, by the newest cluster map and by the notes that the disk has got. */
import { slotOfName } from "../../../../src/base/hash-slot.ts";
import { isDataKey, type Key, nodeKey } from "../../../../src/base/key.ts";
import { type ClusterMap, type MapGroup, rangeOfSlot, type SlotInterval } from "../../../../src/map/cluster-map.ts";
import { NOTES_NAMESPACE } from "../../../../src/node/node-notes.ts";
import { keyInNamespace, namespaceOf, NO_NAMESPACE } from "../../../../src/storage/namespace.ts";
import { fieldOf, type Recorded } from "./records.ts";

const OWNER_NOTE = new RegExp(`^${nodeKey("space-")}(-?\\d+)$`);
const IMPORT_NOTE = nodeKey("imported-slots-");

export interface Import extends SlotInterval {
  /** The replica has lost all state before. Then it need not have copied the keys (M10). */
  readonly followsLoss: boolean;
}

/** Null: the record is not the note of an import. */
export function importOf(key: Key, note: Recorded): Import | null {
  if (note.head !== null || !keyInNamespace(key).startsWith(IMPORT_NOTE)) return null;
  return { first: fieldOf(note, 0), last: fieldOf(note, 1), followsLoss: fieldOf(note, 3) > 0 };
}

export class HeldSlots {
  readonly #map: () => ClusterMap;
  readonly #nodeId: string;
  /** By namespace, the number of its group. NaN: it has none. */
  readonly #owners = new Map<number, number>();
  readonly #imports = new Map<number, Map<Key, Import>>();

  constructor(map: () => ClusterMap, nodeId: string) {
    this.#map = map;
    this.#nodeId = nodeId;
  }

  /** Returns a violation, or null. */
  onNotePut(key: Key, value: Uint8Array): string | null {
    const [, space] = (namespaceOf(key) === NOTES_NAMESPACE && OWNER_NOTE.exec(keyInNamespace(key))) || [];
    if (space === undefined) return null;
    const before = this.groupIn(Number(space));
    this.#owners.set(Number(space), Number(Buffer.from(value).toString()));
    const hasSlots = this.#map().ranges.some(({ group }) => group === before?.number);
    return hasSlots && this.groupIn(Number(space)) !== before
      ? `gives up group ${before?.number} with its slots`
      : null;
  }

  /** `note` is durable. Undefined: it is deleted. */
  onNote(key: Key, note: Recorded | undefined): void {
    const imports = this.#imports.get(namespaceOf(key)) ?? new Map<Key, Import>();
    this.#imports.set(namespaceOf(key), imports);
    const slots = note === undefined ? null : importOf(key, note);
    if (slots === null) imports.delete(key);
    else imports.set(key, slots);
  }

  /** The group whose keys the namespace has, if it still exists. */
  groupIn(namespace: number): MapGroup | undefined {
    const { groups, placement = 0 } = this.#map();
    const owner = this.#owners.get(namespace);
    const isThere = ({ number, isAdded, space }: MapGroup): boolean =>
      owner === undefined ? !isAdded && namespace === (placement === 0 ? NO_NAMESPACE : space) : number === owner;
    return groups.find((group) => isThere(group) && group.members.includes(this.#nodeId));
  }

  /** The group in which the votes for this key count, if any. The old group of a move keeps them until its end. */
  voterOf(key: Key): MapGroup | undefined {
    const group = this.groupIn(namespaceOf(key));
    const name = keyInNamespace(key);
    if (group === undefined || !isDataKey(name)) return group;
    const slot = slotOfName(name);
    const range = rangeOfSlot(this.#map(), slot);
    if (range.group !== group.number && (range.stage !== "take" || range.to !== group.number)) return undefined;
    if (!group.isAdded) return group;
    const imports = this.#imports.get(namespaceOf(key))?.values() ?? [];
    return [...imports].some(({ first, last }) => first <= slot && slot <= last) ? group : undefined;
  }
}
