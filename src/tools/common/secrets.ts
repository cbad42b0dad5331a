/** Reads passwords and keys from files, and keeps passwords that were typed in a wrong place out of messages. */
import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { CommandError, errorCodeOf, EXIT } from "./exit.ts";
import { doubtAboutPassword } from "../../config/doubts.ts";

/** The error does not repeat the path, which can be the secret itself. */
export function readSecretFile(option: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new CommandError(EXIT.usage, `the file after ${option} cannot be read (${errorCodeOf(error)})`);
  }
}

/** The content without its last line end, with one character per byte. */
export function readPasswordFile(option: string, path: string): string {
  return passwordIn(readSecretFile(option, path).toString("latin1"), `the file after ${option}`);
}

/** Removes the last line end, and warns of what else an editor may have added. */
export function passwordIn(text: string, source: string): string {
  const password = text.replace(/\r?\n$/, "");
  const doubt = doubtAboutPassword(password);
  if (doubt !== null) process.stderr.write(`plogdb: warning: the password in ${source} ${doubt}\n`);
  return password;
}

/** Throws a CommandError. */
export function secureContextOf(options: SecureContextOptions): SecureContext {
  try {
    return createSecureContext(options);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new CommandError(EXIT.usage, `the client certificate must be in PEM, with its own unencrypted key (${why})`);
  }
}

/** Forms of an argument with a password: what stands before it, the password, and what follows it. */
const WITH_PASSWORD = [
  /(password=|^--[\w-]*(?:pass|auth|secret)\w*=|^-a)(.+)()/is,
  /:\/\/[^:]*(:)(.+)(@)/s,
  /:\/(\/)(.+)(@)/s,
  /(:)(.+)(@)/s,
];

/** Hides the passwords that a message repeats from `words`, the arguments of the command. */
export function withoutPasswords(message: string, words: readonly string[]): string {
  let text = message;
  for (const word of words) {
    const [, before = "", password, after = ""] = WITH_PASSWORD.find((form) => form.test(word))?.exec(word) ?? [];
    if (password === undefined) continue;
    for (const shown of [password, JSON.stringify(password).slice(1, -1), password.replaceAll(/\/+/g, "/")]) {
      text = text.replaceAll(`${before}${shown}${after}`, `${before}***${after}`);
    }
  }
  return text;
}
