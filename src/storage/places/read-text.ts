/** Reads the files in which Linux describes the machine. */
import { readFileSync } from "node:fs";

/** Null: this machine has no such file. */
export function readText(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return null;
  }
}
