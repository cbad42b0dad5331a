/**
 * What a reader of all keys needs from the nodes. The command line reaches them at their Redis ports. A node inside a
 * program reaches them over its connections to its peers.
 */
import type { Pace } from "./pace.js";

/** Reading did not succeed now, and can succeed later. */
export class NotNow extends Error {
  override readonly name = "NotNow";
}

/** The member runs and has refused a request, so the same request can be sent again. */
export class Refused extends NotNow {}

export interface MemberGroup {
  readonly number: number;
  readonly members: readonly string[];
}

/** The buckets `first` to `end` - 1 of a group. */
export interface Buckets {
  readonly group: number;
  readonly first: number;
  readonly end: number;
}

export interface Page {
  /** Cursor of the next page; "0" = this was the last one. */
  readonly next: string;
  readonly count: number;
  readonly damaged: number;
  readonly items: Buffer;
}

/** Leads to one process of a member, and fails after its restart. Calls reject with NotNow. */
export interface MemberLink {
  /** Eight bytes for each bucket. Null: the node has lost state, so a key that it does not list may still exist. */
  digests(buckets: Buckets): Promise<Uint8Array | null>;
  /** `isCurrent`: the member's own values are new enough. Otherwise it makes a strong read of each key. */
  page(buckets: Buckets, cursor: string, isCurrent: boolean): Promise<Page>;
}

export interface Members {
  /** Returns the same link for the same arguments, until the link fails. Rejects with NotNow. */
  link(id: string, purpose: string): Promise<MemberLink>;
  /** All workers that read pages from the node share its Pace. */
  pace(id: string): Pace;
}

export function unexpected(): Error {
  return new Error("the node sent a reply of an unknown form: use the release that runs there");
}
