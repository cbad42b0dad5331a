/** The system calls of jobs that have failed, with their addresses. */
import { getSystemErrorMap } from "node:util";
import { CommandError, EXIT } from "../../common/exit.ts";
import { BadBlocks } from "../bad-blocks.ts";
import type { BadRange, Operation } from "./results.ts";

type Place = Pick<BadRange, "offset" | "bytes">;

export function textOfErrno(errno: number): string {
  return getSystemErrorMap().get(-errno)?.join(": ") ?? `error ${errno}`;
}

/** It counts also if the user has stopped the run. */
export class SystemCallError extends CommandError {}

/** A flush stands for every call without an address. */
export function failureOf(operation: Operation, path: string, { offset, bytes }: Place, errno: number): CommandError {
  const what =
    operation === "flush" ? `I/O on ${path}` : `the ${operation} of ${bytes} bytes at byte ${offset} of ${path}`;
  return new SystemCallError(EXIT.io, `${what} failed: ${textOfErrno(errno)}`);
}

/** The failed reads and writes of one disk. */
export class Failures {
  readonly #files = new Map<string, BadBlocks>();

  get total(): number {
    return [...this.#files.values()].reduce((sum, { total }) => sum + total, 0);
  }

  add(operation: Operation, path: string, { offset, bytes }: Place, errno: number): void {
    if (operation === "flush") return;
    const blocks = this.#files.getOrInsertComputed(path, () => new BadBlocks());
    blocks.add(offset, bytes, `the ${operation} failed (${textOfErrno(errno)})`);
  }

  ranges(): (BadRange & { readonly file: string })[] {
    return [...this.#files].flatMap(([file, blocks]) => blocks.ranges().map((range) => ({ file, ...range })));
  }
}
