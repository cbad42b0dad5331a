/** The report of a node with a complete copy, as far as the judgement of copies reads it. */
import type { CopyReport } from "../../src/services/monitoring/copies.ts";

export const COMPLETE: CopyReport = {
  state: "serving",
  mode: "voter",
  loss: { open: false, restoring: false },
  corruptKeys: 0,
  catchUp: { backlog: 0, ageMs: 0, keysFetched: 0, isDone: true, lacksKeys: false, lacksSlots: false },
  peers: ["n1", "n2", "n3"].map((node) => ({ node, state: "ready", detail: "" })),
};

export const BEHIND: CopyReport = { ...COMPLETE, catchUp: { ...COMPLETE.catchUp, isDone: false } };
export const LACKING: CopyReport = { ...COMPLETE, catchUp: { ...BEHIND.catchUp, lacksKeys: true } };
