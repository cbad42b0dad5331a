// Runs the test suite of abstract-level against plogdb/level, in the directory of its argument. It prints TAP.
import { rmSync } from "node:fs";
import { join } from "node:path";
import suite from "abstract-level/test/index.js";
import { PlogLevel } from "plogdb/level";
import test from "tape";

const locations = [];

suite({
  test,
  factory(options) {
    const location = join(process.argv[2], String(locations.length));
    locations.push(location);
    // Every other database reads its values from the disk.
    const cache = locations.length % 2 === 0 ? 0 : "8MiB";
    return new PlogLevel(location, { size: "64MiB", durability: "none", cache, ...options });
  },
});
test.onFinish(() => {
  for (const location of locations) rmSync(location, { recursive: true, force: true });
});
