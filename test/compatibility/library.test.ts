// The calls that version 0.8.0 has added to the library, beside nodes of 0.7.0: each works, or says what it needs.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { addresses, open, PATIENT, sorted, STORAGE } from "../api/real-nodes.js";
import { PATIENT_MS } from "../support/patience.mjs";
import { temporaryDirectory } from "../support/temporary-directory.js";
import { releases, unpackProgram } from "./programs.js";

const PROGRAM = "import(process.argv[1]).then(({ openNode }) => openNode(JSON.parse(process.argv[2])))";

it.skipIf(!releases.includes("0.7.0"))(
  "work during an upgrade, but ranges need a majority",
  { tags: "long" },
  async () => {
    const [n1 = "", n2 = "", n3 = ""] = await addresses(3);
    const [home, entry] = [temporaryDirectory(), join(unpackProgram("0.7.0"), "../../index.js")];
    const optionsOf = (node: string) => ({
      cluster: "test",
      node,
      nodes: { n1, n2, n3 },
      data: join(home, node),
      storage: STORAGE,
      requestMs: PATIENT_MS,
    });
    const [, stopSecond] = ["n1", "n2"].map((name) => {
      const child = spawn(process.execPath, ["-e", PROGRAM, entry, JSON.stringify(optionsOf(name))], {
        stdio: "inherit",
      });
      const ended = once(child, "exit");
      const stop = async (): Promise<void> => {
        child.kill("SIGKILL");
        await ended;
      };
      onTestFinished(stop);
      return stop;
    });
    const node = await open(optionsOf("n3"));
    await node.settled;
    await expect.poll(() => node.getMany(["a", "n"]), PATIENT).toEqual([null, null]);
    const watch = node.watch({ prefix: "a" });
    const operations = [
      { type: "put", key: "a", value: "1" },
      { type: "increment", key: "n" },
    ] as const;
    expect(await node.batch(operations)).toBe(true);
    expect((await watch.next()).value).toMatchObject({ key: Buffer.from("a") });
    expect(await sorted(node.keys())).toEqual(["a", "n"]);
    for (const call of [node.range(), node.watch({ initial: true })])
      await expect(call.next()).rejects.toThrow("need plogdb 0.8.0");

    await stopSecond?.();
    const second = await open(optionsOf("n2"));
    await Promise.all([second.ready, watch.ready]);
    expect(await node.range().toArray()).toHaveLength(2);
    // The oldest process is the first choice for a host.
    for (let round = 0; round < 20; round++) await Promise.all([node, second].map((one) => one.batch(operations)));
    expect(await node.increment("n", 0)).toBe(41n);
  },
);
