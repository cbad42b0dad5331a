/** Writes replies that are given as data. Replies to reads and writes call the writer directly, which costs less. */
import type { ReplyWriter } from "../resp/reply-writer.js";

/** Bytes and text become bulk strings, and objects become maps. */
export type ReplyData =
  | string
  | number
  | null
  | Uint8Array
  | readonly ReplyData[]
  | { readonly [name: string]: ReplyData };

export function writeData(out: ReplyWriter, data: ReplyData): void {
  if (data === null) out.null();
  else if (typeof data === "string") out.text(data);
  else if (typeof data === "number") out.integer(data);
  else if (data instanceof Uint8Array) out.bulk(data);
  else if (Array.isArray(data)) {
    out.array(data.length);
    for (const item of data as readonly ReplyData[]) writeData(out, item);
  } else {
    const fields = Object.entries(data);
    out.map(fields.length);
    for (const [name, value] of fields) {
      out.text(name);
      writeData(out, value);
    }
  }
}
