/** What a key holds, and the stamp by which a change of it is noticed. */

/** The index of a kind is stored and sent: append only (C3). "paged" is a string that lies in a tree (C40). */
export const KINDS = ["string", "hash", "list", "set", "zset", "stream", "log", "paged"] as const;
export type Kind = (typeof KINDS)[number];
export type StructureKind = Exclude<Kind, "string">;
/** The kinds that clients know. */
export type ShownKind = Exclude<Kind, "paged">;

export function shownKind(kind: Kind): ShownKind {
  return kind === "paged" ? "string" : kind;
}

export interface Content {
  readonly kind: Kind;
  /** The bytes of a string, or the root of a structure. */
  readonly value: Uint8Array;
  /** Wall-clock time of expiry in ms, 0 = none. */
  readonly expiryMs: number;
}

/** A state that a key has or once had. Equal stamps prove that the key did not change in between (C1). */
export interface KeyState {
  /** Null: the key is absent. */
  readonly content: Content | null;
  readonly stamp: number;
  /** A chosen position of the key's log (T2). */
  readonly position: number;
}
