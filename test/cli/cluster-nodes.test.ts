// Goal: commands never take the node that a file with `join` names for the whole cluster. Method: the function, with a file
// whose node does not run.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { runningCluster } from "../../src/tools/common/cluster-nodes.ts";
import { freePorts } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

it("needs a running node if the file does not name the members", async () => {
  const [peer, client] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const config = join(temporaryDirectory(), "n4.yaml");
  writeFileSync(
    config,
    `cluster: demo
node: n4
data: [./data]
listen: ${client}
peer: ${peer}
join: [127.0.0.1:7101]
nodes: { n4: { peer: "${peer}", client: "${client}" } }
`,
  );
  await expect(runningCluster({ config })).rejects.toThrow("use the file of another node");
});
