// Goal: a worker may lack its volume only until the first start of its machine is complete (M14).
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { beginStart, checkDirectories, completeStart } from "../../src/cli/workers/directories.ts";
import { workerDirectory } from "../../src/config/workers.ts";
import { VOLUME_FILE } from "../../src/storage/native/open-native.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { setAside } from "../../src/tools/replace/old-data.ts";

it("repeats an interrupted first start, but refuses an empty folder later", () => {
  const path = temporaryDirectory();
  const config = { data: [path], workers: 2 };
  beginStart(config);
  for (const number of [1, 2]) mkdirSync(workerDirectory(path, number, 2));
  writeFileSync(join(workerDirectory(path, 1, 2), VOLUME_FILE), "");
  expect(() => checkDirectories(config)).not.toThrow();
  completeStart(config);
  beginStart(config);
  expect(() => checkDirectories(config)).toThrow("worker-2-of-2/volume.plog is missing");
});

it("old data behind a link are set aside on their own disk, and the link stays", () => {
  const [disk, link] = [temporaryDirectory(), join(temporaryDirectory(), "data")];
  symlinkSync(disk, link);
  for (const name of ["volume.plog", "other"]) writeFileSync(join(disk, name), "");
  setAside(link, { json: false, event: () => undefined, line: () => undefined, bold: String, dim: String });
  expect(readdirSync(link, { recursive: true }).sort()).toEqual(["other", "replaced-1", "replaced-1/volume.plog"]);
});
