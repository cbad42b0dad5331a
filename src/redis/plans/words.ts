/**
 * The arguments of a command on data, as byte strings that stay valid during its runs. An invalid argument throws
 * a refusal, which becomes the reply. Redis checks some arguments only after it has looked at the key; such a command
 * reads them within its run. Only the commands that become operations read their bytes in place, for speed (arguments.ts).
 */
import { databaseKey, type Key } from "../../base/key.ts";
import { isInt64 } from "../../values/int64.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import { type Arguments, TextArguments } from "../resp/stored-arguments.ts";
import { NOT_INTEGER, SYNTAX_ERROR, databaseAt, cursorAt } from "./arguments.ts";
import {
  call,
  type CallPlan,
  error,
  type DataHandler,
  type DataFacts,
  type DataPlan,
  type DatabaseOwner,
  type ErrorPlan,
} from "./data-plan.ts";
import { parseDouble } from "./doubles.ts";

export const SYNTAX = SYNTAX_ERROR.text;
export const NOT_POSITIVE = "ERR value is out of range, must be positive";
export const NO_NUMKEYS = "ERR numkeys should be greater than 0";
export const NOT_A_FLOAT = "ERR value is not a valid float";

class Refusal extends Error {}

/** Ends the command with this error reply. It must come before the first change and the first byte of a reply. */
export function refuse(text: string): never {
  throw new Refusal(text);
}

/** Rethrows all other errors. */
export function textOfRefusal(thrown: unknown): string {
  if (thrown instanceof Refusal) return thrown.message;
  throw thrown;
}

export function command(plan: (words: Words, facts: DataFacts, client: DatabaseOwner) => DataPlan): DataHandler {
  return (args, client, facts) => {
    try {
      return plan(new Words(args, client.database), facts, client);
    } catch (thrown) {
      return error(textOfRefusal(thrown));
    }
  };
}

/** A call that may `refuse`. */
export function run(keys: readonly Key[], body: (keyspace: Keyspace, out: ReplyWriter) => void): CallPlan {
  return call(keys, (keyspace, out) => {
    try {
      body(keyspace, out);
    } catch (thrown) {
      out.error(textOfRefusal(thrown));
    }
  });
}

export class Words {
  readonly database: number;
  readonly #all: string[] = [];

  constructor(args: Arguments, database: number) {
    this.database = database;
    for (let index = 0; index < args.argc; index++) this.#all.push(args.latin1(index));
  }

  /** The name of the command counts. */
  get length(): number {
    return this.#all.length;
  }

  /** An argument that is missing is a syntax error. */
  text(index: number): string {
    return this.#all[index] ?? refuse(SYNTAX);
  }

  texts(from: number, to = this.length): string[] {
    return this.#all.slice(from, to);
  }

  /** In lower case. */
  option(index: number): string {
    return this.text(index).toLowerCase();
  }

  oneOf<const Option extends string>(index: number, options: readonly Option[]): Option {
    const word = this.option(index);
    return options.find((option) => option === word) ?? refuse(SYNTAX);
  }

  /** True if the command ends with this option at `index`, false if it ends before. */
  endsWith(index: number, option: string): boolean {
    if (this.length <= index) return false;
    return (this.length === index + 1 && this.option(index) === option) || refuse(SYNTAX);
  }

  key(index: number): Key {
    return databaseKey(this.database, this.text(index));
  }

  keys(from: number, to = this.length): Key[] {
    return this.texts(from, to).map((name) => databaseKey(this.database, name));
  }

  bigInteger(index: number): bigint {
    return integerOf(this.text(index));
  }

  /** A 64-bit integer. It is rounded beyond 2^53, which no count or index reaches. */
  integer(index: number, refusal = NOT_INTEGER.text): number {
    const text = this.text(index);
    return isInt64(text) ? Number(text) : refuse(refusal);
  }

  atLeast(least: number, index: number, refusal: string): number {
    const value = this.integer(index, refusal);
    return value >= least ? value : refuse(refusal);
  }

  databaseNumber(index: number): number {
    return valid(databaseAt(new TextArguments([this.text(index)]), 0));
  }

  cursor(index: number): bigint {
    return valid(cursorAt(new TextArguments([this.text(index)]), 0));
  }

  /** An integer whose negation has 64 bits too. */
  negatable(index: number): number {
    if (this.text(index) !== "-9223372036854775808") return this.integer(index);
    return refuse("ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807");
  }

  double(index: number, refusal = NOT_A_FLOAT): number {
    return parseDouble(this.text(index)) ?? refuse(refusal);
  }
}

function valid<Value extends number | bigint>(read: Value | ErrorPlan): Value {
  return typeof read === "object" ? refuse(read.text) : read;
}

/** A half-open range of ranks within a structure. */
export type Span = readonly [from: number, to: number];

/** The ranks from `first` to `last`. Both are included, and negative ones count from the end. */
export function spanOf(first: number, last: number, size: number): Span {
  const from = Math.max(0, first < 0 ? size + first : first);
  const to = Math.min(size, (last < 0 ? size + last : last) + 1);
  return from < to ? [from, to] : [0, 0];
}

export function refuseSyntax(): never {
  return refuse(SYNTAX);
}

export function integerOf(word = "", problem = NOT_INTEGER.text): bigint {
  return isInt64(word) ? BigInt(word) : refuse(problem);
}

/** By lower-case name. An option takes as many words as its function has parameters. */
export type Options = Readonly<Record<string, (...values: string[]) => unknown>>;

/** Reads options from `from` on. Returns the position of the first word that begins no complete option. */
export function readOptions(words: readonly string[], from: number, options: Options): number {
  for (let at = from; ;) {
    const name = words[at]?.toLowerCase() ?? "";
    const option = Object.hasOwn(options, name) ? options[name] : undefined;
    if (option === undefined || at + option.length >= words.length) return at;
    option(...words.slice(at + 1, at + 1 + option.length));
    at += 1 + option.length;
  }
}

export function readAllOptions(words: readonly string[], from: number, options: Options): void {
  if (readOptions(words, from, options) < words.length) refuseSyntax();
}
