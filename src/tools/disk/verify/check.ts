/** Judges the blocks that one stream of a verifying job reads, with the faults and verdicts of the crash test. */
import { counted } from "../../common/output.ts";
import { BadBlocks, describeBad } from "../bad-blocks.ts";
import { SECTOR_BYTES } from "../crash/blocks.ts";
import { differenceOf, hasRestarted, otherPlace, placeOf, scopeOf } from "../crash/circumstances.ts";
import type { FaultKind } from "../crash/rounds.ts";
import { FaultTally } from "../crash/fault-tally.ts";
import type { Stream, Verifying } from "../measure/jobs.ts";
import type { Verification } from "../measure/results.ts";
import { type Content, examine, type Found, type Reading, TORN, type Version } from "./sectors.ts";
import { type Block, Sequence } from "./sequence.ts";
import type { State } from "./state.ts";

/** What is known of the writes. */
export type Knowledge =
  | { readonly of: "own writes" | "saved state"; readonly state: State }
  /**
   * "whole job": this job has written each block last. "timed job": it may have ended before. "some timed job": the
   * order of the writes is not known either.
   */
  | { readonly of: "whole job" | "timed job" | "some timed job" | "nothing"; readonly state?: undefined };

/** With `verify_fatal`, so many foreign blocks show that the job never wrote here. */
const MOST_FOREIGN_BLOCKS = 4096;
const MOST_VERSIONS = 1024;
const FIO_MAGIC = 0xacca;
const STALE = { kind: "stale", found: "an older write is there" } as const;

const byAge = (a: Version, b: Version): number => a.run - b.run || a.pass - b.pass;

/** The verdict on a stream that has checked nothing. */
export function unchecked(job: string, file: string, why: string): Verification {
  const lines = [`NO VERDICT on ${file}: ${why}`];
  return { job, file, blocks: 0, faults: new FaultTally().counts, result: "no verdict", lines };
}

/** Such a bare pattern can only be recognized in the blocks of its own job. */
function dependsOnBlock({ pattern, hasHeaders }: Content): boolean {
  return !hasHeaders && pattern !== null && (pattern.offsets.length > 0 || SECTOR_BYTES % pattern.bytes.length !== 0);
}

/** The intact blocks of one version, with their lowest and highest serial. */
interface Seen extends Version {
  readonly blocks: BadBlocks;
  first: number;
  last: number;
}

export class Check {
  blocks = 0;
  readonly faults = new FaultTally();
  readonly notes = new Set<string>();
  /** A scan whose time was over has not read so many blocks. */
  unreadBlocks = 0;
  readonly #badBlocks = new Map<FaultKind, BadBlocks>();
  readonly #stream: Stream;
  readonly #content: Content;
  readonly #knowledge: Knowledge;
  /** Without a state: the intact blocks by version, each noted as stale in case that a newer version appears. */
  readonly #versions = new Map<string, Seen>();
  /** The disk owes the writes below this serial. */
  readonly #owed: number;
  readonly #passBlocks: number;
  readonly #unflushed = { blocks: 0, missing: 0 };
  #firstFault = { serial: Infinity, offset: 0 };
  #lastOwn = -1;
  #hasOwnRun = false;
  #hasLaterRun = false;
  #hasFioBlock = false;

  constructor(stream: Stream, content: Verifying, knowledge: Knowledge) {
    const { of, state } = knowledge;
    const mayBeCut =
      of === "saved state" &&
      (content.owed === "by restart" ? state.flushed > 0 || hasRestarted(state.place) : content.owed === "flushed");
    this.#owed = mayBeCut ? state.flushed : Infinity;
    this.#passBlocks = state === undefined ? Infinity : new Sequence(state.geometry).blocks;
    this.#stream = stream;
    this.#content = content;
    this.#knowledge = knowledge;
  }

  /** A fault was found, and further blocks would not explain it away. */
  get hasFailed(): boolean {
    const isRightPlace = this.#lastOwn >= 0 || this.#knowledge.of === "own writes";
    return this.faults.total > (isRightPlace && !this.#mayEndEarly() ? 0 : MOST_FOREIGN_BLOCKS);
  }

  /** No block of the job follows the first fault, and its time can have been over there. */
  #mayEndEarly(): boolean {
    const { of } = this.#knowledge;
    return (of === "timed job" || of === "some timed job") && this.#firstFault.serial > this.#lastOwn;
  }

  add(block: Block, data: Reading): void {
    this.blocks++;
    const found = this.#identify(block, data);
    let damage = found.damage ?? this.#judgeVersions(block, found);
    // A cache that is lost moves no write to another place.
    if (block.serial >= this.#owed && damage?.kind !== "misplaced") {
      this.#unflushed.blocks++;
      if (damage === null) return;
      // The disk still owes the last write to this block that was flushed, if there is one.
      const pass = block.pass - 1 - Math.floor((block.serial - this.#owed) / this.#passBlocks);
      damage = pass < 0 ? null : (found.damage ?? this.#judgeVersions({ ...block, pass }, found));
      if (damage === null) this.#unflushed.missing++;
    }
    if (damage !== null) this.#addFault(block, damage.kind, damage.found);
  }

  #identify(block: Block, data: Reading): Found {
    if (typeof data === "string") {
      const damage = { kind: data === "unreadable" ? "corrupt" : "lost", found: `it is ${data}` } as const;
      return { isOurs: false, damage, versions: [], isMixed: false };
    }
    const found = Buffer.isBuffer(data)
      ? this.#examine(block, data)
      : { isOurs: true, damage: null, versions: this.#content.hasHeaders ? [data] : [], isMixed: false };
    this.#hasOwnRun ||= found.versions.some(({ run }) => run === this.#knowledge.state?.run);
    if (found.isOurs) this.#lastOwn = Math.max(this.#lastOwn, block.serial);
    else this.#hasFioBlock ||= Buffer.isBuffer(data) && data.length > 1 && data.readUInt16LE() === FIO_MAGIC;
    return found;
  }

  /** Accepts what a later job has written over the block. */
  #examine(block: Block, data: Buffer): Found {
    const found = examine(data, block, this.#content);
    if (found.damage === null) return found;
    const later = this.#stream.later.filter(
      ({ offset, end }) => offset < block.offset + block.bytes && block.offset < end,
    );
    if (later.length === 0) return found;
    const { hasHeaders } = this.#content;
    const isReplacedBy = (content: Content): boolean =>
      !(hasHeaders && content.hasHeaders) && (dependsOnBlock(content) || examine(data, block, content).isOurs);
    if (!later.some(({ content }) => isReplacedBy(content)))
      return hasHeaders ? examine(data, block, { pattern: null, hasHeaders }) : found;
    this.notes.add("Blocks with other content in the region of a later job were NOT checked here: see its verdict.");
    return { isOurs: true, damage: null, versions: [], isMixed: false };
  }

  #addFault({ serial, offset, bytes }: Block, kind: FaultKind, found: string): void {
    if (serial < this.#firstFault.serial) this.#firstFault = { serial, offset };
    this.faults.add({ kind, what: found });
    this.#badBlocksOf(kind).add(offset, bytes, found);
  }

  #badBlocksOf(kind: FaultKind): BadBlocks {
    return this.#badBlocks.getOrInsertComputed(kind, () => new BadBlocks());
  }

  #judgeVersions(block: Block, { versions, isMixed }: Found): Found["damage"] {
    const { of, state } = this.#knowledge;
    const pass = (state ?? this.#stream).isShared ? 0 : block.pass;
    if (state === undefined) {
      if (isMixed) return TORN;
      for (const one of versions)
        this.#noteVersion(block, {
          run: one.run,
          pass: of === "whole job" || of === "timed job" ? one.pass - pass : 0,
        });
      return null;
    }
    // A newer write may be there in part: nobody promises that an interrupted one is atomic.
    const old = versions.filter(
      (one) => byAge(one, { run: state.run, pass }) < 0 || (of === "own writes" && one.run !== state.run),
    );
    this.#hasLaterRun ||= versions.some(({ run }) => run > state.run);
    return old.length === 0 ? null : old.length < versions.length ? TORN : STALE;
  }

  #noteVersion({ offset, bytes, serial }: Block, version: Version): void {
    const name = `${version.run} ${version.pass}`;
    if (!this.#versions.has(name) && this.#versions.size < MOST_VERSIONS)
      this.#versions.set(name, { ...version, blocks: new BadBlocks(), first: serial, last: serial });
    const seen = this.#versions.get(name);
    if (seen === undefined) return;
    seen.first = Math.min(seen.first, serial);
    seen.last = Math.max(seen.last, serial);
    seen.blocks.add(offset, bytes, STALE.found);
  }

  /** A timed job leaves the beginning of its last pass, and behind that the pass before. */
  #fitsTimedJob(): boolean {
    const [older, newer, third] = [...this.#versions.values()].sort(byAge);
    if (older === undefined || newer === undefined) return true;
    return third === undefined && older.run === newer.run && older.pass + 1 === newer.pass && newer.last < older.first;
  }

  /** Why the blocks prove nothing, or null. */
  #doubt(isComplete: boolean): string | null {
    const [{ of, state }, { path, isOverwritten }] = [this.#knowledge, this.#stream];
    const hasFaults = this.faults.total > 0;
    if (!hasFaults && !isComplete) return "the check was stopped before its end";
    if (this.blocks === 0) return "no write is known to have ended";
    if (of === "own writes") return null;
    if (this.#lastOwn < 0) {
      if (this.#hasFioBlock) return "fio has written these blocks, and only fio can check them";
      const why =
        state === undefined
          ? "no block of this job is there: it has not written here, or all is lost"
          : otherPlace(state.place, path);
      if (why !== null) return why;
    } else if (state !== undefined && !this.#hasOwnRun) {
      // Another disk can hold the data of another test.
      const isUnknownDevice = hasFaults && this.#content.hasHeaders && state.place.identity === "";
      const why = isUnknownDevice ? otherPlace(state.place, path) : differenceOf(state.place, placeOf(path));
      if (why !== null) return why;
    }
    if (state === undefined) {
      if (of === "timed job" && !hasFaults && !this.#fitsTimedJob())
        return "some blocks hold older writes: they are stale, or the job was cut short; use verify_state_load";
      const { serial, offset } = this.#firstFault;
      return hasFaults && this.#mayEndEarly()
        ? `the data end after ${counted(serial, "write")}, at byte ${offset}, and so may the job have; use verify_state_load`
        : null;
    }
    if (this.#hasLaterRun && !isOverwritten) return "the file has writes of a later run than the state";
    if (!hasFaults && this.#owed === 0 && this.#unflushed.missing > 0)
      return `the job had not flushed any write, so a power cut was free to take ${this.#unflushed.missing} of them; add fsync=1, sync=1 or end_fsync=1`;
    if (!hasRestarted(state.place)) return null;
    return !hasFaults && state.isBeside && !state.isFinal
      ? "the state was on the tested disk, so both can have lost the same writes; keep it elsewhere with --aux-path"
      : null;
  }

  #limitsOfSuccess(): string[] {
    const { of, state } = this.#knowledge;
    if (state === undefined) return ["Without verify_state_load, the complete data of an earlier run would pass too."];
    return [
      ...(this.#content.hasHeaders ? [] : ["With verify=pattern, the data of an earlier run would pass too."]),
      ...(of === "saved state" && !state.isFinal
        ? ["The writer did not stop in order. Its writes after the last saved state were NOT checked."]
        : []),
      ...(state.isBeside && hasRestarted(state.place)
        ? ["Saving the state has flushed the tested disk; keep it elsewhere with --aux-path."]
        : []),
    ];
  }

  /** Call it once. */
  finish(job: string, isComplete: boolean): Verification {
    const { of, state } = this.#knowledge;
    const older = [...this.#versions.values()].sort(byAge).slice(0, -1);
    if (of === "whole job") {
      for (const { blocks } of older) {
        this.faults.add({ kind: STALE.kind, what: STALE.found }, blocks.total);
        this.#badBlocksOf(STALE.kind).addAll(blocks);
      }
    } else if (of !== "timed job" && older.length > 0)
      this.notes.add(
        `The blocks are from ${older.length + 1} runs. If the last one wrote them all, the others are stale: verify_state_load decides that.`,
      );
    const [doubt, file] = [this.#doubt(isComplete), this.#stream.path];
    const unflushed = this.#unflushed;
    const facts = {
      job,
      file,
      blocks: this.blocks,
      faults: this.faults.counts,
      ...(unflushed.blocks > 0 ? { unflushed } : {}),
    };
    const apart =
      unflushed.blocks === 0
        ? ""
        : `; apart from that, ${unflushed.missing} missing among ${counted(unflushed.blocks, "unflushed write")}`;
    if (unflushed.missing > 0)
      this.notes.add(
        "A disk owes only flushed writes. If it has not lost power, judge all with verify_policy=completed, as fio does.",
      );
    if (doubt !== null) return { ...facts, result: "no verdict", lines: [`NO VERDICT on ${file}: ${doubt}`] };
    const amount = `${counted(this.blocks, "block")} read from ${file}`;
    if (this.faults.total === 0) {
      const unread =
        this.unreadBlocks === 0 ? "" : `; the time was over, so ${this.unreadBlocks} more were NOT checked`;
      const last = `PASSED: ${amount}, 0 wrong${apart}${unread}; ${scopeOf([state?.place])}`;
      return { ...facts, result: "passed", lines: [...this.notes, ...this.#limitsOfSuccess(), last] };
    }
    if (state === undefined)
      this.notes.add("This assumes that the writing job came to its end. If it did not, use verify_state_load.");
    else if (of === "saved state" && this.#owed === Infinity && this.#firstFault.serial >= state.flushed)
      this.notes.add(
        "The job had not flushed these writes. If the disk has lost power since, it was free to drop them: use verify_policy=fsynced.",
      );
    return {
      ...facts,
      badBlocks: [...this.#badBlocks.values()].flatMap((blocks) => blocks.ranges()),
      result: "failed",
      lines: [
        ...this.faults.lines((kind) => this.#badBlocksOf(kind).ranges().map(describeBad)),
        ...this.notes,
        `FAILED: ${this.faults.summary()} among ${amount}${apart}`,
      ],
    };
  }
}
