// Goal: a machine is replaced only when its data are safe at all other members, and each refusal says what to do. Method: the
// function, with reports of nodes that do not exist.
import { describe, expect, it } from "vitest";
import type { CopyReport } from "../../src/services/monitoring/copies.ts";
import { BEHIND, COMPLETE, LACKING } from "../support/complete-copy.ts";
import { replaceMachine, whyNeeded } from "../../src/services/orders/replace-machine.ts";
import type { NodeReport } from "../../src/services/monitoring/cluster-report.ts";
import { type ClusterMap, firstMap, type MapNode, withReplacement } from "../../src/map/index.ts";

const address = { host: "h", port: 1 };
const nodeOf = (id: string): MapNode => ({ id, peer: address, client: address, zone: id });
const MEMBERS = ["n1", "n2", "n3"];
const MAP = firstMap({ groups: [{ number: 0, space: 0, members: MEMBERS, first: 0, last: 16_383 }], digest: 0 });

const REPORTS: Readonly<Record<string, CopyReport>> = {
  learner: { ...COMPLETE, mode: "learner" },
  behind: BEHIND,
  full: LACKING,
};

type Parts = Parameters<typeof replaceMachine>[0];

/** `modes`: of the nodes that answer. */
function parts(modes: Readonly<Record<string, string>>, map: ClusterMap = MAP): { parts: Parts; orders: string[] } {
  const orders: string[] = [];
  const reports = new Map(
    Object.entries(modes).map(([node, mode]) => [
      node,
      {
        ...(REPORTS[mode] ?? COMPLETE),
        node,
        space: { liveBytes: 60 << 20, limitBytes: 200 << 20 },
      } as NodeReport,
    ]),
  );
  const service = {
    map,
    replace: (node: string, by: MapNode, done: (map: unknown) => void) => {
      orders.push(`${node} by ${by.id}`);
      done(map);
    },
  };
  const fakes = {
    map: service,
    queries: { reports: () => Promise.resolve(reports) },
    slotSizes: {
      whyTooSmall: () => Promise.resolve(null),
      limitBytesOf: (id: string) => (id === "small" ? 64 << 20 : 200 << 20),
    },
    spares: () => [nodeOf("n4"), nodeOf("small")],
  };
  return { parts: fakes as unknown as Parameters<typeof replaceMachine>[0], orders };
}

describe("the order to replace a machine", () => {
  it("is given when all others vote, whatever the old machine does", async () => {
    const { parts: all, orders } = parts({ n1: "voter", n2: "voter" });
    expect(await replaceMachine(all, "n3", "n2")).toMatch(/^n2 is a member already/);
    expect(await replaceMachine(all, "n3", "n4")).toBe(null);
    expect(orders).toEqual(["n3 by n4"]);
  });

  it("is refused when another member is away or restores data", async () => {
    const away = parts({ n1: "voter", n3: "voter" });
    expect(await replaceMachine(away.parts, "n3", "n4")).toContain("n2 is not reached");
    const restoring = parts({ n1: "learner", n2: "voter" });
    expect(await replaceMachine(restoring.parts, "n3", "n4")).toContain("n1 does not vote for all keys");
    expect([...away.orders, ...restoring.orders]).toEqual([]);
  });

  it("is taken while another member catches up, and is completed only afterwards", async () => {
    const { parts: all } = parts({ n1: "voter", n2: "behind" });
    expect(await replaceMachine(all, "n3", "n4")).toBe(null);
    expect(await whyNeeded(all, "n3")).toContain("n2 catches up");
  });

  it("is refused while another member lacks keys, unless the old machine is dead", async () => {
    expect(await replaceMachine(parts({ n1: "voter", n2: "full", n3: "voter" }).parts, "n3", "n4")).toContain(
      "n2 lacks keys",
    );
    expect(await replaceMachine(parts({ n1: "voter", n2: "full" }).parts, "n3", "n4")).toBe(null);
  });

  it("is refused for a new machine that the keys would fill", async () => {
    expect(await replaceMachine(parts({ n1: "voter", n2: "voter" }).parts, "n3", "small")).toContain("at least 81MiB");
  });

  it("is refused for a new machine that does not run", async () => {
    const { parts: all } = parts({ n1: "voter", n2: "voter" });
    expect(await replaceMachine(all, "n3", "n5")).toContain('start it with "join"');
  });

  it("may be repeated while it is carried out", async () => {
    const ordered = withReplacement(MAP, { nodes: MEMBERS.map(nodeOf), placement: { digest: 0 } }, "n3", nodeOf("n4"));
    if (typeof ordered === "string") throw new Error(ordered);
    expect(await replaceMachine(parts({}, ordered).parts, "n3", "n4")).toBe(null);
    const away = parts({ n1: "voter" }, ordered);
    expect(await replaceMachine(away.parts, "n3", "n3"), "an order can be withdrawn at any time").toBe(null);
    expect(away.orders).toEqual(["n3 by n3"]);
  });
});
