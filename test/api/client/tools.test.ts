// The commands of operators reach nodes inside programs through the ports of their peers.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import "../../support/built.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { fill, openCluster, sorted } from "../real-nodes.ts";

const MAIN = fileURLToPath(new URL("../../../dist/cli/main.js", import.meta.url));
const secret = "a secret of this test only";

function plogdb(
  peers: readonly string[],
  words: readonly string[],
  given = secret,
): Promise<{ code: unknown; text: string }> {
  const [all, env] = [
    [MAIN, ...words, "--cluster", "test", "--peers", peers.join()],
    { ...process.env, PLOGDB_SECRET: given },
  ];
  return new Promise((resolve) =>
    execFile(process.execPath, all, { env }, (error, out, err) => resolve({ code: error?.code ?? 0, text: out + err })),
  );
}

it("shows, awaits, verifies, saves and restores a cluster without Redis ports", { tags: "slow" }, async () => {
  const [saved, empty] = [await openCluster(3, { secret }), await openCluster(1, { secret })];
  const [keys, backup] = [await fill(saved.first, "key", 50), join(temporaryDirectory(), "backup")];
  for (const words of [
    ["cluster", "wait"],
    ["cluster", "status"],
    ["verify", "--now"],
    ["backup", "--to", backup],
  ])
    expect(await plogdb(saved.peers.slice(1), words)).toEqual({ code: 0, text: expect.any(String) as unknown });
  expect(await plogdb(empty.peers, ["restore", "--from", backup])).toEqual({
    code: 0,
    text: expect.any(String) as unknown,
  });
  expect(await sorted(empty.first.keys())).toEqual(keys);
  const refused = await plogdb(saved.peers, ["cluster", "status"], "another secret of this test");
  expect([refused.code, refused.text]).toEqual([1, expect.stringContaining("the secret")]);
});
