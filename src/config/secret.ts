/** The `secret` with which the nodes of a cluster prove themselves to each other. No message repeats it. */
import type { Parsed } from "./units.ts";

const LEAST_CHARACTERS = 16;
const MOST_SECRETS = 3;

export const SECRET_ADVICE = "give all nodes the same `secret`, such as the output of `openssl rand -hex 24`";

/** A node dials with the first one, and accepts each. Null stands for the word "none". */
export type Secrets = readonly (string | null)[];

export function parseSecrets(input: unknown): Parsed<Secrets> {
  const all = [input]
    .flat()
    .flatMap((one) => (typeof one === "string" ? entriesOf(one) : ""))
    .map((one) => (one === "none" ? null : one));
  if (all.length > MOST_SECRETS) return { ok: false, problem: `names at most ${MOST_SECRETS} secrets` };
  if (all.some((one) => one !== null) && all.every((one) => one === null || one.length >= LEAST_CHARACTERS))
    return { ok: true, value: all };
  return {
    ok: false,
    problem: `is a text of at least ${LEAST_CHARACTERS} characters, without a comma; ${SECRET_ADVICE}`,
  };
}

/** A variable can hold a list only as text: `OLD,NEW`, or `[OLD, NEW]` as in a file. */
function entriesOf(text: string): string[] {
  const inner = /^\[(.*)\]$/s.exec(text.trim())?.[1] ?? text;
  return inner.split(",").map((one) => one.trim().replace(/^(["'])(.*)\1$/s, "$2"));
}
