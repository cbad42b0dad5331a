// Goal: the progress log of bench disk --verify contains all acknowledged puts, even if it was truncated. Method: logs
// as a power failure leaves them, and the compiled command at the end of a pipe.
import { spawnSync } from "node:child_process";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { openFileLog, readLocalLog } from "../../../src/tools/disk/crash/progress-log.ts";
import { COMMAND, DIST } from "../../support/built.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

const PLAN = { event: "plan", seed: 1, keys: 10, first: 0 } as const;

let directory = "";
let log = "";

beforeEach(() => {
  directory = temporaryDirectory();
  log = join(directory, "progress.jsonl");
});

function shell(command: string): { readonly status: number | null; readonly stderr: string } {
  return spawnSync("sh", ["-c", command], { encoding: "utf8" });
}

describe("the progress log", () => {
  // A truncated last line must not merge with the first line of the next session.
  it("continues after a line that a power failure has truncated", async () => {
    for (const first of [0, 64]) {
      const one = openFileLog(log);
      await one.append({ ...PLAN, first });
      await one.append({ event: "acknowledged", through: first + 31 });
      one.close();
      appendFileSync(log, '{"event":"acknow');
    }
    expect(await readLocalLog(log)).toMatchObject([
      { plan: PLAN, through: 31 },
      { plan: { ...PLAN, first: 64 }, through: 95 },
    ]);
  });

  it("ignores lines before the first plan, and invalid lines", async () => {
    writeFileSync(log, '{"event":"acknowledged","through":5}\n\0\0\0\nnull\n{"event":"other"}\n');
    expect(await readLocalLog(log)).toEqual([]);
  });

  it("waits for the reader of a pipe", async () => {
    const lines = 3000; // twice what a pipe holds
    const script = join(directory, "write.mjs");
    const module = `${DIST}/tools/disk/crash/progress-log.js`;
    writeFileSync(
      script,
      `import { openStdoutLog } from ${JSON.stringify(module)};
      const log = openStdoutLog();
      log.append(${JSON.stringify(PLAN)});
      for (let through = 0; through < ${lines}; through++) await log.append({ event: "acknowledged", through });`,
    );
    const written = shell(`${process.execPath} ${script} | { sleep 1; cat; } > ${log}`);
    expect(written.stderr).toBe("");
    expect(await readLocalLog(log)).toMatchObject([{ plan: PLAN, through: lines - 1 }]);
  });

  it("is read from a pipe that is still empty", () => {
    const bench = `${process.execPath} ${COMMAND} bench disk --dir ${directory} --size 64MiB --keys 100 --state -`;
    const written = shell(`${bench} --verify write --seconds 1 > ${log}`);
    expect(written).toMatchObject({ status: 0, stderr: "" });
    const checked = shell(`{ sleep 1; cat ${log}; } | ${bench} --verify check`);
    expect(checked).toMatchObject({ status: 0, stderr: "" });
  });
});
