/** What a call takes from its caller at once, because it needs it later: the async context, and the contents of buffers. */
import { AsyncResource } from "node:async_hooks";
import { packedCopy } from "../buffers/kept-buffers.ts";

export type InContext = <Result>(run: () => Result) => Result;

/** The result runs functions in the present context, as AsyncLocalStorage sees it. Queues and timers have that of others. */
export function callersContext(): InContext {
  const resource = new AsyncResource("plogdb");
  return (run) => resource.runInAsyncScope(run);
}

/** A copy of bytes, of the same class. Anything else is returned as it is. */
export function copied<Given>(given: Given): Given {
  if (given instanceof ArrayBuffer) return given.slice(0) as Given; // each cast keeps the class
  if (!ArrayBuffer.isView(given)) return given;
  if (Buffer.isBuffer(given)) return packedCopy(given) as Given;
  const View = given.constructor as new (buffer: ArrayBufferLike) => Given;
  return new View(given.buffer.slice(given.byteOffset, given.byteOffset + given.byteLength));
}
