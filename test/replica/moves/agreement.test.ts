// Goal: the steps of a move come in their order, and a range is taken over only when a majority of the old group was frozen at
// the same time, with the same keys, which a majority of the new group has copied.
import { describe, expect, it } from "vitest";
import { type MemberProgress, MoveAgreement } from "../../../src/replica/moves/agreement.ts";

const member: MemberProgress = {
  isWhole: true,
  isIndexed: true,
  isQuiet: true,
  frozen: null,
  missingKeys: 5,
  copy: "",
  hasImported: false,
  keys: 10,
  freeBytes: 2 ** 30,
  mapVersion: 7,
};
const frozen = (id: number, digest = "a", horizon = 3): MemberProgress => ({
  ...member,
  isQuiet: false,
  frozen: { id, digest, horizon },
});
const copied: MemberProgress = { ...member, copy: "a" };
const WAIT = { kind: "wait", mayFreeze: false };
const FREEZE = { kind: "wait", mayFreeze: true };

describe("copy", () => {
  it("ends when all members that answer are ready, and a majority of both groups answers", () => {
    const next = (old: MemberProgress | null, fresh: MemberProgress | null): string =>
      new MoveAgreement().next("copy", [member, member, old], [member, member, fresh], true).kind;
    expect(next(member, member)).toBe("close");
    expect(next(null, null)).toBe("close");
    expect(next({ ...member, isIndexed: false }, member)).toBe("wait");
    expect(next({ ...member, isWhole: false }, member)).toBe("wait");
    expect(next(member, { ...member, isWhole: false })).toBe("wait");
    expect(next(member, { ...member, missingKeys: -1 })).toBe("wait");
    expect(next(member, { ...member, missingKeys: 100 })).toBe("wait");
    expect(new MoveAgreement().next("copy", [member, null, null], [member, member, member], true).kind).toBe("wait");
  });
});

describe("close", () => {
  it("orders to freeze only when nothing is in flight anywhere, and then stays with that order", () => {
    const agreement = new MoveAgreement();
    const fresh = [member, member, member];
    expect(agreement.next("close", [member, member, { ...member, isQuiet: false }], fresh, true)).toEqual(WAIT);
    expect(agreement.next("close", [member, null, null], fresh, true)).toEqual(WAIT);
    expect(agreement.next("close", [member, member, null], fresh, true)).toEqual(FREEZE);
    expect(agreement.next("close", [frozen(1), member, { ...member, isQuiet: false }], fresh, true)).toEqual(FREEZE);
  });

  it("needs the same frozen replicas in two rounds", () => {
    const agreement = new MoveAgreement();
    const fresh = [copied, copied, copied];
    const next = (...old: MemberProgress[]): string => agreement.next("close", old, fresh, true).kind;
    expect(next(frozen(1), frozen(1), member)).toBe("wait");
    expect(next(frozen(1), frozen(2), member)).toBe("wait"); // the second one was away in between
    expect(next(frozen(1), frozen(2), member)).toBe("take");
  });

  it("needs a majority with the same state, and takes its highest horizon", () => {
    const agreement = new MoveAgreement();
    const fresh = [copied, copied, copied];
    const differ = [frozen(1), frozen(1, "b"), frozen(1, "c")];
    for (let round = 0; round < 3; round++) expect(agreement.next("close", differ, fresh, true)).toEqual(FREEZE);
    const agree = [frozen(1, "b"), frozen(1, "a", 3), frozen(1, "a", 4)];
    expect(agreement.next("close", agree, fresh, true)).toEqual({ kind: "take", digest: "a", horizon: 4 });
  });

  it("waits for the copies: of all members that answer, later of a majority", () => {
    const agreement = new MoveAgreement();
    const old = [frozen(1), frozen(1), frozen(1)];
    agreement.next("close", old, [copied, copied, copied], true);
    const next = (fresh: (MemberProgress | null)[], isPatient: boolean): string =>
      agreement.next("close", old, fresh, isPatient).kind;
    expect(next([copied, copied, member], true)).toBe("wait");
    expect(next([copied, null, null], false)).toBe("wait");
    expect(next([copied, copied, null], true)).toBe("take");
    expect(next([copied, copied, member], false)).toBe("take");
  });
});

describe("take", () => {
  it("ends when all have imported the range, later when a majority has", () => {
    const imported = { ...member, hasImported: true };
    const next = (fresh: (MemberProgress | null)[], isPatient: boolean): string =>
      new MoveAgreement().next("take", [null, null, null], fresh, isPatient).kind;
    expect(next([imported, imported, imported], true)).toBe("complete");
    expect(next([imported, imported, null], true)).toBe("wait");
    expect(next([imported, imported, null], false)).toBe("complete");
    expect(next([imported, member, null], false)).toBe("wait");
  });
});
