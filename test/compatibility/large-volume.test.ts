// Goal: earlier releases know no reach (D38). They open a volume that states one, and nothing that they write beyond it
// is hidden afterwards. Method: their compiled programs, on a file with many small extents.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, it } from "vitest";
import { openStore } from "../../src/api/storage.js";
import { inspectVolumes } from "../../src/storage/native/inspect-volumes.js";
import { LONG } from "../support/cluster.mjs";
import { temporaryDirectory } from "../support/temporary-directory.js";
import { releases, unpackProgram } from "./programs.js";

const SIZE = 256 << 20;
const VALUE_BYTES = 100_000;
const KEYS = 300;
const WRITER = `
  const { openStore } = await import("plogdb/storage");
  const store = await openStore(JSON.parse(process.argv[1]));
  if (String(Buffer.from(await store.get("first"))) !== "value") throw new Error("the key is lost");
  for (let i = 0; i < ${KEYS}; i++) await store.put("key" + i, Buffer.alloc(${VALUE_BYTES}, i));
  await store.close();`;

const withoutReach = releases.filter((name) => /^0\.[1-7]\./.test(name));

it.each(withoutReach.filter((_, at) => LONG || at === 0 || at === withoutReach.length - 1))(
  "%s removes the reach before it writes, and the next opening finds a new one",
  { tags: "slow" },
  async (release) => {
    const options = { path: temporaryDirectory(), name: "large", size: SIZE, durability: "none" } as const;
    const reach = () =>
      inspectVolumes({ volumes: [options.path], sizeBytes: SIZE, nodeId: options.name }).volumes[0]?.format?.reachBytes;
    await (await openStore({ ...options, size: "8MiB" })).close();
    const before = await openStore(options);
    await before.put("first", "value");
    await before.close();
    expect(reach()).toBeLessThan(KEYS * VALUE_BYTES);

    const cwd = join(unpackProgram(release), "../../..");
    execFileSync(process.execPath, ["--input-type=module", "--eval", WRITER, JSON.stringify(options)], { cwd });
    expect(reach()).toBe(SIZE);

    for (let opening = 0; opening < 2; opening++) {
      const after = await openStore(options);
      expect(after.facts).toMatchObject({ recoveredKeys: KEYS + 1, unknownLosses: 0, corruptKeys: 0 });
      await after.close();
      expect(reach()).toBeLessThan(SIZE / 4);
    }
  },
);
