/** The value of a register of verdicts as bytes (J3). Earlier releases have stored the listed form, so it is read permanently. */
import { assert } from "../base/assert.ts";
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import { choice, list, readMessage, record, varint } from "./format.ts";
import { RULINGS, type Ruling } from "./joint.ts";

/** The same ruling on successive commits of one coordinator. */
export interface VerdictRun {
  readonly incarnation: number;
  readonly first: number;
  readonly last: number;
  readonly verdict: Ruling;
}

/** The rulings of one incarnation from its commit 1 on. A step is a length times STEP_KINDS, plus the index of a ruling or GAP. */
interface Series {
  readonly incarnation: number;
  readonly steps: readonly number[];
}

const [LISTED, PACKED] = [1, 2];
const GAP = RULINGS.length;
const STEP_KINDS = GAP + 1;
const RUNS = list(record<VerdictRun>({ incarnation: varint, first: varint, last: varint, verdict: choice(RULINGS) }));
const SERIES = list(record<Series>({ incarnation: varint, steps: list(varint) }));

/** The runs must be in rising order, and without overlaps. A run or a gap takes about one byte. */
export function encodeVerdicts(runs: readonly VerdictRun[]): Uint8Array {
  const out = new ByteWriter();
  out.u8(PACKED);
  SERIES.write(out, seriesOf(runs));
  return out.copy();
}

export function decodeVerdicts(bytes: Uint8Array): readonly VerdictRun[] | null {
  const reader = new ByteReader(bytes);
  const form = reader.u8();
  const runs =
    form === LISTED ? readMessage(RUNS, reader) : form === PACKED ? readMessage(SERIES, reader)?.flatMap(runsOf) : null;
  const isValid = ({ first, last }: VerdictRun): boolean =>
    first > 0 && first <= last && Number.isSafeInteger(STEP_KINDS * (last + 1));
  return reader.remaining === 0 && runs?.every(isValid) === true ? runs : null;
}

function seriesOf(runs: readonly VerdictRun[]): Series[] {
  return [...Map.groupBy(runs, ({ incarnation }) => incarnation)].map(([incarnation, own]) => {
    const steps: number[] = [];
    let next = 1;
    for (const { first, last, verdict } of own) {
      assert(first >= next, "packed runs are in rising order, and do not overlap");
      if (first > next) steps.push((first - next) * STEP_KINDS + GAP);
      steps.push((last - first + 1) * STEP_KINDS + RULINGS.indexOf(verdict));
      next = last + 1;
    }
    return { incarnation, steps };
  });
}

function runsOf({ incarnation, steps }: Series): VerdictRun[] {
  let next = 1;
  return steps.flatMap((step) => {
    const [first, verdict] = [next, RULINGS[step % STEP_KINDS]];
    next += Math.floor(step / STEP_KINDS);
    return verdict === undefined ? [] : { incarnation, first, last: next - 1, verdict };
  });
}
