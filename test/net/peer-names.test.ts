// Goal: slow or dead name servers keep no node from its peers. Method: look-ups that the test ends, and one real cluster.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished, vi } from "vitest";
import type { Clock } from "../../src/base/clock.ts";
import { PeerNames, type Resolver } from "../../src/net/peer-names.ts";

function setUp() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const after: Clock["after"] = (ms, run) => {
    const timer = setTimeout(run, ms);
    return { cancel: () => clearTimeout(timer) };
  };
  const lookUps: Parameters<Resolver>[1][] = [];
  const [warnings, answers]: [string[], unknown[]] = [[], []];
  const names = new PeerNames(
    { tick: Date.now, after } as Clock,
    (text) => warnings.push(text),
    (_host, done) => lookUps.push(done),
  );
  return {
    ...{ lookUps, warnings, answers },
    dial: () => names.lookup("n1.test", {}, (error, address) => answers.push(error?.code ?? address)),
    find: (address: string) => lookUps.shift()?.(null, [{ address, family: 4 }]),
    fail: (code: string) => lookUps.shift()?.(Object.assign(new Error(code), { code }), []),
  };
}

it("attempts share a slow look-up, and later ones do not wait for the next", () => {
  const { dial, find, lookUps, warnings, answers } = setUp();
  for (let attempt = 0; attempt < 2; attempt++) {
    dial();
    vi.advanceTimersByTime(2000);
  }
  expect([lookUps.length, answers]).toEqual([1, []]);
  find("127.0.0.2");
  dial();
  vi.advanceTimersByTime(2000);
  expect(answers).toEqual(Array(3).fill("127.0.0.2"));
  expect(warnings).toEqual([expect.stringContaining("look-up of the peer n1.test takes more than a second")]);
});

it("a new address counts at once, and outlasts every kind of failure", () => {
  const { dial, find, fail, answers } = setUp();
  for (const outcome of ["127.0.0.2", "127.0.0.3", "EAI_AGAIN", "ENOTFOUND"]) {
    dial();
    (outcome.startsWith("E") ? fail : find)(outcome);
  }
  expect(answers).toEqual(["127.0.0.2", "127.0.0.3", "127.0.0.3", "127.0.0.3"]);
});

const unshare = (...words: string[]) => spawnSync("unshare", ["--net", "--mount", ...words], { encoding: "utf8" });

it.runIf(unshare("ip", "link").status === 0)(
  "a node starts and stops without any name server",
  { tags: "slow" },
  () => {
    const { status, stderr } = unshare(
      process.execPath,
      fileURLToPath(new URL("dead-name-server.mjs", import.meta.url)),
    );
    expect(status, stderr).toBe(0);
  },
);
