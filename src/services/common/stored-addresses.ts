/** Keeps the addresses of the peers' names in a note, so that a node finds its peers after a restart without a name server. */
import { z } from "zod";
import type { PeerNames } from "../../net/peer-names.ts";
import type { NodeNotes } from "../../node/node-notes.ts";
import { decodeMessage, encodeMessage } from "./node-message.ts";

const NOTE = "addresses";
const noteShape = z.array(z.tuple([z.string(), z.array(z.object({ address: z.string(), family: z.int() }))]));

export function storeAddresses(names: PeerNames, notes: NodeNotes): void {
  let state: "saved" | "saving" | "outdated" = "saved";
  const save = (): void => {
    state = "saving";
    // The note is only a hint, so a full store is no error.
    notes.save(NOTE, encodeMessage(names.known), () => {
      if (state === "outdated") save();
      else state = "saved";
    });
  };
  notes.read(NOTE, (note) => {
    const hasNews = names.known.length > 0;
    for (const [host, addresses] of (note && decodeMessage(noteShape, note)) ?? []) names.recall(host, addresses);
    names.onChange = () => {
      if (state === "saved") save();
      else state = "outdated";
    };
    if (hasNews) save();
  });
}
