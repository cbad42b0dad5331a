/** The first line of a script, which can name its language and flags: `#!lua flags=no-writes`. */

export const READ_ONLY = "ERR Write commands are not allowed from read-only scripts.";

/** For EVAL_RO and EVALSHA_RO: a script with a shebang must have the flag no-writes. */
export const NOT_READ_ONLY = "ERR Can not execute a script with write flag using *_ro command.";

const FLAGS: ReadonlySet<string> = new Set([
  ...["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"],
]);

export interface Shebang {
  /** Null: the line is valid or absent. */
  readonly error: string | null;
  readonly isReadOnly: boolean;
  /** The script has a shebang without the flag no-writes. */
  readonly mayWrite: boolean;
  /** It has the flag allow-oom. Null without a shebang. */
  readonly allowsOom: boolean | null;
  /** The script with its shebang replaced by an empty line, so that errors name the right line. */
  readonly text: Uint8Array;
}

export function readShebang(text: Uint8Array): Shebang {
  const none = { error: null, isReadOnly: false, mayWrite: false, allowsOom: null, text };
  if (text[0] !== 0x23 || text[1] !== 0x21) return none;
  const end = text.indexOf(0x0a);
  if (end < 0) return { ...none, error: "ERR Invalid script shebang" };
  const [engine = "", ...options] = Buffer.from(text.subarray(0, end)).toString("latin1").split(" ").filter(Boolean);
  if (engine !== "#!lua") return { ...none, error: `ERR Unexpected engine in script shebang: ${engine}` };
  const wrong = options.find((option) => !option.startsWith("flags="));
  if (wrong !== undefined) return { ...none, error: `ERR Unknown lua shebang option: ${wrong}` };
  const flags = options.flatMap((option) => (option === "flags=" ? [] : option.slice("flags=".length).split(",")));
  const unknown = flags.find((flag) => !FLAGS.has(flag));
  if (unknown !== undefined) return { ...none, error: `ERR Unexpected flag in script shebang: ${unknown}` };
  const isReadOnly = flags.includes("no-writes");
  return {
    error: null,
    isReadOnly,
    mayWrite: !isReadOnly,
    allowsOom: flags.includes("allow-oom"),
    text: text.subarray(end),
  };
}
