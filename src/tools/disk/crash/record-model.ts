/** What a store must contain after each round of the crash test, and how a survey differs from that. */
import { addHash, type FullSurvey, hashOf, type HeldRecord, IN_FLIGHT, keyOf, valueOf } from "./records.ts";
import type { Fault, Plan, Round, Survey } from "./rounds.ts";

export class RecordModel {
  readonly #expected = new Map<string, HeldRecord & { readonly round: number }>();
  readonly #plans: Plan[] = [];

  get keys(): number {
    return this.#expected.size;
  }

  /** Takes the rounds in their order, each with the survey that followed it. */
  judge({ plan, through }: Round, survey: FullSurvey): Fault[] {
    this.#plans.push(plan);
    const faults: Fault[] = [];
    const { highest, damaged = 0, held } = survey;
    if (damaged > 0) faults.push({ kind: "corrupt", what: `damaged records or places in the store: ${damaged}` });
    if (highest < through) {
      const what = `puts up to ${through} were acknowledged, but the store ends with the older put ${highest}`;
      faults.push({ kind: "lost", what, serial: highest + 1, count: through - highest });
    }
    // The log can lack the last acknowledgements, but the newest put on the disk proves them.
    const isOwn = survey.round === (plan.round ?? 0);
    this.#expectThrough(plan, isOwn ? Math.max(through, highest - IN_FLIGHT) : through);
    for (const serial of survey.recent ?? []) if (isOwn && serial >= plan.first) this.#expect(plan, serial);
    if (held !== undefined) {
      for (const [key, expected] of this.#expected) {
        const fault = this.#faultOf(key, expected, held.get(key), survey);
        if (fault !== null) faults.push(fault);
      }
    } else if (faults.length === 0 && isOwn && !this.#matches(survey)) {
      faults.push({ kind: "stale", what: "the next round found other records than the acknowledged ones" });
    }
    return faults;
  }

  /** Goes backwards, because only the newest put of a key counts. */
  #expectThrough(plan: Plan, through: number): void {
    let keys = 0;
    for (let serial = through; serial >= plan.first && keys < Math.max(1, plan.keys); serial--) {
      if (this.#expect(plan, serial)) keys++;
    }
  }

  #expect(plan: Plan, serial: number): boolean {
    const key = keyOf(plan, serial);
    if ((this.#expected.get(key)?.serial ?? -1) >= serial) return false;
    this.#expected.set(key, { serial, round: plan.round ?? 0, hash: hashOf(key, serial, valueOf(plan, serial)) });
    return true;
  }

  /** A round without an id has no survey, so it is unknown which records of earlier rounds it has replaced. */
  #matches({ digests }: Survey): boolean {
    if (digests === undefined) return true;
    const wanted: Record<string, number> = {};
    for (const { round, hash } of this.#expected.values()) addHash(wanted, round, hash);
    const known = this.#plans.slice(this.#plans.findLastIndex((plan) => plan.round === undefined) + 1);
    return known.every(({ round = 0 }) => wanted[round] === digests[round]);
  }

  #faultOf(key: string, expected: HeldRecord, held: HeldRecord | "damaged" | undefined, survey: Survey): Fault | null {
    const { serial } = expected;
    const fault = (kind: Fault["kind"], found: string): Fault => ({
      kind,
      serial,
      what: `${key.slice(1)}: put ${serial} was acknowledged, ${found}`,
    });
    if (held === "damaged") return fault("corrupt", "the record is damaged");
    if (serial > survey.highest) return null; // counted with the lost end
    if (held === undefined) return fault("lost", "the key is absent");
    if (held.hash === expected.hash) return null;
    if (held.serial < serial) return fault("stale", `the older put ${held.serial} is there`);
    // A round that the log lacks has unknown data. The verdict reports that.
    if (!this.#plans.some(({ round = 0 }) => round === survey.round)) return null;
    const plan = this.#plans.findLast(({ first }) => first <= held.serial);
    if (plan === undefined || keyOf(plan, held.serial) !== key)
      return fault("misplaced", `put ${held.serial} is there, which is another key's`);
    return held.hash === hashOf(key, held.serial, valueOf(plan, held.serial))
      ? null
      : fault("corrupt", `the bytes of put ${held.serial} are wrong`);
  }
}
