// Goal: the store of a node notices every copy of its files, and takes nothing else for one (D47).
// Method: real tools copy the files and put them back. Copies of mounted disk images stand for power failures.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import { type KvStore, openStore } from "../../src/api/storage.ts";
import { watchMarks } from "../../src/storage/native/mark-watch.ts";
import { hasProgram, PREVIOUS, unpackProgram } from "../compatibility/recorded.ts";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { loopDevicesWork } from "./loop-device.ts";

const has = (program: string): boolean => spawnSync(program, ["-V"]).error === undefined;

/** Opens the store in `data` with the previous release and writes to it. `beforeEnd`: a command that runs meanwhile. */
function runPrevious(home: string, beforeEnd = "true"): void {
  const program = `
    const { openStore } = await import(${JSON.stringify(pathToFileURL(join(unpackProgram(), "../../api/storage.js")))});
    const store = await openStore({ path: "data", size: "8MiB", digestOffset: 0, acceptLoss: true });
    await store.put("key", "value");
    (await import("node:child_process")).execSync(${JSON.stringify(beforeEnd)});
    await store.close();
    process.exitCode = store.facts.timesCopied;`;
  execFileSync(process.execPath, ["--input-type=module", "-e", program], { cwd: home });
}

function placeAt(home: string, folders: readonly string[] = ["data"]) {
  const path = folders.map((folder) => join(home, folder));
  const open = (): Promise<KvStore> =>
    openStore({ path, size: `${8 * path.length}MiB`, digestOffset: 0, acceptLoss: true });
  const marks = (): string => path.map((folder) => readdirSync(join(folder, "volume.plog.mark"))).join();
  return {
    open,
    shell: (script: string): unknown => execFileSync("sh", ["-ec", script], { cwd: home, stdio: "pipe" }),
    /** Opens the store, writes to all volumes, and returns the count of copies. */
    async run(): Promise<number> {
      const store = await open();
      await Promise.all(Array.from({ length: 20 }, (_, at) => store.put(`key-${at}`, "value")));
      await store.close();
      return store.facts.timesCopied;
    },
    async putUntilMarked(store: KvStore): Promise<void> {
      const before = marks();
      await store.put("key", "value");
      await until("the mark is renamed", () => marks() !== before);
    },
  };
}

const PUT_BACK = [
  "rm -r data; cp -a copy data",
  "rm -r data; mv copy data",
  "cp -a copy/. data/",
  "cp copy/volume.plog data/",
  "mv copy/volume.plog data/",
  "tar -C copy -cS . | tar -C data -x",
  "tar -C copy -c . | tar -C data -x --overwrite",
  "rsync -aXI copy/ data/",
  "rsync -aXI --inplace copy/ data/",
  "rsync -aXI --inplace --delete copy/ data/",
  "rm -r data/*.mark; cp -a copy/. data/",
];

describe("the store of a node", () => {
  it.for(PUT_BACK)("notices `%s`, once", async (command, { skip }) => {
    skip(command.startsWith("rsync") && !has("rsync"), "rsync is missing");
    const { run, shell } = placeAt(temporaryDirectory());
    await run();
    shell("cp -a data copy");
    expect(await run()).toBe(0);
    shell(command);
    expect([await run(), await run()]).toEqual([1, 1]);
  });

  it.for(["mv data old; mv old data", "chmod -R g+r data; find data -exec touch {} +", "cp -al data links"])(
    "sees no copy after `%s`",
    async (command) => {
      const { run, shell } = placeAt(temporaryDirectory());
      await run();
      shell(command);
      expect(await run()).toBe(0);
    },
  );

  it("notices a copy that was made while it ran, without the help of its closing", async () => {
    const { open, putUntilMarked, run, shell } = placeAt(temporaryDirectory());
    const store = await open();
    await putUntilMarked(store);
    shell("cp data/volume.plog copy");
    await putUntilMarked(store);
    const [killed] = String(shell("ls data/*.mark")).split("\n");
    await store.close();
    expect(String(shell("ls data/*.mark"))).toBe(`${killed}\n`);
    shell("cp copy data/volume.plog");
    expect(await run()).toBe(1);
  });

  it("notices a later copy after an earlier one, although it has more runs than the volume", async () => {
    const { run, shell } = placeAt(temporaryDirectory());
    await run();
    shell("cp data/volume.plog earlier");
    for (let start = 0; start < 4; start++) await run();
    shell("cp data/volume.plog later; cp earlier data/volume.plog");
    await run();
    shell("cp later data/volume.plog");
    expect(await run()).toBe(1); // the copy itself has counted none
  });

  it("notices the original volume after it has run on a copy", async () => {
    const { run, shell } = placeAt(temporaryDirectory());
    await run();
    shell("mv data/volume.plog original; cp original data/volume.plog");
    await run();
    shell("mv original data/volume.plog");
    expect(await run()).toBe(1);
  });

  it("counts higher each time that one of several volumes is put back", async () => {
    const { run, shell } = placeAt(temporaryDirectory(), ["a", "b"]);
    await run();
    const putBack = "cp copy b/new; mv b/new b/volume.plog";
    shell(`cp b/volume.plog copy; ${putBack}`);
    const first = await run();
    shell(putBack);
    expect(first).toBeGreaterThan(0);
    expect(await run()).toBeGreaterThan(first);
  });

  it("takes a new store beside the mark of a deleted one for no copy", async () => {
    const { run, shell } = placeAt(temporaryDirectory());
    await run();
    shell("rm data/volume.plog");
    expect([await run(), await run()]).toEqual([0, 0]);
  });

  it("runs without a mark if it cannot make one, and still notices another file", async () => {
    const home = temporaryDirectory();
    const { run, shell } = placeAt(home);
    mkdirSync(join(home, "data"));
    writeFileSync(join(home, "data/volume.plog.mark"), "mine");
    expect([await run(), await run()]).toEqual([0, 0]);
    shell("cp data/volume.plog copy; mv copy data/volume.plog");
    expect([await run(), await run()]).toEqual([1, 1]);
    expect(readFileSync(join(home, "data/volume.plog.mark"), "utf8")).toBe("mine");
  });
});

const mounts = loopDevicesWork();

describe.for(["ext4", "xfs", "btrfs"])("the store of a node on %s", { tags: "slow" }, (type) => {
  const works = mounts && has(`mkfs.${type}`) && readFileSync("/proc/filesystems", "utf8").includes(`\t${type}\n`);

  function disk() {
    const home = temporaryDirectory();
    const { shell } = placeAt(home);
    const mount = (image: string): ReturnType<typeof placeAt> => {
      shell(`mkdir -p mounted; mount -o loop ${image} mounted`);
      return placeAt(join(home, "mounted"));
    };
    shell(`truncate -s 320M image; mkfs.${type} -q image`);
    onTestFinished(() => void spawnSync("umount", ["--lazy", join(home, "mounted")]));
    return { shell, mount, mounted: join(home, "mounted") };
  }

  it.skipIf(!works)("sees no copy after a power failure", async () => {
    const { shell, mount } = disk();
    const { open, putUntilMarked } = mount("image");
    const store = await open();
    shell("cp --sparse=always image opened");
    await putUntilMarked(store);
    await store.put("last", "value");
    shell("cp --sparse=always image renamed; sync mounted/data/*.mark; cp --sparse=always image flushed");
    await store.close();
    for (const image of ["opened", "renamed", "flushed"]) {
      shell("umount mounted");
      expect([image, await mount(image).run()]).toEqual([image, 0]);
    }
  });

  it.skipIf(!works || !hasProgram)(
    `sees no copy after an upgrade from ${PREVIOUS}, and after the way back`,
    async () => {
      const { shell, mount, mounted } = disk();
      const { run } = mount("image");
      runPrevious(mounted);
      runPrevious(mounted, "sync data/*.mark; cp --sparse=always ../image ../failed");
      shell("cp --sparse=always image closed");
      expect([await run(), await run()]).toEqual([0, 0]);
      runPrevious(mounted);
      expect(await run()).toBe(0);
      for (const image of ["failed", "closed"]) {
        shell("umount mounted");
        const { run: upgraded } = mount(image);
        expect([image, await upgraded(), await upgraded()]).toEqual([image, 0, 0]);
      }
    },
  );

  // btrfs gives the files on a new disk the inodes and generations that they had on the old one.
  it.skipIf(!works).for(["this release", PREVIOUS])("notices a copy from %s on a new disk", async (by, { skip }) => {
    skip(by === PREVIOUS && !hasProgram, "that program is not recorded for this architecture");
    const { shell, mount, mounted } = disk();
    const { run } = mount("image");
    if (by === PREVIOUS) runPrevious(mounted);
    else await run();
    shell(`cp -a mounted/data copy; umount mounted; truncate -s 320M new; mkfs.${type} -q new`);
    mount("new").shell("cp -a ../copy data");
    expect([await run(), await run()]).toEqual([1, 1]);
  });

  it.skipIf(!works || type !== "btrfs")("notices a snapshot in the place of its subvolume", async () => {
    const { run, shell } = disk().mount("image");
    shell("btrfs subvolume create data");
    await run();
    shell("btrfs subvolume snapshot data snapshot");
    expect(await run()).toBe(0);
    shell("mv data broken; mv snapshot data");
    expect([await run(), await run()]).toEqual([1, 1]);
  });

  it.skipIf(!works)("sees no copy in a volume that is mounted alone into ever new folders", async () => {
    const { mount, mounted } = disk();
    const { run, shell } = mount("image");
    if (hasProgram)
      runPrevious(mounted); // it leaves the identity of a mark
    else await run();
    shell("mv data/volume.plog alone");
    for (let container = 0; container < 2; container++) {
      shell("rm -r data; mkdir data; touch data/volume.plog; mount --bind alone data/volume.plog");
      expect(await run().finally(() => shell("umount data/volume.plog"))).toBe(0);
    }
  });

  it.skipIf(!works || type !== "ext4")("warns when the folder of its mark becomes read-only", async () => {
    const { open, shell } = disk().mount("image");
    const store = await open();
    onTestFinished(() => store.close());
    const warnings: string[] = [];
    onTestFinished(watchMarks(store.facts.volumes, (text) => warnings.push(text)));
    expect(warnings).toEqual([]);
    shell("chattr +i data/volume.plog.mark");
    await until("the running node warns", () => warnings.length > 0);
    watchMarks(store.facts.volumes, (text) => warnings.push(text))();
    expect(warnings).toEqual(Array(2).fill(expect.stringContaining("cannot write its mark")));
  });

  // A full btrfs makes each opening wait for its next commits.
  it.skipIf(!works || type === "btrfs")("opens and notices a copy when the file system is full", async () => {
    const { run, shell } = disk().mount("image");
    await run();
    shell("cp --reflink=never data/volume.plog copy; fallocate -l 8M data/volume.plog");
    shell("fallocate -l 200M large; dd if=/dev/zero of=rest bs=1M || sync");
    expect(await run()).toBe(0);
    shell("dd if=copy of=data/volume.plog bs=1M conv=notrunc");
    expect([await run(), await run()]).toEqual([1, 1]);
  });

  it.skipIf(!works || type === "ext4")("notices a copy that shares its blocks", async () => {
    const { run, shell } = disk().mount("image");
    await run();
    // btrfs shares blocks only between files that agree in the attribute C.
    shell("mkdir copy; chattr +C copy || true; cp -a --reflink=always data/volume.plog copy/");
    expect(await run()).toBe(0);
    shell("cp -a --reflink=always copy/. data/");
    expect([await run(), await run()]).toEqual([1, 1]);
  });
});
