/**
 * Reads all keys of some buckets of a group. Each value includes every write that was acknowledged before the call.
 *
 * An acknowledged write is in the index of a majority. So if a majority reports the same digest for a bucket, each of
 * these nodes has all keys of the bucket, with values as new as that comparison. One of them is then read. Otherwise
 * each node of a majority lists its keys and reads them linearizably, which finds the newest value wherever it is.
 */
import { randomUUID } from "node:crypto";
import type { BucketsRead } from "../writer.ts";
import { itemBytes, readKeyValue } from "../../codec/key-value.ts";
import { type Agreement, agreementOf, extend, type Report } from "./agreement.ts";
import type { PageRequest } from "./calls.ts";
import {
  type Buckets,
  type MemberGroup,
  type MemberLink,
  type Members,
  NotNow,
  type Page,
  Refused,
  unexpected,
} from "./members.ts";
import { RetryLimit } from "./retry-limit.ts";
import { sleep } from "../../storage/real-timers.ts";

/**
 * If fewer than this many unchanged buckets lie between two changed ones, they are read too. That is quicker than
 * another request.
 */
const GAP = 64;
/** Like GAP, for buckets without an agreed digest. It is smaller, because their linearizable reads take longer. */
const OPEN_GAP = 8;

/**
 * Writes make digests differ for a moment, so they are compared up to this many times. If no majority agrees on a
 * bucket by then, each node of a majority lists its keys of that bucket.
 */
const MOST_COMPARISONS = 4;

/** A page is requested from a busy node at most this many times. Then the caller repeats the read at another node. */
const MOST_REQUESTS = 5;
const RETRY_MS = 200;
/** A pass over a disk can take an hour. In this many of them, each page counts as a success. */
const MOST_PASSES = 10;

/** When a majority has sent its digests, the remaining members get this much time to send theirs. */
const GRACE_MS = 100;

interface Member extends Report {
  readonly id: string;
  readonly connection: MemberLink;
}

interface Comparison extends Agreement<Member> {
  /** Members that took part in the last comparison, just enough to form a majority. */
  readonly majority: readonly Member[];
}

/** The receiver of items, which come in no order. */
export interface ItemSink {
  /** Number of items in which the sink itself has found damage. */
  readonly damaged?: number;
  add(bucket: number, item: Uint8Array): void;
  /**
   * Passes on the items that were added since the last call. Resolves when more items may be added. `progress`: the
   * share of the step that is read, 0 = unknown.
   */
  flush(progress: number): Promise<void>;
}

export interface GroupRead extends BucketsRead {
  /** Keys with a damaged record at the node that was read. */
  readonly damaged: number;
}

export class GroupReader {
  readonly #nodes: Members;
  readonly #group: MemberGroup;
  readonly #purpose: string;
  readonly #followsDisk: boolean;
  #passes = 0;
  /** For the caller, which decides whether a read has succeeded. */
  readonly retries = new RetryLimit();

  constructor(nodes: Members, group: MemberGroup, purpose: string, followsDisk = false) {
    this.#followsDisk = followsDisk;
    this.#nodes = nodes;
    this.#group = group;
    this.#purpose = purpose;
  }

  /**
   * Reads the buckets `first` to `end` - 1, except those for whose digest `isKnown` returns true. `turn` chooses the
   * node to read from, so that a repeated attempt can use another node. Throws NotNow.
   */
  async read(
    first: number,
    end: number,
    turn: number,
    isKnown: (bucket: number, digest: bigint) => boolean,
    sink: ItemSink,
  ): Promise<GroupRead> {
    const { source, digests, isAgreed, majority } = await this.#compare(first, end, turn);
    const wanted = Array.from(digests, (digest, at) => isAgreed[at] !== true || !isKnown(first + at, digest));
    const isRead = this.#followsDisk ? wanted : withoutGaps(wanted, GAP);
    const isOpen = isAgreed.map((agreed) => !agreed);
    const isTaken = isAgreed.map((agreed, at) => agreed && isRead[at] === true);
    const agreed = bucketFilter(first, isTaken, sink);
    let damaged = await (this.#followsDisk && isTaken.includes(true)
      ? this.#export(source, this.#buckets(first, end), agreed, true, isTaken.map(Number).join(""))
      : this.#exportRuns(source, first, isRead, agreed, true));
    const open = bucketFilter(first, isOpen, firstOfEach(sink));
    for (const one of majority) {
      damaged += await this.#exportRuns(one, first, withoutGaps(isOpen, OPEN_GAP), open, false);
    }
    damaged += sink.damaged ?? 0;
    const after = isRead.includes(true) ? await this.#digestsAfter(source, first, end) : digests;
    // The repair of a damaged key does not change the digest. So after damage no digest is returned, which makes the
    // next backup read these buckets again.
    const isStill = (at: number): boolean => damaged === 0 && isAgreed[at] === true && after?.[at] === digests[at];
    return { digests: Array.from(digests, (digest, at) => (isStill(at) ? digest : null)), isRead, damaged };
  }

  /** True if some member would take a seek for each key in the order of hashes. Throws NotNow. */
  async needsSeeks(): Promise<boolean> {
    return (await this.#members(0, 1)).some(({ connection }) => connection.needsSeeks);
  }

  async #compare(first: number, end: number, turn: number): Promise<Comparison> {
    const majority = this.#majority();
    let members = await this.#members(first, end);
    // In a fixed order, different turns choose different disks.
    const placeOf = ({ id }: Member): number => this.#group.members.indexOf(id);
    const found = agreementOf(
      members.toSorted((a, b) => placeOf(a) - placeOf(b)),
      majority,
      turn,
    );
    for (let count = 1; count < MOST_COMPARISONS && found.isAgreed.includes(false); count++) {
      members = await this.#members(first, end);
      extend(found, members, majority);
    }
    return { ...found, majority: members.slice(0, majority) };
  }

  #majority(): number {
    return Math.floor(this.#group.members.length / 2) + 1;
  }

  /** The members that have not lost state, with their digests. Throws NotNow if they are not a majority. */
  async #members(first: number, end: number): Promise<readonly Member[]> {
    const problems: string[] = [];
    const members: Member[] = [];
    const asked = this.#group.members.map(async (id): Promise<void> => {
      try {
        const connection = await this.#nodes.link(id, this.#purpose);
        const digests = await this.#digests(connection, first, end);
        if (digests === null) problems.push(`${id}: restores lost data`);
        else members.push({ id, connection, digests });
      } catch (error) {
        problems.push(`${id}: ${transientProblem(error)}`);
      }
    });
    const all = Promise.all(asked);
    // A node that hangs must not delay the others.
    while (members.length < this.#majority() && members.length + problems.length < asked.length) {
      await Promise.race([all, sleep(GRACE_MS)]);
    }
    if (members.length + problems.length < asked.length) await Promise.race([all, sleep(GRACE_MS)]);
    if (members.length >= this.#majority()) return [...members];
    throw new NotNow(`no majority of ${this.#group.members.join(", ")} answers (${problems.join("; ")})`);
  }

  /** Null: the node has lost state, so a key that it does not list may still exist. */
  async #digests(connection: MemberLink, first: number, end: number): Promise<BigUint64Array | null> {
    const bytes = await connection.digests(this.#buckets(first, end));
    if (bytes === null) return null;
    if (bytes.length !== (end - first) * 8) throw unexpected();
    return new BigUint64Array(new Uint8Array(bytes).buffer);
  }

  /**
   * Null: the node has stopped since its keys were read. The keys are still valid, but their buckets get no digests.
   */
  async #digestsAfter({ connection }: Member, first: number, end: number): Promise<BigUint64Array | null> {
    try {
      return await this.#digests(connection, first, end);
    } catch (error) {
      transientProblem(error);
      return null;
    }
  }

  /** Returns the number of damaged keys. */
  async #exportRuns(
    from: Member,
    first: number,
    isRead: readonly boolean[],
    sink: ItemSink,
    isCurrent: boolean,
  ): Promise<number> {
    let damaged = 0;
    for (const run of runsOf(isRead)) {
      damaged += await this.#export(from, this.#buckets(first + run.first, first + run.end), sink, isCurrent);
    }
    return damaged;
  }

  /** With `wanted`, the pages follow the disk. */
  async #export(from: Member, buckets: Buckets, sink: ItemSink, isCurrent: boolean, wanted = ""): Promise<number> {
    const session = randomUUID();
    const isPatient = wanted !== "" && ++this.#passes <= MOST_PASSES;
    let cursor = "0";
    let damaged = 0;
    do {
      const order = wanted === "" ? undefined : { session, buckets: cursor === "0" ? wanted : "" };
      const page = await this.#page(from, buckets, { cursor, isCurrent, order });
      if (addItems(page.items, sink) !== page.count) throw unexpected();
      damaged += page.damaged;
      cursor = page.next;
      if (isPatient) this.retries.onSuccess();
      await sink.flush(page.progress);
    } while (cursor !== "0");
    return damaged;
  }

  async #page({ id, connection }: Member, buckets: Buckets, wanted: PageRequest): Promise<Page> {
    for (let request = 1; ; request++) {
      try {
        return await connection.page(buckets, { ...wanted, isLarge: !this.#nodes.sparesClients });
      } catch (error) {
        const problem = `${id}: ${transientProblem(error)}`;
        if (!(error instanceof Refused) || request === MOST_REQUESTS) throw new NotNow(problem);
        await sleep(RETRY_MS);
      }
    }
  }

  #buckets(first: number, end: number): Buckets {
    return { group: this.#group.number, first, end };
  }
}

/** Passes on the items of some buckets. */
function bucketFilter(first: number, isWanted: readonly boolean[], sink: ItemSink): ItemSink {
  return {
    add: (bucket, item) => {
      if (isWanted[bucket - first] === true) sink.add(bucket, item);
    },
    flush: (progress) => sink.flush(progress),
  };
}

/** Where the nodes do not agree, several of them list the same keys. Passes on the first item of each key. */
function firstOfEach(sink: ItemSink): ItemSink {
  const seen = new Set<string>();
  return {
    add: (bucket, item) => {
      const parsed = readKeyValue(item);
      if (parsed === null) throw unexpected();
      const name = `${parsed.database} ${parsed.key}`;
      if (seen.has(name)) return;
      seen.add(name);
      sink.add(bucket, item);
    },
    flush: (progress) => sink.flush(progress),
  };
}

/** Returns the number of items. */
function addItems(items: Buffer, sink: ItemSink): number {
  let count = 0;
  for (let at = 0; at < items.length; count++) {
    const size = itemBytes(items, at);
    if (size === null || at + size > items.length) throw unexpected();
    sink.add(items.readUInt16LE(at + 4), items.subarray(at, at + size));
    at += size;
  }
  return count;
}

/** Returns the text of the error if a retry can succeed. Throws any other error. */
function transientProblem(error: unknown): string {
  if (error instanceof NotNow) return error.message;
  throw error;
}

interface Run {
  readonly first: number;
  readonly end: number;
}

function withoutGaps(wanted: readonly boolean[], gap: number): readonly boolean[] {
  const filled = [...wanted];
  let last = -1;
  for (const [at, isWanted] of wanted.entries()) {
    if (!isWanted) continue;
    if (last >= 0 && at - last <= gap) filled.fill(true, last, at);
    last = at;
  }
  return filled;
}

function runsOf(isRead: readonly boolean[]): readonly Run[] {
  const runs: Run[] = [];
  for (let at = isRead.indexOf(true); at >= 0; at = isRead.indexOf(true, at)) {
    const end = isRead.indexOf(false, at);
    runs.push({ first: at, end: end < 0 ? isRead.length : end });
    at = end < 0 ? isRead.length : end;
  }
  return runs;
}
