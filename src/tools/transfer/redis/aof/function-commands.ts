/** What the subcommands of FUNCTION in an append-only file do to its libraries. The file has only those that succeeded. */
import { librariesOfDump } from "../../../../redis/rdb/libraries.ts";
import { nameOfLibrary } from "../../backup/libraries.ts";
import { BadCommand, type LoggedCommand } from "./command-reader.ts";
import type { ReplayedKeys } from "./keyspace.ts";

export function changeLibraries({ libraries }: ReplayedKeys, command: LoggedCommand): void {
  const [subcommand, last] = [command.option(1), command.words.length - 1];
  if (subcommand === "flush") libraries.clear();
  else if (subcommand === "delete") libraries.delete(command.key(2));
  else if (subcommand === "load") libraries.set(nameOfLibrary(command.key(last)), command.key(last));
  else if (subcommand === "restore") {
    const codes = librariesOfDump(command.bytes(2));
    if ("error" in codes) throw new BadCommand(`fails (${codes.error})`);
    if (command.option(last) === "flush") libraries.clear();
    for (const code of codes) libraries.set(nameOfLibrary(code), code);
  } else throw new BadCommand("has an unknown subcommand");
}
