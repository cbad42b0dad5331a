/** Reads the commands of an append-only file. Every byte must belong to a command or to an annotation. */
import type { RdbBytes } from "../rdb/bytes.js";

const LONGEST_LINE = 1024;
const LONGEST_OPTION = 100;

/** A command has no effect that can be computed. */
export class BadCommand extends Error {
  override readonly name = "BadCommand";
}

/** The methods take the index of a word, where 0 is the name. They throw BadCommand. */
export class LoggedCommand {
  readonly words: readonly Buffer[];
  /** In lower case. */
  readonly name: string;

  constructor(words: readonly Buffer[]) {
    this.words = words;
    this.name = this.option(0);
  }

  bytes(at: number): Buffer {
    const word = this.words[at];
    if (word === undefined) throw new BadCommand("lacks an argument");
    return word;
  }

  without(first: number, count: number): LoggedCommand {
    return new LoggedCommand(this.words.toSpliced(first, count));
  }

  key(at: number): string {
    return this.bytes(at).toString("latin1");
  }

  /** In lower case. */
  option(at: number): string {
    return this.bytes(at).toString("latin1", 0, LONGEST_OPTION).toLowerCase();
  }

  integer(at: number): bigint {
    return integerOf(this.option(at));
  }

  /** A number that is not negative, such as an offset or a database. */
  index(at: number): number {
    const index = Number(this.integer(at));
    if (index < 0) throw new BadCommand("has a negative number");
    return index;
  }

  /**
   * Reads the options from `first` on. `flags` stand alone, and `valued` have an argument. Returns for each option the
   * index of its last word.
   */
  options(first: number, flags: readonly string[], valued: readonly string[] = []): ReadonlyMap<string, number> {
    const found = new Map<string, number>();
    for (let at = first; at < this.words.length; at++) {
      const name = this.option(at);
      if (valued.includes(name)) at++;
      else if (!flags.includes(name)) throw new BadCommand("has an unknown option");
      found.set(name, at);
    }
    return found;
  }
}

export function integerOf(text: string): bigint {
  const value = /^(0|-?[1-9]\d{0,18})$/.test(text) ? BigInt(text) : null;
  if (value === null || BigInt.asIntN(64, value) !== value) throw new BadCommand("needs an integer of 64 bits");
  return value;
}

/** Yields the commands up to the end of the file, without MULTI and EXEC. Throws a CommandError. */
export function* commandsOf(bytes: RdbBytes): Generator<LoggedCommand> {
  const damaged = (why: string): Error => bytes.damaged(`${why} (redis-check-aof --fix removes a damaged end)`);
  let isInTransaction = false;
  while (bytes.remaining > 0) {
    const line = bytes.line(LONGEST_LINE) ?? "";
    if (line.startsWith("#")) continue;
    if (!/^\*[1-9]\d*$/.test(line)) throw damaged("these bytes are no command");
    const words: Buffer[] = [];
    for (let left = Number(line.slice(1)); left > 0; left--) {
      const length = Number(/^\$(\d+)$/.exec(bytes.line(LONGEST_LINE) ?? "")?.[1]);
      const word = length <= bytes.remaining ? bytes.take(length) : null;
      if (word === null || bytes.line(2) === null) throw damaged("a command is damaged or cut off");
      words.push(word);
    }
    const command = new LoggedCommand(words);
    if (command.name === "multi" || command.name === "exec") isInTransaction = command.name === "multi";
    else yield command;
  }
  if (isInTransaction) throw damaged("the last transaction is cut off");
}
