// Goal: a node divides its memory so that the cache yields first, and keys are refused before the limit (D37).
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { memorySizes, parseMemory, presentMemoryLimit, SHARED_GROUP } from "../../src/config/cache-size.ts";
import { controlGroupLimits, groupFreeMemory } from "../../src/config/machine-limits.ts";
import { judgeMemory, type MemoryState, UNLIMITED_MEMORY } from "../../src/storage/memory-limit.ts";

const MIB = 2 ** 20;
const START = { ...UNLIMITED_MEMORY, limitBytes: 2000 * MIB };

/** All sizes in MiB. */
function judge({ keys = 0, cache = 0, other = 100, groupFree = Infinity }, before: MemoryState = START): MemoryState {
  const engine = { indexBytes: 0.6 * keys * MIB, keyBytes: keys * MIB, idleBytes: 0, cache: { bytes: cache * MIB } };
  const residentBytes = engine.indexBytes + (cache + other) * MIB;
  return judgeMemory(before, { residentBytes, groupFreeBytes: groupFree * MIB }, engine);
}

describe("the verdict on memory", () => {
  it("warns, then collects, and then refuses, by what the keys need in a restart", () => {
    expect([1100, 1200, 1420, 1480].map((keys) => judge({ keys }).level)).toEqual(["plenty", "low", "short", "full"]);
  });

  it("takes memory from the cache before it refuses a key", () => {
    const pressed = judge({ keys: 500, cache: 1000, other: 650 });
    expect(pressed).toMatchObject({ level: "plenty", engineLimitBytes: 950 * MIB });
  });

  it("refuses while the rest of the process or its control group takes the memory, and not afterwards", () => {
    const full = judge({ keys: 500, other: 1550 });
    expect([full.level, judge({ keys: 500, groupFree: 100 }).level]).toEqual(["full", "full"]);
    expect(judge({ keys: 500 }, full).level).toBe("plenty");
  });

  it("takes the keys of peers for a while, and then in ever fewer hash ranges", () => {
    const full = judge({ keys: 500, other: 1550 });
    expect([540, 575, 600].map((keys) => judge({ keys, other: 1550 }, full).openShare)).toEqual([1, 0.25, 0]);
  });

  it.each([1480, 1900])(
    "has its whole reserve when it becomes full with %i MiB of keys, and uses it part by part",
    (keys) => {
      const full = judge({ keys });
      expect([0, 13, 32, 44].map((more) => judge({ keys: keys + more }, full).usedReserve)).toEqual([0, 1, 2, 3]);
      expect([full.reserveBytes, judge({ keys: keys + 50 }, full).reserveBytes]).toEqual([50 * MIB, 0]);
    },
  );

  it("refuses nothing while the keys take little", () => {
    expect(judge({ keys: 100, other: 1900 }).level).toBe("plenty");
  });
});

describe("the limit", () => {
  it("is on for a server and off for the library, unless the option says otherwise", () => {
    const limitOf = (kind: "server" | "library", given?: number): number | undefined =>
      memorySizes({ kind, nodes: 1, workers: 1 }, given, undefined).memoryBytes;
    expect(limitOf("server")).toBeGreaterThan(0);
    expect([limitOf("server", 0), limitOf("library"), limitOf("library", 512 * MIB)]).toEqual([
      undefined,
      undefined,
      512 * MIB,
    ]);
    expect(["off", "1GiB", 512, "much"].map((given) => parseMemory(given).ok)).toEqual([true, true, false, false]);
  });

  it("is written as in Kubernetes too, and its error names off", () => {
    const values = ["512Mi", "OFF", false].map(parseMemory).map((parsed) => parsed.ok && parsed.value);
    expect(values).toEqual([512 * MIB, 0, 0]);
    expect(parseMemory("never")).toMatchObject({ problem: expect.stringContaining("or off") });
  });

  it("follows the control group, and a given one only downwards", () => {
    const limitsOf = (nodes: number, given?: number): number[] => {
      const sizes = memorySizes({ kind: "server", nodes, workers: 1 }, given, undefined);
      return [300, 900].map((group) => presentMemoryLimit(sizes, group * MIB) / MIB);
    };
    expect(limitsOf(1)).toEqual([300, 900]);
    expect(limitsOf(1, 512 * MIB)).toEqual([300, 512]);
    vi.stubEnv(SHARED_GROUP, "1");
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(limitsOf(3)).toEqual([100, 300]);
  });

  it("is that of an outer group whose folder a container does not see", () => {
    const files = new Map([
      ["/proc/self/cgroup", "4:memory:/task/container"],
      ["/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712"],
      ["/sys/fs/cgroup/memory/memory.stat", "rss 0\nhierarchical_memory_limit 1000\nhierarchical_memsw_limit 5"],
    ]);
    expect(controlGroupLimits((path) => files.get(path) ?? null).memoryBytes).toBe(1000);
  });

  it.each([
    ["0::/a", "a/memory.max", "a/memory.stat", "anon 250\nshmem 50\nanon_thp 200\nfile 600"],
    [
      "4:memory:/a",
      "memory/memory.limit_in_bytes",
      "memory/memory.stat",
      "rss 1\nshmem 50\ntotal_rss 250\ntotal_shmem 50\ntotal_cache 600",
    ],
  ])("counts what other processes take of the control group %s", (groups, limit, stat, text) => {
    const files = new Map([
      ["/proc/self/cgroup", groups],
      [`/sys/fs/cgroup/${limit}`, "1000"],
      [`/sys/fs/cgroup/${stat}`, text],
    ]);
    expect(groupFreeMemory((path) => files.get(path) ?? null)()).toBe(700);
  });
});
