/** Encodes the messages of Pub/Sub. */
import { ReplyWriter } from "../../redis/resp/reply-writer.js";
import type { Delivery } from "../../services/notifications/subscriptions.js";

/** Not the writer of replies, because a message can be published in the middle of a reply. */
const out = new ReplyWriter();

export function encodeMessage(delivery: Delivery, { resp3 }: { readonly resp3: boolean }): Uint8Array {
  const { kind, pattern, channel, message, encodings } = delivery;
  const known = encodings[Number(resp3)];
  if (known !== undefined) return known;
  const names =
    pattern === null ? [kind === "shard" ? "smessage" : "message", channel] : ["pmessage", pattern, channel];
  out.resp3 = resp3;
  out.push(names.length + 1);
  for (const name of names) out.bulk(Buffer.from(name, "latin1"));
  out.bulk(message);
  return (encodings[Number(resp3)] = out.take());
}
