/** What `plogdb doctor` says about one property of the machine. */

export interface Finding {
  readonly about: string;
  /** note: it works, but worse than it could. unknown: the property cannot be determined on this machine. */
  readonly level: "ok" | "note" | "problem" | "unknown";
  readonly text: string;
  /** What to change; empty if nothing. */
  readonly action: string;
}

type Judge = (about: string, text: string, action?: string) => Finding;

function judge(level: Finding["level"]): Judge {
  return (about, text, action = "") => ({ about, level, text, action });
}

export const ok = judge("ok");
export const note = judge("note");
export const problem = judge("problem");
export const unknown = judge("unknown");
