// Turns the results of API calls into texts, which tests compare.
import { StoreError } from "../../src/api/storage.ts";

/** "ok", or the code of the error. */
export function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => "ok",
    (error: unknown) => (error instanceof StoreError ? error.code : String(error)),
  );
}

export function text(value: Uint8Array | null | undefined): string | null | undefined {
  return value instanceof Uint8Array ? Buffer.from(value).toString() : value;
}
