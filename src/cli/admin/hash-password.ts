/** `plogdb hash-password`: reads a password from stdin and prints its hash for a configuration file. */
import { hashPassword } from "../../config/index.ts";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.ts";
import { passwordIn } from "../../tools/common/secrets.ts";

/** The longest argument that a node, like Redis, accepts before the login. */
const MAX_BYTES = 16 * 1024;

/** Removes the line end. Exit code 2 if the input is empty. */
async function readPassword(input: AsyncIterable<Buffer | string>): Promise<string> {
  let text = "";
  for await (const chunk of input) {
    text += Buffer.from(chunk).toString("latin1");
    if (text.length > MAX_BYTES + "\r\n".length) break;
  }
  const password = passwordIn(text, "stdin");
  if (password.length > MAX_BYTES) throw new CommandError(EXIT.usage, `a password has at most ${MAX_BYTES} bytes`);
  if (password === "") throw new CommandError(EXIT.usage, "stdin is empty; write the password to it");
  return password;
}

export async function hashFromStdin(): Promise<ExitCode> {
  process.stdout.write(`${await hashPassword(await readPassword(process.stdin))}\n`);
  return EXIT.ok;
}
