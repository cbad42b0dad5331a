// Goal: `verify --now` passes only if all keys were compared. Method: real servers, one of which gives comparisons up.
import { expect, it, vi } from "vitest";
import { verifyNow } from "../../src/cli/admin/cluster-admin.ts";
import { noFindings } from "../../src/replica/repair/findings.ts";
import { Printed, TestCluster } from "../backup/nodes.ts";

const givesUp = (done: (found: ReturnType<typeof noFindings>, isWhole: boolean) => void): void =>
  done(noFindings(), false);

it("`verify --now` repeats a comparison that was given up, and fails if none is whole", async () => {
  const cluster = await TestCluster.start(3);
  const pass = vi.spyOn(cluster.node(1).service, "verifyNow").mockImplementationOnce(givesUp);
  expect(await verifyNow({ config: cluster.config }, new Printed())).toBe(0);
  expect(pass.mock.calls.length).toBeGreaterThan(1);
  pass.mockImplementation(givesUp);
  const output = new Printed();
  expect(await verifyNow({ config: cluster.config }, output)).toBe(1);
  expect(output.lines.join()).toContain("n2 could not compare all keys");
});

it("`verify --now` neither repeats nor advises to wait after two lost disks", async () => {
  const cluster = await TestCluster.start(3);
  const pass = vi
    .spyOn(cluster.node(1).service, "verifyNow")
    .mockImplementation((done) => done({ ...noFindings(), lostDisks: 1 }, false));
  const output = new Printed();
  expect(await verifyNow({ config: cluster.config }, output)).toBe(1);
  expect(pass).toHaveBeenCalledOnce();
  expect(output.lines.join()).toContain("n2 could not compare all keys. Two nodes have lost the same data");
});

it("`verify --now` passes at a single node", async () => {
  const { config } = await TestCluster.start(1);
  expect(await verifyNow({ config }, new Printed())).toBe(0);
});
