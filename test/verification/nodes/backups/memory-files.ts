/** As much of `node:fs` as a backup uses, in memory. Every directory can be used, and no call takes time. */
import { constants } from "node:fs";
import { basename, dirname } from "node:path";

/** Returns the result of `make` as a promise of the caller's realm. */
export type Promising = <T>(make: () => T) => Promise<T>;

export class MemoryFiles {
  readonly sync: object;
  readonly promises: object;
  /** The contents never change in place, so a link can share them. */
  readonly #files = new Map<string, Buffer>();

  constructor(promising: Promising) {
    const promised = (calls: Record<string, (...all: never[]) => unknown>): object =>
      Object.fromEntries(
        Object.entries(calls).map(([name, call]) => [name, (...all: never[]) => promising(() => call(...all))]),
      );
    const files = this.#files;
    const list = (directory: string): string[] =>
      [...files.keys()].filter((path) => dirname(path) === directory).map((path) => basename(path));
    const write = (path: string, content: Uint8Array | string): void => void files.set(path, Buffer.from(content));
    const remove = (path: string): void => void files.delete(path);
    const link = (from: string, to: string): void => void files.set(to, this.read(from));
    const stat = (path: string) => (files.has(path) ? { size: this.read(path).length, mode: 0o600 } : undefined);
    const nothing = (): void => undefined;
    const open = (path: string, flags: string | number): object => {
      if (flags === "w" || flags === "wx") write(path, "");
      return promised({
        writeFile: (content: Uint8Array | string) => write(path, content),
        write: (content: Uint8Array, from: number, length: number, at: number) => {
          write(path, Buffer.concat([this.read(path).subarray(0, at), content.subarray(from, from + length)]));
          return { bytesWritten: length };
        },
        read: (into: Buffer, from: number, length: number, at: number) => ({
          bytesRead: this.read(path).copy(into, from, at, at + length),
        }),
        truncate: (length: number) => write(path, this.read(path).subarray(0, length)),
        sync: nothing,
        close: nothing,
      });
    };
    const rename = (from: string, to: string): void => {
      link(from, to);
      remove(from);
    };
    this.promises = promised({ open, link, rename, stat, readdir: list, rm: remove, chmod: nothing });
    this.sync = {
      constants,
      existsSync: (path: string) => files.has(path),
      readFileSync: (path: string, encoding?: "utf8") => (encoding ? this.read(path).toString() : this.read(path)),
      mkdirSync: (path: string) => write(path, ""), // only a claim is made this way, and only its name is looked at
      readdirSync: list,
      rmSync: remove,
      statSync: stat,
      writeFileSync: write,
    };
  }

  read(path: string): Buffer {
    const content = this.#files.get(path);
    if (content === undefined) throw Object.assign(new Error(`${path} does not exist`), { code: "ENOENT" });
    return content;
  }

  clear(): void {
    this.#files.clear();
  }
}
