// A batch with too many operations is refused before anything is sent or changed.
import { expect, it, onTestFinished, vi } from "vitest";
import { MOST_OPERATIONS, MOST_PART_OPERATIONS } from "../../../src/api/calls/batch-size.ts";
import { Connection } from "../../../src/api/client/connection.ts";
import { type NodeBatchOperation, simulate } from "../../../src/api/simulation.ts";

const REFUSED = { code: "TOO_LARGE", outcome: "not-applied", message: expect.stringContaining("at most") as string };

function times(count: number, operation: NodeBatchOperation): NodeBatchOperation[] {
  return Array.from({ length: count }, () => operation);
}

it("refuses a batch past its limits at once, at a node and at a client", () =>
  simulate({ faults: [] }, async (sim) => {
    const client = await sim.connect();
    const sent = vi.spyOn(Connection.prototype, "send");
    onTestFinished(() => sent.mockRestore());
    const appends = times(MOST_PART_OPERATIONS + 1, { type: "logs.append", key: "k", value: "v" });
    const puts = times(MOST_OPERATIONS + 1, { type: "put", key: "k", value: "v" });
    for (const db of [client, ...sim.nodes.slice(0, 1)]) {
      await expect(db.batch(appends)).rejects.toMatchObject(REFUSED);
      await expect(db.batch(puts)).rejects.toMatchObject(REFUSED);
    }
    expect(sent).not.toHaveBeenCalled();
    expect(await client.has("k")).toBe(false);
  }));

it("applies a batch with the most increments, and puts beside them", () =>
  simulate({ faults: [] }, async (sim) => {
    const client = await sim.connect();
    const increments = times(MOST_PART_OPERATIONS, { type: "increment", key: "k" });
    expect(await client.batch([{ type: "put", key: "k", value: "0" }, ...increments])).toBe(true);
    expect(String(await client.get("k"))).toBe(String(MOST_PART_OPERATIONS));
  }));
