/**
 * Notes for each running backup the keys that may change at this node (C28). A session exists only in
 * memory. If it is dropped, the backup relies on the other members, or begins again.
 */
import type { RequestOf, ShortAnswer } from "../../backup/cluster/calls.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { isUserKey, type Key } from "../../base/key.ts";
import type { GroupKeys } from "../../replica/group-keys.ts";
import { sleep } from "../common/timers.ts";

const MOST_SESSIONS = 256;
/** A session is dropped after this time without a request, or if its noted names take this much memory. */
const IDLE_MS = 120_000;
const MOST_NOTED_BYTES = 64 << 20;
const BYTES_PER_NOTE = 64;
const ANSWER_BYTES = 256 << 10;
/** The caller must not take the first search after a start for silence. */
const MOST_SEARCH_MS = 1000;

type Source = Pick<GroupKeys, "isComplete" | "changing">;

interface Session {
  readonly source: Source;
  readonly unwatch: () => void;
  timer: TimerHandle;
  round: number;
  /** The keys of that round. They stay until the next one, because answers can be lost. */
  reported: readonly Key[];
  noted: Set<Key>;
  notedBytes: number;
}

export class ChangeNotes {
  readonly #sessions = new Map<string, Session>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Comes before `report`. False: call it again later. */
  async prepare({ changing }: Source): Promise<boolean> {
    for (const untilTick = this.#clock.tick() + MOST_SEARCH_MS; !changing.prepare();) {
      if (this.#clock.tick() >= untilTick) return false;
      await sleep(this.#clock, 1);
    }
    return true;
  }

  report(source: Source, { session: id, round, from }: RequestOf<"intents">): ShortAnswer {
    if (round === 0 || !source.isComplete) this.end(id);
    if (!source.isComplete) return { problem: "LOADING this node restores lost data" };
    if (round === 0) return this.#begin(id, source);
    const session = this.#sessions.get(id);
    if (session?.source.changing !== source.changing) return { status: "lost" };
    session.timer.cancel();
    session.timer = this.#clock.after(IDLE_MS, () => this.end(id));
    if (round === session.round + 1) {
      session.reported = [...session.noted].filter(isUserKey);
      session.noted = source.changing.list();
      session.notedBytes = 0;
      session.round = round;
    }
    if (round !== session.round) return { status: "lost" };
    const { reported } = session;
    let end = from;
    for (let bytes = 0; end < reported.length && bytes < ANSWER_BYTES; end++) bytes += reported[end]?.length ?? 0;
    return { keys: reported.slice(from, end), count: reported.length };
  }

  end(id: string): void {
    const session = this.#sessions.get(id);
    session?.unwatch();
    session?.timer.cancel();
    this.#sessions.delete(id);
  }

  #begin(id: string, source: Source): ShortAnswer {
    if (this.#sessions.size === MOST_SESSIONS) return { problem: "BUSY too many backups are under way" };
    const unwatch = source.changing.watch((key) => {
      if (!isUserKey(key) || session.noted.has(key)) return;
      session.noted.add(key);
      session.notedBytes += BYTES_PER_NOTE + key.length;
      if (session.notedBytes > MOST_NOTED_BYTES) this.end(id);
    });
    const timer = this.#clock.after(IDLE_MS, () => this.end(id));
    const noted = source.changing.list();
    const session: Session = { source, unwatch, timer, round: 0, reported: [], noted, notedBytes: 0 };
    this.#sessions.set(id, session);
    return {};
  }
}
