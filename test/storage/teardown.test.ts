/**
 * Goal: a store can end in any state without a crash, a hang, or a volume that stays locked (D21). Method: child
 * processes end at different stages (addon-child.mjs, with the addon alone). Then the volume is opened again.
 */
import { fork, spawn } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeEach, describe, expect, it } from "vitest";
import { rawKey } from "../../src/base/key.ts";
import { emptyLoadedKey } from "../../src/storage/loaded-key.ts";
import type { NativeStore } from "../../src/storage/native/native-store.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { closed } from "./contract-tools.ts";
import { openStore } from "./native-place.ts";
import { Recorder } from "./recorder.ts";

const CHILD = fileURLToPath(new URL("addon-child.mjs", import.meta.url));

interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly errors: string;
}

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

const NODE_FLAGS = ["--expose-gc"];

/** No IPC channel, because it would keep the child alive and hide whether a store does. */
function run(stage: string): Promise<Ended> {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [...NODE_FLAGS, CHILD, stage, directory], {
      stdio: ["ignore", "ignore", "pipe"],
    });
    let errors = "";
    child.stderr.on("data", (chunk: Buffer) => {
      errors += chunk.toString();
    });
    child.on("close", (code, signal) => resolve({ code, signal, errors }));
  });
}

function openAgain(): Promise<NativeStore> {
  const options = { volumes: [join(directory, "a.plog")], sizeBytes: 8 << 20, nodeId: "n1" };
  return openStore(options, new Recorder());
}

describe("teardown of the addon", () => {
  it.each([
    ["exit while it opens", 7],
    ["exit when it is open", 7],
    ["exit with batches and reads under way", 7],
    ["exit inside a completion", 7],
    ["exit while it closes", 7],
    ["exit after it closed", 7],
    ["an exception inside a completion", 7],
    ["the end of all work, without close", 0],
    ["close with batches under way", 0],
    ["collection without close", 0],
    ["a worker that is terminated with batches under way", 0],
    ["a worker that is terminated while it opens", 0],
    ["a worker that is terminated in the middle of its calls", 0],
    ["a worker that ends by itself", 0],
  ])("survives %s", async (stage, code) => {
    expect(await run(stage)).toEqual({ code, signal: null, errors: "" });
    const store = await openAgain();
    expect(store.facts.unknownLosses).toBe(0);
    await closed(store);
  });

  it("rejects invalid buffers and arguments without a crash", async () => {
    expect(await run("garbage")).toEqual({ code: 0, signal: null, errors: "" });
  });

  it("recovers every acknowledged record after SIGKILL under load", async () => {
    const child = fork(CHILD, ["load until killed", directory], {
      execArgv: NODE_FLAGS,
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    const last = await new Promise<number>((resolve) => {
      let newest = 0;
      child.on("message", (token) => {
        newest = Math.max(newest, Number(token));
        if (newest >= 60) child.kill("SIGKILL");
      });
      child.on("close", () => resolve(newest));
    });
    expect(last).toBeGreaterThanOrEqual(60);
    const store = await openAgain();
    expect(store.facts).toMatchObject({ recoveredKeys: 20, unknownLosses: 0 });
    const loaded = emptyLoadedKey();
    store.load([rawKey("aaaaaaaa")], [loaded]);
    expect(loaded).toMatchObject({ slots: 1, corrupt: false });
    expect(loaded.slot[0].position).toBeGreaterThanOrEqual(last);
    await closed(store);
  });
});
