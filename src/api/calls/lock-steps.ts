/** What a node does for a lock: each step is one call of the executor, on the key of the lock and on its queue (K1, K6, K7). */
import { createHash } from "node:crypto";
import { clientBytes, type Key, settingKey } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { decodeLock, encodeLock, type LockValue } from "../../values/lock-value.ts";
import { PURPOSE } from "../../values/purpose.ts";
import { toBytes, toByteString } from "../../values/structures/byte-string.ts";

export const TTL_MS = { least: 100, usual: 10_000, most: 86_400_000 } as const;
/** A waiter that has died keeps its place for at most this time. */
const MOST_PLACE_MS = 3000;
/** A place is renewed when this share of its life has passed. */
export const PLACE_RENEW_SHARE = 1 / 3;
/** Later callers wait without a place, until there is one. So the queue stays below 64 KiB. */
const MOST_PLACES = 800;
const MOST_TAG_BYTES = 1024;

export interface Attempt extends Omit<LockValue, "token"> {
  readonly ttlMs: number;
  /** After this time of the cluster, it changes nothing. */
  readonly untilMs: number;
  /** Null: its caller does not wait. */
  readonly place: {
    /** Names the waiters of one node or client. */
    readonly line: string;
    /** When the first of them has begun to wait, and the second. */
    readonly sinceMs: number;
    readonly nextSinceMs: number | null;
  } | null;
}

export type AttemptResult =
  /** `waitedUs`: for how long the node had the attempt before the life of the lock began. */
  | { readonly kind: "taken"; readonly token: number; readonly waitedUs: number }
  | { readonly kind: "held"; readonly version: number }
  /** The lock is free, but so many places are before the caller's. */
  | { readonly kind: "queued"; readonly ahead: number }
  | { readonly kind: "overdue" };

export interface Withdrawal {
  /** An attempt of this owner may have taken the lock, or may still do so. */
  readonly owner: string | null;
  /** This line has no waiters any more. */
  readonly line: string | null;
}

interface Place {
  readonly line: string;
  readonly sinceMs: number;
  readonly untilMs: number;
}

export function placeLifeMs(ttlMs: number): number {
  return Math.min(ttlMs, MOST_PLACE_MS);
}

/** A hidden key, which usually lies in the slot of the lock. */
export function queueOf(key: Key): Key {
  const name = clientBytes(key);
  const tag = /^[^{]*\{([^}]+)\}/.exec(name)?.[1] ?? name;
  const digest = createHash("sha256").update(name, "latin1").digest("base64url");
  return settingKey(`waiters {${tag.slice(0, MOST_TAG_BYTES)}} ${digest}`);
}

export function lockIn(bytes: Uint8Array): LockValue {
  const held = decodeLock(bytes);
  if (held !== null) return held;
  throw new PlogError("WRONG_TYPE", "the key holds a value that is no lock", "not-applied");
}

/** An attempt with an unknown outcome may have taken the lock already. Then the token stays (K1). */
export function take(
  keyspace: Keyspace,
  [key, queue]: readonly [Key, Key],
  attempt: Attempt,
  { nowMs, waitedUs }: { readonly nowMs: number; readonly waitedUs: number },
): AttemptResult {
  const { owner, value, ttlMs, place } = attempt;
  const bytes = keyspace.string(key);
  const held = bytes && lockIn(bytes);
  const places = placesIn(keyspace, queue, nowMs);
  if (nowMs > attempt.untilMs) return { kind: "overdue" };
  const others = places.filter(({ line }) => line !== place?.line);
  const own = places.find(({ line, sinceMs }) => line === place?.line && sinceMs === place.sinceMs);
  const lifeMs = placeLifeMs(ttlMs);
  const placed = (line: string, sinceMs: number, at = countUpTo(others, sinceMs)): Place[] =>
    others.toSpliced(at, 0, { line, sinceMs, untilMs: Math.ceil(nowMs + lifeMs) }).slice(0, MOST_PLACES);
  const ahead = own === undefined ? countUpTo(others, place?.sinceMs ?? Infinity) : places.indexOf(own);
  if (held === null ? ahead > 0 : held.owner !== owner) {
    // Half of the share, so that the attempt that is meant to renew the place is never too early.
    const isDue = own === undefined || own.untilMs - nowMs < lifeMs * (1 - PLACE_RENEW_SHARE / 2);
    if (place !== null && isDue && ahead < MOST_PLACES)
      store(keyspace, queue, placed(place.line, place.sinceMs, ahead));
    return held === null ? { kind: "queued", ahead } : { kind: "held", version: keyspace.stampOf(key) };
  }
  if (place !== null && place.nextSinceMs !== null) store(keyspace, queue, placed(place.line, place.nextSinceMs));
  else if (others.length < places.length) store(keyspace, queue, others);
  keyspace.setString(key, new Uint8Array(0)); // a change, so that the stamp is the new version
  const token = held?.token ?? keyspace.stampOf(key);
  keyspace.setString(key, encodeLock({ token, owner, value }));
  keyspace.setExpiry(key, Math.ceil(nowMs + ttlMs));
  return { kind: "taken", token, waitedUs };
}

export function withdraw(keyspace: Keyspace, [key, queue]: readonly [Key, Key], { owner, line }: Withdrawal): null {
  const places = placesIn(keyspace, queue, keyspace.nowMs);
  const others = places.filter((place) => place.line !== line);
  if (others.length < places.length) store(keyspace, queue, others);
  const kind = owner === null ? undefined : keyspace.kindOf(key);
  if (kind === null) {
    // A read cannot rule out a commit that only a minority has accepted. A new stamp does (K7).
    keyspace.statePurpose?.(PURPOSE.removes);
    keyspace.setString(key, new Uint8Array(0));
    keyspace.delete(key);
  } else if (kind === "string" && decodeLock(keyspace.parts(key).plain ?? new Uint8Array(0))?.owner === owner)
    keyspace.delete(key);
  return null;
}

function countUpTo(places: readonly Place[], sinceMs: number): number {
  return places.filter((place) => place.sinceMs <= sinceMs).length;
}

/** The stored form is a row "line sinceMs untilMs" for each place, in their order. */
function placesIn(keyspace: Keyspace, queue: Key, nowMs: number): Place[] {
  const bytes = keyspace.string(queue);
  return (bytes === null ? [] : toByteString(bytes).split("\n"))
    .map((row) => row.split(" "))
    .map(([line = "", sinceMs, untilMs]) => ({ line, sinceMs: Number(sinceMs), untilMs: Number(untilMs) }))
    .filter(({ untilMs }) => untilMs > nowMs);
}

/** A full node takes it, because the queue is small, and waiting must not fail. */
function store(keyspace: Keyspace, queue: Key, places: readonly Place[]): void {
  if (places.length === 0) {
    keyspace.delete(queue);
    return;
  }
  keyspace.statePurpose?.(PURPOSE.tolerated);
  keyspace.setString(
    queue,
    toBytes(places.map(({ line, sinceMs, untilMs }) => `${line} ${sinceMs} ${untilMs}`).join("\n")),
  );
  keyspace.setExpiry(queue, Math.max(...places.map(({ untilMs }) => untilMs)));
  keyspace.endCommand();
}
