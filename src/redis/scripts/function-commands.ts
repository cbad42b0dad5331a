/** The subcommands of FUNCTION, on the keys of a run. They run in the thread for scripts, because some compile code. */
import { MAX_MATCH_STEPS, matchesWithin } from "../../values/key-lists.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import {
  codeIn,
  type FunctionFacts,
  librariesByFunction,
  librariesIn,
  type LibraryFacts,
  storeLibraries,
} from "../../values/libraries.ts";
import { type ReplyData, writeData } from "../plans/reply-data.ts";
import { dumpOfLibraries, librariesOfDump, libraryNameOf, type Refused } from "../rdb/libraries.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import { shaOf } from "./script-cache.ts";
import { PURPOSE } from "../../values/purpose.ts";

const OK = (out: ReplyWriter): void => out.simple("OK");

/** Runs the code of a library. */
export type Register = (code: Uint8Array) => readonly FunctionFacts[] | Refused;

type Outcome = { readonly reply: ReplyData } | Refused;

export class FunctionCommands {
  readonly #keyspace: Keyspace;
  readonly #register: Register;
  /** See ScriptCall. */
  readonly #isRepeated: boolean;
  readonly #libraries: readonly LibraryFacts[];

  constructor(keyspace: Keyspace, register: Register, isRepeated: boolean) {
    this.#isRepeated = isRepeated;
    this.#keyspace = keyspace;
    this.#register = register;
    this.#libraries = librariesIn(keyspace);
  }

  /** Writes the reply, or returns an error and changes nothing. The server has checked the subcommand and its arity. */
  run([subcommand = "", ...words]: readonly string[], out: ReplyWriter): Refused | null {
    this.#keyspace.statePurpose?.(/^(delete|flush)$/i.test(subcommand) ? PURPOSE.removes : PURPOSE.adds);
    const outcome = this.#outcomeOf(subcommand, words);
    if ("error" in outcome) return outcome;
    writeData(out, outcome.reply, "latin1");
    return null;
  }

  #outcomeOf(subcommand: string, words: readonly string[]): Outcome {
    const libraries = this.#libraries;
    const surplus = {
      error: `ERR unknown subcommand or wrong number of arguments for '${subcommand}'. Try FUNCTION HELP.`,
    };
    switch (subcommand.toLowerCase()) {
      case "load":
        return this.#load(words);
      case "restore":
        return words.length > 2 ? surplus : this.#restore(words);
      case "delete": {
        const kept = libraries.filter(({ name }) => name !== words[0]);
        return kept.length === libraries.length && !this.#isRepeated
          ? { error: "ERR Library not found" }
          : this.#store(kept, [], OK);
      }
      case "flush":
        if (words.length > 1) return surplus;
        if (/^a?sync$/i.test(words[0] ?? "sync")) return this.#store([], [], OK);
        return { error: "ERR FUNCTION FLUSH only supports SYNC|ASYNC option" };
      case "list":
        return this.#list(words);
      case "dump":
        return { reply: dumpOfLibraries(libraries.map((library) => codeIn(this.#keyspace, library))) };
      default: {
        // One thread runs this command and the functions, so none of them is running now.
        const counts = { libraries_count: libraries.length, functions_count: librariesByFunction(libraries).size };
        return { reply: { running_script: null, engines: { LUA: counts } } };
      }
    }
  }

  #load(words: readonly string[]): Outcome {
    const code = words.at(-1) ?? "";
    const unknown = words.slice(0, -1).find((word) => word.toLowerCase() !== "replace");
    if (unknown !== undefined) return { error: `ERR Unknown option given: ${unknown}` };
    const name = libraryNameOf(code);
    if (typeof name !== "string") return name;
    if (this.#areRepeated([code])) return { reply: name };
    const kept = this.#libraries.filter((library) => words.length === 1 || library.name !== name);
    return this.#store(kept, [code], name);
  }

  #restore([payload = "", given = "append"]: readonly string[]): Outcome {
    const policy = given.toLowerCase();
    if (!["append", "replace", "flush"].includes(policy)) {
      return { error: "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE." };
    }
    const codes = librariesOfDump(Buffer.from(payload, "latin1"));
    if ("error" in codes) return codes;
    const names = new Set(codes.map(libraryNameOf));
    const taken = this.#libraries.find(({ name }) => names.has(name));
    if (policy === "append" && taken !== undefined && !this.#areRepeated(codes))
      return { error: `ERR Library ${taken.name} already exists` };
    return this.#store(policy === "flush" ? [] : this.#libraries.filter(({ name }) => !names.has(name)), codes, OK);
  }

  #areRepeated(codes: readonly string[]): boolean {
    const stored = new Set(this.#libraries.map(({ sha }) => sha));
    return this.#isRepeated && codes.every((code) => stored.has(shaOf(Buffer.from(code, "latin1"))));
  }

  #store(kept: readonly LibraryFacts[], codes: readonly string[], reply: ReplyData): Outcome {
    const added = new Map<LibraryFacts, string>();
    const [libraryNames, functionNames] = [
      new Set(kept.map(({ name }) => name)),
      new Set(librariesByFunction(kept).keys()),
    ];
    for (const code of codes) {
      const [name, bytes] = [libraryNameOf(code), Buffer.from(code, "latin1")];
      if (typeof name !== "string") return name;
      if (libraryNames.has(name)) return { error: `ERR Library '${name}' already exists` };
      const functions = this.#register(bytes);
      if ("error" in functions) return functions;
      if (functions.length === 0) return { error: "ERR No functions registered" };
      const taken = functions.find((one) => functionNames.has(one.name.toLowerCase()));
      if (taken !== undefined) return { error: `ERR Function ${taken.name} already exists` };
      libraryNames.add(name);
      for (const one of functions) functionNames.add(one.name.toLowerCase());
      added.set({ name, sha: shaOf(bytes), bytes: bytes.length, functions }, code);
    }
    storeLibraries(this.#keyspace, kept, added);
    return { reply };
  }

  #list(words: readonly string[]): Outcome {
    let withCode = false;
    let pattern: string | undefined;
    for (let at = 0; at < words.length; at++) {
      const word = words[at] ?? "";
      if (!withCode && word.toLowerCase() === "withcode") withCode = true;
      else if (pattern !== undefined || word.toLowerCase() !== "libraryname")
        return { error: `ERR Unknown argument ${word}` };
      else if ((pattern = words[++at]?.toLowerCase()) === undefined)
        return { error: "ERR library name argument was not given" };
    }
    const work = { steps: MAX_MATCH_STEPS };
    const listed = this.#libraries.filter(({ name }) => matchesWithin(pattern ?? "*", name.toLowerCase(), work));
    return {
      reply: listed.map((library) => ({
        library_name: library.name,
        engine: "LUA",
        functions: library.functions.map(({ name, description, flags }) => ({
          name,
          description,
          flags: setOf(flags),
        })),
        ...(withCode ? { library_code: codeIn(this.#keyspace, library) } : {}),
      })),
    };
  }
}

function setOf(flags: readonly string[]): ReplyData {
  return (out) => {
    out.set(flags.length);
    for (const flag of flags) out.simple(flag);
  };
}
