/** A call as JSON data, for its way to another node (H1). Only the texts of scripts need another form. */
import { packedBytesOf } from "../../buffers/kept-buffers.ts";
import type { PortableCall, PortablePart } from "../../redis/calls/program.ts";
import type { ScriptCall } from "../../redis/calls/script-call.ts";
import type { ScriptCache } from "../../redis/scripts/script-cache.ts";

type Plain = Exclude<PortablePart, { readonly script: ScriptCall }>;
/** Null: the text is in the cache. */
type PackedPart = Plain | { readonly script: Omit<ScriptCall, "text"> & { readonly text: string | null } };

export type PackedCall = PortableCall<PackedPart>;

function withParts<From, To>(call: PortableCall<From>, convert: (part: From) => To): PortableCall<To> {
  return { ...call, programs: call.programs.map((program) => ({ ...program, parts: program.parts.map(convert) })) };
}

/** Leaves out the texts of `cache` that all nodes have been sent. */
export function packCall(call: PortableCall, cache: ScriptCache | null): PackedCall {
  return withParts(call, (part): PackedPart => {
    if (!("script" in part)) return part;
    const { sha, text } = part.script;
    const known = cache?.find(sha);
    const isKnown = known?.isShared === true && known.text === text;
    return { script: { ...part.script, text: isKnown ? null : Buffer.from(text).toString("latin1") } };
  });
}

/** Null: the cache lacks a text. */
export function unpackCall(packed: PackedCall, cache: ScriptCache): PortableCall | null {
  let isWhole = true;
  const call = withParts(packed, (part): PortablePart => {
    if (!("script" in part)) return part;
    const { sha, text: given } = part.script;
    const text = given === null ? cache.get(sha) : packedBytesOf(given, "latin1");
    isWhole &&= text !== null;
    return { script: { ...part.script, text: text ?? new Uint8Array(0) } };
  });
  return isWhole ? call : null;
}
