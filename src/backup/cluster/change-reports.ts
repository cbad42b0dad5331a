/**
 * Collects the keys of one group that transactions change during a backup (C28).
 *
 * When a transaction commits, each of its keys is pinned at a majority: the primary key by the accepted record, the others
 * by their intents (T3). A member with a session reports every key that was pinned there at any time since its last report.
 * So a moment is *covered* if it lies within the sessions of a majority: one of them reports the key afterwards. The
 * majority may change, so nodes can restart one after the other.
 */
import { randomUUID } from "node:crypto";
import type { Key } from "../../base/key.js";
import type { BackupAnswer, BackupRequest } from "./calls.js";
import { type MemberGroup, type Members, NotNow } from "./members.js";
import { RetryLimit } from "./retry-limit.js";
import { sleep } from "../../storage/real-timers.js";

const RETRY_MS = 200;
const PURPOSE = "intents";

/** Too many members have lost their sessions at once, so the backup must begin again. */
export class ReportsLost extends Error {
  override readonly name = "ReportsLost";
}

/** Times are values of `ChangeReports.#clock`. */
interface Session {
  readonly id: string;
  readonly since: number;
  /** The last complete round. */
  round: number;
  /** When the next round was first requested. */
  asked: number | null;
}

interface Member {
  readonly id: string;
  session: Session | null;
  /** All keys up to this time are reported. */
  until: number;
  polling: Promise<void> | null;
}

export class ChangeReports {
  readonly #nodes: Members;
  readonly #group: number;
  readonly #members: readonly Member[];
  readonly #majority: number;
  readonly #retries = new RetryLimit();
  #keys = new Set<Key>();
  /** Counts events, to order them. */
  #clock = 0;
  /** Every moment from the end of `begin` up to this time is covered. */
  #covered = 0;
  #isEnded = false;

  constructor(nodes: Members, { number, members }: MemberGroup) {
    this.#nodes = nodes;
    this.#group = number;
    this.#members = members.map((id) => ({ id, session: null, until: 0, polling: null }));
    this.#majority = Math.floor(members.length / 2) + 1;
  }

  /** Call it before the first key is read. */
  async begin(): Promise<void> {
    await this.#pollAll(++this.#clock, () => false);
    // Whatever a slow member notes counts only from a later round on, so it gets a moment to join the first.
    const slow = Promise.allSettled(this.#members.flatMap(({ polling }) => polling ?? []));
    await Promise.race([slow, sleep(RETRY_MS)]);
    this.#covered = ++this.#clock;
  }

  /** Resolves when the keys of all transactions before this call are reported. Throws ReportsLost or NotServed. */
  async cover(): Promise<void> {
    const now = ++this.#clock;
    await this.#pollAll(now, () => this.#covered < now);
    if (this.#covered < now) throw new ReportsLost();
  }

  /** The keys that were reported since the last call. */
  take(): readonly Key[] {
    const keys = [...this.#keys];
    this.#keys = new Set();
    return keys;
  }

  /** Asks the members to delay new transactions. 0 ends that. */
  pause(ms: number): Promise<void> {
    return this.#tellAll(() => ({ call: "pause", ms }));
  }

  end(): Promise<void> {
    this.#isEnded = true;
    return this.#tellAll(({ id }) => ({ call: "end", session: id }));
  }

  /** For requests that may be lost. */
  async #tellAll(requestOf: (session: Session) => BackupRequest): Promise<void> {
    const told = this.#members.flatMap(({ id, session }) =>
      session === null ? [] : this.#ask(id, requestOf(session)),
    );
    await Promise.race([Promise.allSettled(told), sleep(RETRY_MS)]);
  }

  /** Resolves when a majority has answered up to `now`. It waits for the other members too while `needsMore`. */
  async #pollAll(now: number, needsMore: () => boolean): Promise<void> {
    const hasMajority = (): boolean => this.#members.filter(({ until }) => until >= now).length >= this.#majority;
    while (!this.#isEnded) {
      const problems: string[] = [];
      await new Promise<unknown>((resolve, reject) => {
        const polled = this.#members.map(async (member) => {
          const problem = await this.#pollUntil(member, now);
          if (problem !== null) problems.push(`${member.id}: ${problem}`);
          else if (hasMajority() && !needsMore()) resolve(null);
        });
        Promise.all(polled).then(resolve, reject);
      });
      if (hasMajority()) break;
      const names = this.#members.map(({ id }) => id).join(", ");
      this.#retries.onFailure(`no majority of ${names} answers (${problems.join("; ")})`);
      await sleep(RETRY_MS);
    }
    this.#retries.onSuccess();
  }

  /** Returns why the member does not answer, or null. */
  async #pollUntil(member: Member, now: number): Promise<string | null> {
    try {
      while (member.until < now && !this.#isEnded) {
        const { session } = member;
        member.polling ??= (session === null ? this.#open(member) : this.#poll(member, session)).finally(() => {
          member.polling = null;
        });
        await member.polling;
      }
      return null;
    } catch (error) {
      if (error instanceof NotNow) return error.message;
      throw error;
    }
  }

  async #open(member: Member): Promise<void> {
    const [group, asked, id] = [this.#group, ++this.#clock, randomUUID()];
    const { format } = await this.#ask(member.id, { call: "buckets", format: 1, group, first: 0, end: 1, page: null });
    // A cluster has no transactions while one of its nodes runs an older release.
    if (format === 1) this.#covered = Math.max(this.#covered, asked);
    else {
      await this.#ask(member.id, { call: "intents", group, session: id, round: 0, from: 0 });
      member.session = { id, since: ++this.#clock, round: 0, asked: null };
    }
    member.until = asked;
  }

  async #poll(member: Member, session: Session): Promise<void> {
    const asked = (session.asked ??= ++this.#clock);
    const request = { call: "intents", group: this.#group, session: session.id, round: session.round + 1 } as const;
    for (let [from, count] = [0, 1]; from < count; ) {
      const answer = await this.#ask(member.id, { ...request, from });
      if (answer.status === "lost") {
        member.session = null;
        return;
      }
      for (const key of answer.keys) this.#keys.add(key);
      from += answer.keys.length;
      count = answer.count;
    }
    session.round++;
    session.asked = null;
    member.until = asked;
    const unbroken = this.#members.filter((one) => one.session !== null && one.session.since < this.#covered);
    const untils = unbroken.map(({ until }) => until).sort((a, b) => b - a);
    this.#covered = Math.max(this.#covered, untils[this.#majority - 1] ?? 0);
  }

  async #ask(member: string, request: BackupRequest): Promise<BackupAnswer> {
    return (await this.#nodes.link(member, PURPOSE)).ask(request);
  }
}
