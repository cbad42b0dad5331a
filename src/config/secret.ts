/** The `secret` with which the nodes of a cluster prove themselves to each other. No message repeats it. */
import { readFileSync, statSync } from "node:fs";
import { decodeText } from "./file-text.ts";
import type { Parsed } from "./units.ts";

const LEAST_CHARACTERS = 16;
const MOST_SECRETS = 3;
const MOST_FILE_BYTES = 16 << 10;

export const SECRET_ADVICE = "give all nodes the same `secret`, such as the output of `openssl rand -hex 24`";

/** Each is accepted, and each is tried. Null stands for the word "none". */
export type Secrets = readonly (string | null)[];

const PLACEHOLDER =
  /\$\{.*\}|\$\(.*\)|\{\{.*\}\}|^\$(?:env:)?[A-Z][A-Z_\d]*$|^\$[a-z_]+$|^%\w+%$|^<.*>$|^`.*`$|^process\.env\b|^openssl /s;
/** A JSON object, or the status of an HTTP response. */
const ERROR_PAGE =
  /^\{\s*"|^(?:HTTP\S* )?[45]\d\d:? [a-z ]+$|^(?:Internal Server Error|Service (?:Temporarily )?Unavailable|Too Many Requests)\.?$/i;
/** Base64 has slashes too, also at its start. But it has capitals in more than one place, and no dots. */
const PATH = /^(?:\.{1,2}|~)[/\\]|^[A-Za-z]:\\|^file:|^[a-z][a-z\d+]*:\/\/|\.(?:txt|key|secret|pem|env)$/;
const isPath = (text: string): boolean =>
  PATH.test(text) ||
  /^[a-z\d._-]*(?:\/[a-z\d._-]+)+$/.test(text) ||
  /^\/(?:run|etc|var|home|mnt|opt|srv|tmp|Users)\//.test(text);

/** Texts that all nodes would agree on, although nobody meant them as the secret. */
const SLIPS: readonly (readonly [isSlip: (entry: string) => boolean, problem: string])[] = [
  [
    (entry) => PLACEHOLDER.test(entry),
    "is a placeholder that nothing has replaced; give the secret itself, or use PLOGDB_SECRET or `secretFile`",
  ],
  [(entry) => ERROR_PAGE.test(entry), "looks like the error of a web service; fetch the secret again"],
  [isPath, "looks like the place of a secret; give the secret itself, or name its file as `secretFile`"],
  [
    (entry) => /^(?:export )?(?:\w+_)?secret\s*[:=]|^-\s|^#\s|\s#(?:\s|$)/i.test(entry),
    "has a name, a dash or a comment beside it; give only the secret",
  ],
  [
    (entry) => entry.split(/[\s;]+/).filter((part) => part === "none" || part.length >= LEAST_CHARACTERS).length > 1,
    "looks like several secrets; put a comma between them",
  ],
  [
    (entry) => /[\p{Cc}\p{Cf}\ufffd]|\\[rn]$|^[“„‘]|[”’]$/u.test(entry),
    "has an invisible character, an escaped line end, or typographic quotes; type it again",
  ],
];

/** Each step of a change of the secret keeps one. A text that a failed job has written to the file does not. */
export function shareSecret(one: Secrets, other: Secrets): boolean {
  return one.some((secret) => secret !== null && other.includes(secret));
}

/**
 * For a program that dials with the secrets of a file. Beside a list that shares none with the last one, that one is tried too,
 * until a node has proved a secret of the new list. The program may simply not have dialled during the middle step of a change.
 */
export function keepingSecrets<Key extends object>(
  read: () => Secrets,
  keyOf: (secret: string) => Key,
): () => readonly ((Key & { readonly onProved: () => void }) | null)[] {
  let kept: Secrets | null = null;
  return () => {
    const next = read();
    if (kept === null || shareSecret(kept, next)) kept = next;
    return Array.from(new Set([...next, ...kept]), (secret) => {
      const onProved = (): void => {
        if (next.includes(secret)) kept = next;
      };
      return secret === null ? null : { ...keyOf(secret), onProved };
    });
  };
}

export function parseSecrets(input: unknown): Parsed<Secrets> {
  const entries = [input].flat().flatMap((one) => (typeof one === "string" ? entriesOf(one) : ""));
  const slip = SLIPS.find(([isSlip]) => entries.some(isSlip));
  if (slip !== undefined) return { ok: false, problem: slip[1] };
  if (entries.length > 1 && entries.some((one) => /^["'[]|["'\]]$/.test(one)))
    return { ok: false, problem: "has a quote or a bracket without its partner; write a list as NEW,OLD" };
  const all = entries.map((one) => (one === "none" ? null : one));
  if (all.length > MOST_SECRETS) return { ok: false, problem: `names at most ${MOST_SECRETS} secrets` };
  if (all.some((one) => one !== null) && all.every((one) => one === null || one.length >= LEAST_CHARACTERS))
    return { ok: true, value: all };
  return {
    ok: false,
    problem: `is a text of at least ${LEAST_CHARACTERS} characters, without a comma; ${SECRET_ADVICE}`,
  };
}

/** A variable can hold a list only as text: `NEW,OLD`, or `[NEW, OLD]` as in a file. A file of variables may keep its quotes. */
function entriesOf(text: string): string[] {
  const whole = text.trim().replace(/^(["'])((?:(?!\1).)*)\1$/s, "$2");
  const inner = /^\[(.*)\]$/s.exec(whole)?.[1] ?? whole;
  return inner.split(",").map((one) => one.trim().replace(/^(["'])(.*)\1$/s, "$2"));
}

/** A file has one secret in each line, or a list. No problem names the path, which can be the secret itself. */
export function readSecrets(path: string): Parsed<Secrets> {
  let bytes: Buffer;
  try {
    if (statSync(path).size > MOST_FILE_BYTES) return { ok: false, problem: "the file is too long for a secret" };
    bytes = readFileSync(path);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "unknown error";
    return { ok: false, problem: `the file cannot be read (${code})` };
  }
  const decoded = decodeText(bytes);
  if ("problem" in decoded) return { ok: false, problem: `the file ${decoded.problem}` };
  const lines = decoded.text.split(/[\r\n]+/).filter((line) => !/^\s*(?:#\s.*|#)?$/.test(line));
  if (lines.length === 0) return { ok: false, problem: "the file is empty" };
  const parsed = parseSecrets(lines);
  if (!parsed.ok) return { ok: false, problem: `the text in the file ${parsed.problem}` };
  const doubt = lines.length > 1 ? doubtAboutLines(lines.map((line) => line.trim())) : null;
  return doubt === null ? parsed : { ok: false, problem: `the file ${doubt}` };
}

/** A title, a label, or a secret behind the sign of a comment. */
const REMARK = /^[#;]|^\/\/[\da-f]+$|^[\w-]+(?::|=[^=])|\s/;
const QUOTED_OR_LIST = /^(["']).*\1$|^\[.*\]$/;
/** `openssl` and `base64` break their lines at these lengths. */
const FULL_LINE = /^(?![\da-f]+$)(?:[A-Za-z\d+/]{64}|[A-Za-z\d+/]{76})$/;

/** Each line is accepted as a secret, so none may be there for another reason. */
function doubtAboutLines(lines: readonly string[]): string | null {
  if (lines.some((line) => REMARK.test(line) && !QUOTED_OR_LIST.test(line)))
    return 'has a line that looks like a remark; begin a comment with "# ", or put the line in quotes if it is a secret';
  const [last = "", ...others] = lines.toReversed();
  if (others.every((line) => FULL_LINE.test(line) && line.length > last.length) && /^[A-Za-z\d+/]+=*$/.test(last))
    return "looks like one secret that is broken into lines; join them, or put each in quotes if they are several";
  return null;
}
