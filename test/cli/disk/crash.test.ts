// Goal: the verdict names each way in which a disk misbehaves, and finds nothing on an honest one. Method: the writer of
// blocks on a disk in memory; then the compiled command, as root also on loop devices.
import { tmpdir } from "node:os";
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Random } from "../../../src/base/random.ts";
import {
  blockWriter,
  type Disk,
  formatBlocks,
  GROUP,
  offsetOf,
  surveyBlocks,
} from "../../../src/tools/disk/crash/blocks.ts";
import { addLine, type Plan, type Round } from "../../../src/tools/disk/crash/rounds.ts";
import { judgeLog, type Verdict } from "../../../src/tools/disk/crash/verdict.ts";
import { DEFECTS, VolatileDisk } from "../../../src/tools/disk/crash/volatile-disk.ts";
import { loopDevicesWork } from "../../storage/loop-device.ts";
import { LONG } from "../../support/cluster.mjs";
import { until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { RunningCommand, runCommand } from "../command.ts";

const BYTES = 4 << 20;
const CRASH = ["bench", "disk", "crash", "--size", "8MiB"];
const POWER = loopDevicesWork() && existsSync("/dev/fuse") && spawnSync("mkfs.ext4", ["-V"]).status === 0;

/** The power fails after each of these numbers of writes. A flush takes 1 ms. */
async function cutAfter(
  disk: VolatileDisk,
  counts: readonly number[],
  bytes = BYTES,
  damage?: (rounds: Round[]) => void,
): Promise<Verdict> {
  const label = formatBlocks(disk, bytes);
  const rounds: Round[] = [];
  for (let left of counts) {
    const failing: Disk = {
      read: (offset, into) => disk.read(offset, into),
      flush: () => disk.flush(),
      write(offset, data) {
        disk.write(offset, data);
        if (--left === 0) disk.cutPower();
      },
    };
    const { found, keys, write } = blockWriter(failing, label, "flush");
    const plan: Plan = {
      event: "plan",
      seed: 1,
      keys,
      first: found.highest + 1,
      data: "blocks",
      round: rounds.length + 1,
      found,
    };
    addLine(rounds, JSON.stringify(plan));
    for (let first = plan.first, ms = 1; left > 0; first += GROUP, ms++) {
      await write(plan, first, ms);
      if (left > 0) addLine(rounds, JSON.stringify({ event: "acknowledged", through: first + GROUP - 1, ms }));
    }
    disk.restorePower();
  }
  damage?.(rounds);
  return judgeLog(rounds, surveyBlocks(disk, label));
}

function kindsOf({ faults }: Verdict): string[] {
  return [...new Set(faults.map(({ kind }) => kind))];
}

describe("the verdict", () => {
  it.each(DEFECTS)("names the defect %s and no other, also after a later round", async (defect) => {
    for (const seed of [1, 2, 3]) {
      const verdict = await cutAfter(new VolatileDisk(BYTES, seed, defect), [2500 + seed, 1100]);
      expect(kindsOf(verdict), `seed ${seed}`).toEqual([defect === "ignores-flushes" ? "lost" : defect]);
      expect(verdict).toMatchObject({ exitCode: 3, rounds: 1, ignoresFlushes: defect === "ignores-flushes" });
      if (verdict.ignoresFlushes) expect(verdict.lostMs).toBe(Math.ceil(verdict.faults.length / GROUP));
    }
  });

  it("finds a fault among the writes whose acknowledgements the log has lost", async () => {
    const verdict = await cutAfter(new VolatileDisk(BYTES, 1, "reordered"), [500], BYTES, (rounds) => {
      for (const round of rounds) round.through = round.plan.first + GROUP - 1;
    });
    expect(kindsOf(verdict)).toEqual(["reordered"]);
  });

  it("finds nothing in 300 rounds on an honest disk, which tears and reorders what is not flushed", async () => {
    const random = new Random(1);
    const counts = Array.from({ length: 300 }, () => 1 + random.below(random.chance(0.5) ? 12 : 200));
    expect(await cutAfter(new VolatileDisk(BYTES, 1), counts, BYTES / 16)).toMatchObject({ exitCode: 0, rounds: 300 });
  });

  it("finds every flipped bit", async () => {
    const flips = fc.property(fc.nat(62), fc.oneof(fc.nat(23), fc.nat(4095)), fc.nat(7), async (slot, at, bit) => {
      const disk = new VolatileDisk(BYTES, 1);
      const verdict = await cutAfter(disk, [20], BYTES / 16, () => {
        const byte = Buffer.alloc(1);
        disk.read(offsetOf(slot) + at, byte);
        disk.write(offsetOf(slot) + at, Buffer.of(byte.readUInt8() ^ (1 << bit)));
      });
      expect(kindsOf(verdict)).toEqual(["corrupt"]);
    });
    await fc.assert(flips);
  });
});

describe("bench disk crash", () => {
  it("kills writers of both kinds, writes JUnit XML, and leaves nothing behind", { tags: "essential" }, async () => {
    const [dir, junit] = [join(temporaryDirectory(), "<a&b>"), join(temporaryDirectory(), "junit.xml")];
    const ended = await runCommand([...CRASH, "--mode", "kill", "--rounds", "4", "--dir", dir, "--junit", junit]);
    expect(ended, ended.text).toMatchObject({ code: 0 });
    expect(readFileSync(junit, "utf8")).toMatch(
      /tests="4" failures="0".*&#60;a&#38;b&#62;" name="round 4 \(records\)"/s,
    );
    expect(readdirSync(dir)).toEqual([]);
  });

  describe.skipIf(!POWER)("with power cuts (needs root, loop devices and FUSE)", () => {
    it("passes ext4, and fails it without barriers", { tags: "slow" }, async () => {
      const honest = await runCommand([...CRASH, "--fs", "ext4", "--rounds", "4"]);
      expect(honest, honest.text).toMatchObject({ code: 0 });
      const junit = join(temporaryDirectory(), "junit.xml");
      const careless = await runCommand([...CRASH, "--mount-options", "barrier=0", "--junit", junit]);
      expect(careless, careless.text).toMatchObject({ code: 3 });
      expect(readFileSync(junit, "utf8")).toMatch(/failures="1".*<failure message="FAILED/s);
    });

    it.each(LONG ? DEFECTS : DEFECTS.slice(0, 1))(
      "names the defect %s of a loop device",
      { tags: "slow" },
      async (defect) => {
        const named =
          defect === "ignores-flushes" ? /ignores flushes/ : new RegExp(`FAILED in round \\d+: \\d+ ${defect};`);
        expect(await runCommand([...CRASH, "--defect", defect])).toMatchObject({
          code: 3,
          stdout: expect.stringMatching(named),
        });
      },
    );

    it.each(["SIGINT", "SIGKILL"] as const)(
      "hides its mounts from other programs, and removes them after %s",
      async (signal) => {
        const homes = (): string[] =>
          readdirSync(tmpdir()).flatMap((name) => (name.startsWith("plogdb-power-") ? join(tmpdir(), name) : []));
        const before = homes();
        const command = new RunningCommand([...CRASH, "--mode", "power", "--rounds", "1000", "--json"]);
        await command.event("round");
        const own = homes().filter((home) => !before.includes(home));
        expect(own).not.toEqual([]);
        for (const home of own) expect(readFileSync("/proc/self/mounts", "utf8")).not.toContain(home);
        command.signal(signal);
        expect((await command.ended).code).not.toBe(0);
        await until("everything is removed", () => !own.some((home) => existsSync(home)));
      },
    );
  });
});
