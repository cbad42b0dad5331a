/**
 * What a reader of all keys needs from the nodes. The command line reaches them at their Redis ports. A node inside a
 * program reaches them over its connections to its peers.
 */
import { FORMAT } from "../manifest.ts";
import type { AskGroup, BackupAnswer, BackupRequest, PageRequest } from "./calls.ts";
import { RetryLimit } from "./retry-limit.ts";
import { sleep } from "../../storage/real-timers.ts";

const RETRY_MS = 100;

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
  readonly progress: number;
  readonly items: Buffer;
}

/** Leads to one process of a member, and fails after its restart. Calls reject with NotNow. */
export class MemberLink {
  readonly #send: (request: BackupRequest) => Promise<BackupAnswer>;
  #process: string | undefined;
  isLost = false;
  /** As of the latest digests. */
  needsSeeks = false;

  constructor(send: (request: BackupRequest) => Promise<BackupAnswer>) {
    this.#send = send;
  }

  /** Eight bytes for each bucket. Null: the node has lost state, so a key that it does not list may still exist. */
  async digests(buckets: Buckets): Promise<Uint8Array | null> {
    const { isComplete, needsSeeks, bytes } = await this.ask({
      call: "buckets",
      format: FORMAT,
      ...buckets,
      page: null,
    });
    this.needsSeeks = needsSeeks;
    return isComplete ? bytes : null;
  }

  /** `isCurrent`: the member's own values are new enough. Otherwise it makes a strong read of each key. */
  async page(buckets: Buckets, page: PageRequest): Promise<Page> {
    const { next, count, damaged, progress, bytes } = await this.ask({
      call: "buckets",
      format: FORMAT,
      ...buckets,
      page,
    });
    return { next, count, damaged, progress, items: bytes };
  }

  async ask(request: BackupRequest): Promise<BackupAnswer> {
    const answer = await this.#send(request);
    this.#process ??= answer.process;
    this.isLost ||= answer.process !== this.#process;
    if (this.isLost) throw new NotNow("has restarted");
    if (answer.problem !== undefined) throw new Refused(answer.problem);
    return answer;
  }
}

export interface Members {
  /** Returns the same link for the same arguments, until the link fails. Rejects with NotNow. */
  link(id: string, purpose: string): Promise<MemberLink>;
  /** False: the nodes have no clients, so pages of keys can be large. */
  readonly sparesClients: boolean;
}

/** Stays with a member until it fails. `first` chooses the first member. Its calls throw NotServed. */
export function askerOf(nodes: Members, { members }: MemberGroup, purpose: string, first = 0): AskGroup {
  let turn = first;
  return async (request) => {
    const retries = new RetryLimit();
    retries.onSuccess(); // the backup is under way
    for (let own = turn; ; turn = ++own) {
      const id = members[own % members.length] ?? "";
      try {
        return await (await nodes.link(id, purpose)).ask(request);
      } catch (error) {
        if (!(error instanceof NotNow)) throw error;
        retries.onFailure(`${id}: ${error.message}`);
        await sleep(RETRY_MS);
      }
    }
  };
}

export function unexpected(): Error {
  return new Error("the node sent a reply of an unknown form: use the release that runs there");
}
