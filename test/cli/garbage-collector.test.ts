// Goal: the heap of a node stays small (D37). Method: a process whose young objects often survive.
import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";

const TUNING = new URL("../../dist/server/warm-up/garbage-collector.js", import.meta.url);
const PROGRAM = `
  import { getHeapStatistics } from "node:v8";
  import { tuneGarbageCollector } from "${TUNING.href}";
  tuneGarbageCollector();
  const kept = [];
  let most = 0;
  for (let made = 0; made < 2e6; made++) {
    kept[made % 40_000] = { made, pair: [made, made] };
    if (made % 10_000 > 0) continue;
    await new Promise(setImmediate);
    most = Math.max(most, getHeapStatistics().total_heap_size);
  }
  process.stdout.write(String(most));
`;

it("keeps the heap far below the memory that is set aside for a process", { tags: "essential" }, () => {
  const most = Number(execFileSync(process.execPath, ["--input-type=module", "-e", PROGRAM], { encoding: "utf8" }));
  expect(most).toBeGreaterThan(0);
  expect(most / 2 ** 20).toBeLessThan(56);
});
