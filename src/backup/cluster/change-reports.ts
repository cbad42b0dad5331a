/**
 * Collects the keys of one group that may change during a backup (C28).
 *
 * When a key changes, a majority has voted for its new entry, holds it in a joint commit (J2), or has an intent for it (T3). A
 * member with a session reports every key that was in such a state there at any time since its last report.
 * So a moment is *covered* if it lies within the sessions of a majority: one of them reports the key afterwards. The
 * majority may change, so nodes can restart one after the other.
 */
import { randomUUID } from "node:crypto";
import type { Key } from "../../base/key.ts";
import { SpooledMap } from "../spooled-map.ts";
import type { BackupAnswer, BackupRequest } from "./calls.ts";
import { type MemberGroup, type Members, NotNow } from "./members.ts";
import { RetryLimit } from "./retry-limit.ts";
import { sleep } from "../../storage/real-timers.ts";

const RETRY_MS = 200;
const PURPOSE = "changes";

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

/** For requests that may be lost, because holds and sessions run out. */
async function told(answers: readonly Promise<unknown>[]): Promise<void> {
  await Promise.race([Promise.allSettled(answers), sleep(RETRY_MS)]);
}

export class ChangeReports {
  readonly #nodes: Members;
  readonly #group: number;
  readonly #members: readonly Member[];
  readonly #majority: number;
  readonly #retries = new RetryLimit();
  readonly #directory: string;
  #keys: SpooledMap;
  /** Counts events, to order them. */
  #clock = 0;
  /** Every moment from the end of `begin` up to this time is covered. */
  #covered = 0;
  /** The times of the last two calls of `cover`. */
  #calls: readonly [number, number] = [1, 1];
  #latest: string | null = null;
  #holder: string | null = null;
  #isEnded = false;

  /** `directory` gets temporary files. */
  constructor(nodes: Members, { number, members }: MemberGroup, directory: string) {
    this.#directory = directory;
    this.#keys = new SpooledMap(directory);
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

  /** Resolves when the keys of all changes before this call are reported. Throws ReportsLost or NotServed. */
  async cover(): Promise<void> {
    const now = ++this.#clock;
    this.#calls = [this.#calls[1], now];
    await this.#pollAll(now, () => this.#covered < now);
    if (this.#covered < now) throw new ReportsLost();
  }

  /** False for a member that is dead or slow, by its place in the group. */
  isReporting(member: number): boolean {
    return (this.#members[member]?.until ?? 0) >= this.#calls[0];
  }

  /** Treats a key as if a member had reported it. */
  add(key: Key): void {
    this.#keys.add(key);
  }

  /** The keys that were reported since the last call. The caller closes the set. */
  take(): SpooledMap {
    const keys = this.#keys;
    this.#keys = new SpooledMap(this.#directory);
    return keys;
  }

  /** Asks the member that has reported last to hold the writes of all nodes. 0 ends that. */
  async pause(ms: number): Promise<void> {
    if (ms > 0) this.#holder = this.#latest;
    if (this.#holder !== null) await told([this.#ask(this.#holder, { call: "pause", ms })]);
  }

  async end(): Promise<void> {
    this.#isEnded = true;
    this.take().close();
    await told(
      this.#members.flatMap(({ id, session }) =>
        session === null ? [] : this.#ask(id, { call: "end", session: session.id }),
      ),
    );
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
    await this.#ask(member.id, { call: "intents", group, session: id, round: 0, from: 0 });
    member.session = { id, since: ++this.#clock, round: 0, asked: null };
    member.until = asked;
  }

  async #poll(member: Member, session: Session): Promise<void> {
    const asked = (session.asked ??= ++this.#clock);
    const request = { call: "intents", group: this.#group, session: session.id, round: session.round + 1 } as const;
    for (let [from, count] = [0, 1]; from < count;) {
      const answer = await this.#ask(member.id, { ...request, from });
      if (answer.status === "lost") {
        member.session = null;
        return;
      }
      for (const key of answer.keys) this.#keys.add(key);
      from += answer.keys.length;
      count = answer.count;
    }
    this.#latest = member.id;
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
