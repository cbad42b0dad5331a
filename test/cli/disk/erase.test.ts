// Goal: `plogdb erase` makes a disk with random contents usable, and only with consent. Method: a file in its place.
import { randomBytes } from "node:crypto";
import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { edgesOf, eraseRanges, volumeOn } from "../../../src/tools/disk/zeros.ts";
import { closed } from "../../storage/contract-tools.ts";
import { openStore } from "../../storage/native-place.ts";
import { Recorder } from "../../storage/recorder.ts";
import { runCommand } from "../../support/cluster.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

it("erases other data only with --destroy, and never the volume of a running store", async () => {
  const directory = temporaryDirectory();
  const [file, content] = [join(directory, "disk.plog"), randomBytes(16 << 20)];
  writeFileSync(file, content);
  const open = () => openStore({ volumes: [file], sizeBytes: content.length, nodeId: "n1" }, new Recorder());
  await expect(open()).rejects.toThrow("plogdb erase");
  expect((await runCommand(["erase", file], directory)).stderr).toContain("add --destroy");
  expect(readFileSync(file).equals(content)).toBe(true);
  expect((await runCommand(["erase", file, "--destroy"], directory)).exitCode).toBe(0);
  const store = await open();
  expect(store.facts).toMatchObject({ fresh: true, unknownLosses: 0 });
  expect((await runCommand(["erase", file, "--destroy"], directory)).stderr).toContain("in use by a store");
  await closed(store);
});

it("an erasure that is stopped leaves nothing that a store accepts, and can be repeated", async () => {
  const directory = temporaryDirectory();
  const path = join(directory, "disk.plog");
  const size = 96 << 20;
  const open = () => openStore({ volumes: [path], sizeBytes: size, nodeId: "n1" }, new Recorder());
  writeFileSync(path, "");
  await closed(await open());
  truncateSync(path, size);
  const shares: number[] = [];
  const erasing = { isStopped: () => shares.length > 1, onProgress: (share: number) => void shares.push(share) };
  const erasure = { path, size, volume: volumeOn(path, size) };
  await expect(eraseRanges(erasure, edgesOf(size), erasing)).rejects.toThrow("erased in part");
  expect(shares).toEqual([0, 2 / 3]);
  await expect(open()).rejects.toThrow("plogdb erase");
  expect((await runCommand(["erase", path, "--destroy"], directory)).exitCode).toBe(0);
  const store = await open();
  expect(store.facts).toMatchObject({ fresh: true, unknownLosses: 0 });
  await closed(store);
});
