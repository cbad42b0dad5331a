// Goal: a store writes only to what is empty or its own, and only on the disk that its user means. Method: image files
// from the real formatting programs, the text of Linux's own tables, and a mount namespace with its own /dev and /etc.
import { execFileSync, spawnSync } from "node:child_process";
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, it } from "vitest";
import { openStore, type StoreOptions } from "../../src/api/storage.ts";
import { mountOf, pointsInFstab } from "../../src/storage/places/mounts.ts";
import { doubtOf, mistakeOf } from "../../src/storage/places/place.ts";
import { slipIn } from "../../src/storage/places/slips.ts";
import { deviceDetails, kindOf } from "../../src/tools/disk/measure/facts.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const MIB = 2 ** 20;

function image(bytes: number): string {
  const path = join(temporaryDirectory(), "disk.img");
  writeFileSync(path, "");
  truncateSync(path, bytes);
  return path;
}

function writeAt(path: string, offset: number, text: string): void {
  const fd = openSync(path, "r+");
  writeSync(fd, text, offset, "latin1");
  closeSync(fd);
}

async function useAsStore(path: string, value: string | Buffer = "value"): Promise<void> {
  const store = await openStore({ path, size: "16MiB" });
  await store.put("key", value);
  await store.close();
}

async function expectRefusal(path: string, content: string, options: Partial<StoreOptions> = {}): Promise<void> {
  const state = (): unknown => [statSync(path).size, statSync(path, { bigint: true }).mtimeNs];
  const before = state();
  await expect(openStore({ path, size: "16MiB", ...options })).rejects.toMatchObject({
    code: "foreign",
    message: expect.stringContaining(content) as string,
  });
  expect(state()).toEqual(before);
}

describe("other data", () => {
  for (const [content, program, ...flags] of [
    ["btrfs", "mkfs.btrfs", "-qfK"],
    ["XFS", "mkfs.xfs", "-qfK"],
    ["ext4", "mkfs.ext4", "-qF", "-Enodiscard"],
    ["swap", "mkswap"],
  ] as const) {
    it.runIf(spawnSync(program, ["-V"]).status === 0).each(["a new disk", "a former volume"])(
      `of ${program} stay as they are on %s`,
      async (disk) => {
        const path = image(320 * MIB);
        if (disk === "a former volume") await useAsStore(path);
        execFileSync(program, [...flags, path], { stdio: "ignore" });
        await expectRefusal(path, content);
      },
    );
  }

  it.each([
    [32 * MIB, 4096],
    [32 * MIB, 21 * MIB + 5],
    [32 * MIB + 100, 32 * MIB + 99],
    [8192 * MIB, 3333 * MIB],
    [MIB, 70_000],
  ])("are found in a file of %i bytes at %i, before it is enlarged or allocated", async (bytes, offset) => {
    const path = image(bytes);
    writeAt(path, offset, "x");
    for (const options of [{}, { preallocate: true }, { durability: "device" }] as const)
      await expectRefusal(path, "contains data", options);
  });

  it("are found behind an intact superblock", async () => {
    const path = image(16 * MIB);
    await useAsStore(path);
    writeAt(path, 4096, "\xfc\x4e\x2b\xa9");
    await expectRefusal(path, "RAID");
  });

  it("are not confused with values, or with a damaged superblock", async () => {
    let imitations = 0;
    for (let shift = 0; shift < 8; shift++) {
      const path = image(16 * MIB);
      const value = Buffer.alloc(200_000, "_BHRfS_M").subarray(shift);
      await useAsStore(path, value);
      if (readFileSync(path).toString("latin1", 65_600, 65_608) === "_BHRfS_M") imitations++;
      writeAt(path, 0, "\0".repeat(4096));
      const store = await openStore({ path, size: "32MiB" });
      expect(value.equals((await store.get("key")) ?? Buffer.of())).toBe(true);
      await store.close();
    }
    expect(imitations).toBeGreaterThan(0);
  });
});

describe("the place of a store", () => {
  const mounts = [
    "22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw",
    "23 22 0:5 / /dev rw - devtmpfs udev rw",
    "24 22 0:6 / /run rw - tmpfs tmpfs rw",
    "30 22 0:40 / /data rw - tmpfs tmpfs rw",
    "31 30 8:17 / /data/my\\040disk rw - xfs /dev/sdb1 rw",
    "32 22 8:33 / /mnt/new rw - xfs /dev/sdc1 rw",
  ].join("\n");
  const points = pointsInFstab(
    "#/dev/x /old ext4\n UUID=1\t/srv/a\\040b xfs nofail\nLABEL=n /mnt/new xfs\ntmpfs /tmp tmpfs\n/s none swap",
  );

  it("is found among all mounts", () => {
    expect(mountOf("/database", mounts)).toMatchObject({ type: "ext4", options: ["rw", "relatime"] });
    expect(mountOf("/data", mounts)).toMatchObject({ type: "tmpfs" });
    expect(mountOf("/data/my disk/n1", mounts)).toMatchObject({ type: "xfs", source: "/dev/sdb1" });
  });

  it("is a mistake if its disk is absent", () => {
    const wrong = ["/dev/sdx", "/dev/mapper", "/srv/a b", "/srv/a b/n1", "/run/media/ann/usb"];
    const right = ["/dev/shm/n1", "/devices", "/srv/a bc", "/old", "/tmp/n1", "/mnt/new/n1", "/mnt/nwe"];
    expect([...wrong, ...right].filter((place) => mistakeOf(place, mountOf(place, mounts), points) !== null)).toEqual(
      wrong,
    );
    expect(right.filter((place) => doubtOf(place, mountOf(place, mounts)) !== null)).toEqual(["/mnt/nwe"]);
  });

  it.each([
    ["DIR/disk1 DIR/disk2", "several paths"],
    ["DIR/disk1,DIR/disk2", "several paths"],
    ["DIR/disk1:DIR/disk2", "several paths"],
    ["DIR/disk1 - DIR/disk2", "several paths"],
    ["DIR/disk1 ./disk2", "several paths"],
    ["DIR/disk1, disk2", "several paths"],
    ["DIR/disk1/data DIR/disk2/data", "several paths"],
    ["DIR/disk1\r", "invisible"],
    ["DIR/“disk1”", "quotes"],
    ["DIR/disk*", "pattern"],
    ["DIR/disk[12]", "pattern"],
    ["DIR/disk{1,2}/data", "pattern"],
    ["DIR/~/data", "not expanded"],
    ["DIR/$DATA/n1", "not expanded"],
    ["DIR/undefined/data", "the program lacks"],
  ])("is refused with the slip %j, and no path of the list is created", async (typed, cause) => {
    const dir = temporaryDirectory();
    for (const disk of ["disk1", "disk2"]) mkdirSync(join(dir, disk));
    const slip = typed.replaceAll("DIR", dir);
    const opening = openStore({ path: [join(dir, "sound"), slip], size: "16MiB" });
    await expect(opening).rejects.toMatchObject({ code: "bad-path", message: expect.stringContaining(cause) });
    expect(readdirSync(dir, { recursive: true }).sort()).toEqual(["disk1", "disk2"]);
    mkdirSync(slip, { recursive: true });
    await useAsStore(slip);
  });

  it.each(["my data", "data~", "Müller, Ann", "ann's", "2027-01-04T10:00:00", "a-b/c.d (2)", "50%"])(
    "may be called %j",
    (name) => {
      expect(slipIn(join(temporaryDirectory(), name))).toBeNull();
    },
  );

  it.runIf(spawnSync("unshare", ["--mount", "true"]).status === 0)(
    "needs a disk in a folder for mount points, or a volume",
    () => {
      const dir = temporaryDirectory();
      const program = `
      import { openStore } from ${JSON.stringify(new URL("../../dist/api/storage.js", import.meta.url))};
      for (const name of ["empty", "empty/n1", "missing", "disk/n1", "meant"])
        console.log(await openStore({ path: "/run/media/" + name, size: "8MiB" }).then((store) => store.close(), String));`;
      const script = `set -e; mkdir -p media/empty media/disk media/meant; touch media/meant/volume.plog
      mount --bind . /run; mount --bind media/disk /run/media/disk; "$@"; ls media media/empty`;
      const words = ["--mount", "sh", "-c", script, "sh", process.execPath, "--input-type=module", "-e", program];
      expect(spawnSync("unshare", words, { cwd: dir, encoding: "utf8" }).stdout).toMatch(
        /^(.*no disk is mounted.*\n){3}(undefined\n){2}media:\ndisk\nempty\nmeant\n\nmedia.empty:\n$/,
      );
    },
  );

  it("is refused behind a broken link", async () => {
    const dir = temporaryDirectory();
    symlinkSync(join(dir, "absent"), join(dir, "link"));
    await expect(useAsStore(join(dir, "link/n1"))).rejects.toThrow("which does not exist");
  });

  it.runIf(spawnSync("unshare", ["--mount", "true"]).status === 0)("is checked against the real machine", () => {
    const dir = temporaryDirectory();
    const program = `
      import { openStore } from ${JSON.stringify(new URL("../../dist/api/storage.js", import.meta.url))};
      for (const path of ["/dev/sdx", "devices/sdx", "/dev", "absent", "absent/n1", "read-only", "memory"])
        console.log(await openStore({ path, size: "8MiB" }).then((store) => store.close(), String));`;
    const script = `set -e; mkdir absent memory read-only; ln -s /dev devices
      mount -t tmpfs -o ro none read-only; for place in memory /dev /etc; do mount -t tmpfs none $place; done
      mknod /dev/null c 1 3; echo "UUID=1 $PWD/absent xfs nofail" >/etc/fstab; "$@"; find /dev absent -mindepth 1`;
    const words = ["--mount", "sh", "-c", script, "sh", process.execPath, "--input-type=module", "-e", program];
    const { stdout, stderr } = spawnSync("unshare", words, { cwd: dir, encoding: "utf8" });
    expect(stdout).toMatch(/^(.*no device.*\n){3}(.*not mounted.*\n){2}.*ReadWritePaths.*\nundefined\n\/dev\/null\n$/);
    expect(stderr).toContain("volume.plog is in memory");
  });
});

it.each([
  ["vda", "virtual"],
  ["sda", "rotating"],
])("takes encrypted LVM on %s for a %s disk", (name, kind) => {
  const sys = temporaryDirectory();
  const at = (path: string): string => {
    mkdirSync(dirname(join(sys, path)), { recursive: true });
    return join(sys, path);
  };
  writeFileSync(at("dm-1/queue/rotational"), "1\n");
  writeFileSync(at(`${name}/${name}2/partition`), "2\n");
  symlinkSync(at("dm-0"), at("dm-1/slaves/dm-0"));
  symlinkSync(at(`${name}/${name}2`), at(`dm-0/slaves/${name}2`));
  expect(kindOf(deviceDetails(at("dm-1")))).toBe(kind);
});
