/** Reads the commands of an append-only file. Every byte must belong to a command or to an annotation. */
import type { RdbBytes } from "../../../../redis/rdb/bytes.ts";
import { CommandError, EXIT } from "../../../common/exit.ts";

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

/** The file ends within a command or transaction, as after a crash of its server. */
export class CutOff extends CommandError {
  /** Where that command or transaction begins. */
  readonly position: number;

  constructor(bytes: RdbBytes, position: number) {
    super(EXIT.data, bytes.damaged("a command or transaction is cut off").message);
    this.position = position;
  }
}

/** Yields the commands up to the end of the file, without MULTI and EXEC. Throws a CommandError, which may be a CutOff. */
export function* commandsOf(bytes: RdbBytes): Generator<LoggedCommand> {
  let transaction: LoggedCommand[] | null = null;
  let begin = bytes.position;
  while (bytes.remaining > 0) {
    if (transaction === null) begin = bytes.position;
    const command = readCommand(bytes, begin);
    if (command === null) continue;
    if (command.name === "multi") transaction ??= [];
    else if (command.name === "exec") {
      yield* transaction ?? [];
      transaction = null;
    } else if (transaction === null) yield command;
    else transaction.push(command);
  }
  if (transaction !== null) throw new CutOff(bytes, begin);
}

/** Null: an annotation. */
function readCommand(bytes: RdbBytes, begin: number): LoggedCommand | null {
  const head = readLine(bytes, /^(#|\*[1-9]\d*$)/, begin);
  if (head.startsWith("#")) return null;
  const words: Buffer[] = [];
  for (let left = Number(head.slice(1)); left > 0; left--) {
    const length = Number(readLine(bytes, /^\$\d+$/, begin).slice(1));
    if (length > bytes.remaining) throw new CutOff(bytes, begin);
    words.push(bytes.take(length));
    readLine(bytes, /^$/, begin);
  }
  return new LoggedCommand(words);
}

function readLine(bytes: RdbBytes, form: RegExp, begin: number): string {
  const { position } = bytes;
  const line = bytes.line(LONGEST_LINE);
  if (line !== null && form.test(line)) return line;
  const next = line ?? bytes.take(Math.min(bytes.remaining, LONGEST_LINE)).toString("latin1");
  if (line === null && bytes.remaining === 0 && /^([*$]\d*|#.*)?\r?$/.test(next)) throw new CutOff(bytes, begin);
  const advice = /^([*$]\d+)?\n/.test(next)
    ? "a line ends with LF alone, as after Git or an editor has changed the file; use the original"
    : "redis-check-aof --fix cuts the file off there, with all later commands";
  throw bytes.damaged(`these bytes are no command (${advice})`, position);
}
