// @ts-check
// A disk that can stop completing its flushes, while its node runs on.
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compileLibrary } from "../lib/slow-clock.mjs";

export class StalledDisk {
  #switch;
  /** The words of a program that runs a node on this disk. */
  enter;

  /** @param {string} dir for the library and its switch */
  constructor(dir) {
    this.#switch = join(dir, "stalled");
    const library = compileLibrary(join(import.meta.dirname, "stalled-disk.c"), dir);
    const libraries = `${library} ${process.env["LD_PRELOAD"] ?? ""}`;
    this.enter = ["env", `LD_PRELOAD=${libraries}`, `STALLED_DISK_SWITCH=${this.#switch}`];
  }

  stall() {
    writeFileSync(this.#switch, "");
  }

  resume() {
    rmSync(this.#switch);
  }
}
