// Goal: when a node counts as sick, steps aside, and sends its clients away (S2 to S4). Method: three tables of health that
// tell each other their reports, with symptoms as input.
import { describe, expect, it } from "vitest";
import { Health, MemberHealth, type Sickness } from "../../src/base/health.ts";
import { SickLeave } from "../../src/server/state/sentinel/sick-leave.ts";

const IDS = ["a", "b", "c"];

function group() {
  let tick = 1;
  const nodes = IDS.map((id) => {
    const members = IDS.map((one) => Object.assign(new MemberHealth(one), { canStandIn: true }));
    const node = { id, members, lateTicks: 0, share: 0.1 };
    return Object.assign(node, { health: new Health(id, { tick: () => tick }, () => node.share * tick) });
  });
  for (const node of nodes) {
    node.health.add(node);
    node.health.tell = (report) => {
      for (const other of nodes) if (other !== node) other.health.onReport(node.id, report);
    };
  }
  const change = (at: string, about: string, to: Partial<MemberHealth>): void => {
    for (const { id, members } of nodes) if (at.includes(id)) Object.assign(members[IDS.indexOf(about)] ?? {}, to);
  };
  return {
    nodes,
    change,
    complain: (at: string, about: string, complaint: Sickness | null) => change(at, about, { complaint }),
    /** Returns the nodes that have stepped aside, as each node sees it. */
    run(ticks: number): string[] {
      for (const until = tick + ticks; tick < until;) {
        tick += 10;
        for (const { health, lateTicks } of nodes) health.advance(tick, lateTicks);
      }
      return nodes.map(({ health }) => IDS.filter((id) => health.isAside(id)).join(""));
    },
  };
}

const [NOBODY, ONLY_C] = [
  ["", "", ""],
  ["c", "c", "c"],
];

describe("a node", () => {
  it("steps aside when two others find it late, and returns a second after their last complaint", () => {
    const { complain, run } = group();
    complain("a", "c", "late");
    expect(run(3000)).toEqual(NOBODY);
    complain("b", "c", "late");
    expect([run(10), run(3000)]).toEqual([ONLY_C, ONLY_C]);
    complain("ab", "c", null);
    expect([run(900), run(200)]).toEqual([ONLY_C, NOBODY]);
  });

  it("stays if it is late only because it fills its processor", () => {
    const { nodes, complain, run } = group();
    Object.assign(nodes[2] ?? {}, { lateTicks: 80, share: 0.9 });
    complain("ab", "c", "late");
    expect(run(300)).toEqual(NOBODY);
    Object.assign(nodes[2] ?? {}, { share: 0.1 });
    expect(run(300)).toEqual(ONLY_C);
  });

  it("is needed at once when another one dies or falls sick", () => {
    const { complain, change, run } = group();
    complain("c", "c", "stalled-disk");
    expect(run(10)).toEqual(ONLY_C);
    change("abc", "b", { canStandIn: false });
    expect(run(10)).toEqual(NOBODY);
    change("abc", "b", { canStandIn: true });
    complain("b", "b", "stalled-disk");
    expect(run(10)).toEqual(NOBODY);
  });

  it.each([
    [200, 1000, false],
    [4000, 6000, true],
  ])("whose disk stalls for %i ms in each %i is lastingly sick: %s", (ms, periodMs, isLasting) => {
    const { nodes, complain, run } = group();
    for (let period = 0; period < 40; period++) {
      complain("c", "c", null);
      run(periodMs - ms);
      complain("c", "c", "stalled-disk");
      run(ms);
    }
    expect(nodes[2]?.health.of("c")).toMatchObject({ isLasting });
  });
});

describe("a sick leave", () => {
  const SICK = { sickness: "late", isAside: true, isLasting: true } as const;

  it("grows with each relapse, so a node that is healthy only without clients rarely takes them back", () => {
    const leave = new SickLeave();
    let [leaves, backSecond] = [0, 0];
    for (let second = 0; second < 3600; second++) {
      const isSick = second >= backSecond + 5;
      if (leave.update(1000 * second, isSick ? SICK : undefined, true)) backSecond = second;
      leaves += Number(isSick);
    }
    expect(leaves).toBeGreaterThan(5);
    expect(leaves).toBeLessThan(12);
  });

  it("needs a lasting sickness, and ends at once when clients have nowhere to go", () => {
    const leave = new SickLeave();
    expect(leave.update(1, { ...SICK, isLasting: false }, true)).toBe(false);
    expect([leave.update(2, SICK, true), leave.update(3, SICK, false)]).toEqual([true, false]);
    expect([leave.update(4, SICK, true), leave.update(3004, undefined, true)], "that is no relapse").toEqual([
      true,
      false,
    ]);
  });
});
