/**
 * Limits on the work of one command. Commands run on the event loop of the node, so each checks the size of its job
 * before it begins. `instead` completes the advice "use ...".
 */
import { LimitError } from "../../../values/errors.js";

/** Elements that a command returns, sorts or combines. */
const MAX_ELEMENTS = 2 ** 20;
const MAX_MIB = 64;

export function checkElements(count: number, instead: string): void {
  if (count > MAX_ELEMENTS)
    throw new LimitError(`the command would process more than ${MAX_ELEMENTS} elements; use ${instead}`);
}

/** For commands that can use the same stored bytes many times. The executor limits only the bytes that they load. */
export function checkBytes(parts: readonly ({ readonly length: number } | undefined)[], instead: string): void {
  let bytes = 0;
  for (const part of parts) bytes += part?.length ?? 0;
  if (bytes > MAX_MIB * 2 ** 20)
    throw new LimitError(`the command would process more than ${MAX_MIB} MiB; use ${instead}`);
}
