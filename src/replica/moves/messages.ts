/** The messages of replica/moves/exchange.ts as bytes. */
import { assert } from "../../base/assert.ts";
import type { ByteReader } from "../../base/cursor.ts";
import { SLOTS } from "../../base/hash-slot.ts";
import { isDataKey } from "../../base/key.ts";
import { entryPage } from "../../codec/entry-page.ts";
import { readPosition, readDataKey } from "../../codec/fields.ts";
import {
  checked,
  flag,
  type Format,
  list,
  messages,
  optional,
  readMessage,
  record,
  varint,
} from "../../codec/format.ts";
import type { SlotInterval } from "../../map/cluster-map.ts";
import type { HeldKey, MoveMessage, PagePlace } from "./exchange.ts";

const slots = { first: varint, last: varint };
const areSlots = ({ first, last }: SlotInterval): boolean => first <= last && last < SLOTS;

const place = record<PagePlace>({ edition: varint, slot: varint, at: varint });

/** The last field of its message, which ends before it if it is null. */
const changes: Format<PagePlace | null> = {
  write: (out, value) => {
    if (value !== null) place.write(out, value);
  },
  read: (reader) => (reader.remaining > 0 ? place.read(reader) : null),
};

const heldKey: Format<HeldKey> = {
  write: (out, { key, position, hash }) => {
    assert(isDataKey(key), "only clients' keys and pages move");
    out.latin1(key);
    out.varint(position);
    out.varint(hash);
  },
  read: (reader) => {
    const key = readDataKey(reader);
    const position = readPosition(reader);
    return { key, position, hash: reader.varint() };
  },
};

/** The order of the types and of their fields is part of the wire format: append only. */
export const MOVE_MESSAGE = messages<MoveMessage>({
  "keys-query": checked(record({ query: varint, ...slots, from: place }), areSlots),
  keys: record({
    query: varint,
    isListed: flag,
    isFinal: flag,
    next: optional(place),
    keys: list(heldKey),
    changes,
  }),
  "entries-query": record({ query: varint, keys: list(heldKey) }),
  entries: record({ query: varint, entries: entryPage(readDataKey) }),
  "horizons-query": checked(record({ query: varint, ...slots }), areSlots),
  horizons: record({ query: varint, horizons: list(checked(record({ ...slots, horizon: varint }), areSlots)) }),
});

export const encodeMove = MOVE_MESSAGE.write;

/** Null for a malformed message. The reader has failed then. */
export function decodeMove(reader: ByteReader): MoveMessage | null {
  return readMessage(MOVE_MESSAGE, reader);
}
