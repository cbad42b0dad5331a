/** Writes replies that are given as data. Replies to reads and writes call the writer directly, which costs less. */
import type { ReplyWriter } from "../resp/reply-writer.ts";

/** Bytes and text become bulk strings, and objects become maps. A function writes any other reply. */
export type ReplyData =
  | string
  | number
  | bigint
  | null
  | Uint8Array
  | readonly ReplyData[]
  | { readonly [name: string]: ReplyData }
  | ((out: ReplyWriter) => void);

/** `strings`: "text" is encoded as UTF-8, and "latin1" has one character per byte. */
export function writeData(out: ReplyWriter, data: ReplyData, strings: "text" | "latin1" = "text"): void {
  if (data === null) out.null();
  else if (typeof data === "string") out[strings](data);
  else if (typeof data === "number") out.integer(data);
  else if (typeof data === "bigint") out.integerDigits(String(BigInt.asIntN(64, data)));
  else if (typeof data === "function") data(out);
  else if (data instanceof Uint8Array) out.bulk(data);
  else if (Array.isArray(data)) {
    out.array(data.length);
    for (const item of data as readonly ReplyData[]) writeData(out, item, strings);
  } else {
    const fields = Object.entries(data);
    out.map(fields.length);
    for (const [name, value] of fields) {
      out[strings](name);
      writeData(out, value, strings);
    }
  }
}

export function setOf(texts: readonly string[]): ReplyData {
  return (out) => {
    out.set(texts.length);
    for (const text of texts) out.text(text);
  };
}
