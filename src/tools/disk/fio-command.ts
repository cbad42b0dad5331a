/** A command that also takes fio's options. They keep their order, because each --name begins a job. */
import { Command, type ParseOptionsResult } from "commander";
import { formOfFioOption } from "./measure/fio-options.ts";
import type { FioOption } from "./measure/job-file.ts";

/** fio takes one dash too. */
const OPTION = /^--?([a-z][\w-]+)(?:=(.*))?$/s;

export class CommandWithFioOptions extends Command {
  override parseOptions(words: string[]): ParseOptionsResult {
    const isOwn = (name: string): boolean => name === "help" || this.options.some(({ long }) => long === `--${name}`);
    const names = words.flatMap((word) => OPTION.exec(word)?.[1] ?? []);
    const isSubcommand = this.commands.some((command) => command.name() === words[0]);
    const hasChecksum = words.some((word) => /^--verify=(?!write$|check$)/.test(word));
    if (isSubcommand || !(hasChecksum || names.some((name) => !isOwn(name) && formOfFioOption(name) !== null)))
      return super.parseOptions(words);
    const [own, ofFio]: [string[], FioOption[]] = [[], []];
    for (let at = 0; at < words.length; at++) {
      const [word = "", next = "-"] = words.slice(at);
      const [, name, value] = OPTION.exec(word) ?? [];
      const form = formOfFioOption(name ?? "");
      // An option that both know, such as --size, has fio's meaning here.
      if (name === undefined || (form === null && isOwn(name))) own.push(word);
      else if (value !== undefined) ofFio.push([name, value]);
      else if (form === "flag" ? /^[01]$/.test(next) : !next.startsWith("-")) ofFio.push([name, words[++at] ?? ""]);
      else ofFio.push([name, form === "flag" ? "1" : ""]);
    }
    this.setOptionValue("fioOptions", ofFio);
    return super.parseOptions(own);
  }
}
