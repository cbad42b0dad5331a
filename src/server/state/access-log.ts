/** ACL LOG: the latest failed logins and refused commands of one node. Equal ones within a minute share an entry. */
import { z } from "zod";

const SIMILAR_MS = 60_000;
/** So many of the newest entries are searched for an equal one. */
const SEARCHED = 10;
const MAX_TEXT = 1024;

export const accessEntryShape = z.object({
  reason: z.enum(["auth", "command", "database", "key", "channel"]),
  context: z.enum(["toplevel", "multi", "lua", "http"]),
  object: z.string(),
  username: z.string(),
  client: z.string(),
  count: z.int(),
  id: z.int(),
  createdMs: z.number(),
  updatedMs: z.number(),
});
export type AccessEntry = z.infer<typeof accessEntryShape>;
export type AccessEvent = Pick<AccessEntry, "reason" | "context" | "object" | "username" | "client">;

/** A copy, because a slice would keep the whole text in memory. */
const cut = (text: string): string => Buffer.from(text.slice(0, MAX_TEXT), "latin1").toString("latin1");

export class AccessLog {
  /** Newest first. */
  entries: AccessEntry[] = [];
  #nextId = 0;

  add(given: AccessEvent, nowMs: number, most: number): void {
    const event = { ...given, object: cut(given.object), client: cut(given.client) };
    const isSimilar = (old: AccessEntry): boolean =>
      nowMs - old.updatedMs <= SIMILAR_MS &&
      (["reason", "context", "object", "username"] as const).every((field) => old[field] === event[field]);
    const at = this.entries.slice(0, SEARCHED).findIndex(isSimilar);
    const [old = { count: 0, id: this.#nextId++, createdMs: nowMs }] = at < 0 ? [] : this.entries.splice(at, 1);
    this.entries.unshift({ ...old, ...event, count: old.count + 1, updatedMs: nowMs });
    this.entries.splice(most);
  }
}
