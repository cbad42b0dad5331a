/**
 * Carries the flags "chosen" over a restart (D32). A commit notice only changes a header in memory (P13). Without this
 * note, a node would find the newest entry of almost every key undecided, and would have to ask its peers about each.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { ChosenRanges, decodeBounds, encodeBounds } from "../storage/chosen-ranges.ts";
import type { Cursor, Store } from "../storage/store.ts";
import type { NodeNotes } from "./node-notes.ts";

const NOTE = "chosen";
/** A survey takes about a fiftieth of the event loop's time while it runs. */
const KEYS_PER_STEP = 4096;
const STEP_TICKS = 16;
const PAUSE_TICKS = 5000;
const KEYS_PER_START_STEP = 65_536;
/** A last survey of more keys would delay the stop by more than a few seconds. The latest note stays valid. */
const MOST_KEYS_AT_STOP = 30_000_000;

interface Survey {
  readonly cursor: Cursor;
  readonly ranges: ChosenRanges;
  readonly watermark: number;
  undecided: number;
}

export class ChosenNote {
  readonly #store: Store;
  readonly #notes: NodeNotes;
  readonly #clock: Clock;
  #timer: TimerHandle | null = null;
  #isOn = false;
  /** What the last note covers. The watermark includes the two records of the note itself. */
  #noted = { watermark: 0, undecided: 0 };

  constructor(store: Store, notes: NodeNotes, clock: Clock) {
    this.#store = store;
    this.#notes = notes;
    this.#clock = clock;
  }

  /** Restores the flags, and begins to survey. No replica may be open before `done`. */
  start(done: () => void): void {
    this.#notes.read(NOTE, (note) => {
      const bounds = note === null ? [] : decodeBounds(note);
      // After a loss of unknown keys, a newest record can be an outdated one that no survey has seen.
      this.#isOn = this.#store.facts.unknownLosses === 0;
      if (this.#isOn) this.#mark(this.#store.beginIteration(), bounds, done);
      else if (bounds.length === 0) done();
      else this.#notes.save(NOTE, encodeBounds([]), done);
    });
  }

  #mark(cursor: Cursor, bounds: readonly number[], done: () => void): void {
    if (bounds.length > 0) this.#store.bulk.markChosen(cursor, KEYS_PER_START_STEP, bounds);
    if (bounds.length > 0 && !cursor.done) this.#clock.defer(() => this.#mark(cursor, bounds, done));
    else {
      this.#pause();
      done();
    }
  }

  /** Writes a last note. All replicas are closed. */
  stop(done: () => void): void {
    const survey = this.#isOn && this.#store.stats().keys <= MOST_KEYS_AT_STOP ? this.#begin() : null;
    this.#isOn = false;
    this.#timer?.cancel();
    while (survey?.cursor.done === false) this.#step(survey);
    if (survey === null) done();
    else this.#save(survey, done);
  }

  #pause(): void {
    if (this.#isOn) this.#timer = this.#clock.after(PAUSE_TICKS, () => this.#continue(this.#begin()));
  }

  /** Null: nothing can have changed. All records up to the watermark are in the index, so the walk sees them. */
  #begin(): Survey | null {
    const watermark = this.#store.watermark();
    if (watermark <= this.#noted.watermark && this.#noted.undecided === 0) return null;
    return { cursor: this.#store.beginIteration(), ranges: new ChosenRanges(watermark), watermark, undecided: 0 };
  }

  #step(survey: Survey): void {
    const lsns = [...this.#store.bulk.listUndecided(survey.cursor, KEYS_PER_STEP)];
    survey.undecided += lsns.length;
    survey.ranges.exclude(lsns);
  }

  #continue(survey: Survey | null): void {
    if (survey === null) {
      this.#pause();
      return;
    }
    this.#step(survey);
    if (survey.cursor.done) this.#save(survey, () => this.#pause());
    else this.#timer = this.#clock.after(STEP_TICKS, () => this.#continue(survey));
  }

  #save({ ranges, watermark, undecided }: Survey, done: () => void): void {
    const store = this.#store;
    const isNews = watermark > this.#noted.watermark || undecided < this.#noted.undecided;
    if (!isNews || store.isLowOnSpace() || store.isOutOfSpace()) done();
    else {
      this.#noted = { watermark: watermark + 2, undecided };
      this.#notes.save(NOTE, encodeBounds(ranges.bounds), () => done());
    }
  }
}
