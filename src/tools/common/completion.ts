/**
 * `plogdb completion SHELL`: a script that completes commands, options and words such as on and off. It is made from the
 * declared commands, so it is never outdated. Where none of these fit, the shell completes file names.
 */
import type { Argument, Command } from "commander";
import { CommandError, EXIT } from "./exit.ts";

export const COMPLETION_HELP = `
Load it in the present shell, or add the line to its start file:
  bash   source <(plogdb completion bash)
  zsh    source <(plogdb completion zsh)
  fish   plogdb completion fish | source`;

/** A command with the words that can follow it. */
interface Place {
  /** Words from the program's name on, such as "plogdb cluster". */
  readonly path: string;
  readonly words: readonly Word[];
}

interface Word {
  readonly text: string;
  readonly about: string;
}

export function completionScript(program: Command, shell: string): string {
  const places = placesOf(program, program.name());
  switch (shell) {
    case "bash":
      return bashScript(places);
    case "zsh":
      return `autoload -U +X compinit && compinit\nautoload -U +X bashcompinit && bashcompinit\n${bashScript(places)}`;
    case "fish":
      return fishScript(places);
    default:
      throw new CommandError(EXIT.usage, `there is no completion for ${shell}; use bash, zsh or fish`);
  }
}

function placesOf(command: Command, path: string): readonly Place[] {
  const commands = command.commands.map((one) => ({ text: one.name(), about: one.description() }));
  const options = command.options
    .filter(({ hidden }) => !hidden)
    .flatMap(({ long, description }) => (long ? [{ text: long, about: description }] : []));
  const values = command.registeredArguments.flatMap(valuesOf);
  const words = [...commands, ...values, ...options, { text: "--help", about: "show commands and options" }];
  return [{ path, words }, ...command.commands.flatMap((one) => placesOf(one, `${path} ${one.name()}`))];
}

/** An argument named "on|off" has these two values. */
function valuesOf(argument: Argument): readonly Word[] {
  const values = argument.name().split("|");
  return values.length < 2 ? [] : values.map((text) => ({ text, about: "" }));
}

/** The script offers the words of the longest known command with which the typed line begins. */
function bashScript(places: readonly Place[]): string {
  const cases = places
    .filter(({ path }) => path.includes(" "))
    .map(({ path }) => `      ${quoted(path)}) place=${quoted(path)} ;;`);
  const words = places.map(
    ({ path, words: all }) => `    ${quoted(path)}) words=${quoted(all.map(({ text }) => text).join(" "))} ;;`,
  );
  return `_plogdb() {
  local line=plogdb place=plogdb words="" index
  for ((index = 1; index < COMP_CWORD; index++)); do
    line="$line \${COMP_WORDS[index]}"
    case "$line" in
${cases.join("\n")}
    esac
  done
  case "$place" in
${words.join("\n")}
  esac
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}")
}
complete -o default -F _plogdb plogdb
`;
}

function fishScript(places: readonly Place[]): string {
  const lines = places.flatMap(({ path, words }) => {
    const [, ...commands] = path.split(" ");
    const next = places.filter((one) => one.path.startsWith(`${path} `)).map((one) => one.path.split(" ").at(-1));
    const conditions = commands.map((word) => `__fish_seen_subcommand_from ${word}`);
    if (next.length > 0) conditions.push(`not __fish_seen_subcommand_from ${[...new Set(next)].join(" ")}`);
    const condition = conditions.length === 0 ? "true" : conditions.join("; and ");
    return words.map(({ text, about }) => {
      const what = text.startsWith("--") ? `-l ${text.slice(2)}` : `-f -a ${text}`;
      return `complete -c plogdb -n ${quoted(condition)} ${what} -d ${quoted(about)}`;
    });
  });
  return `${lines.join("\n")}\n`;
}

/** Quotes a text for any of the three shells. */
function quoted(text: string): string {
  return `'${text.replaceAll("'", "’")}'`;
}
