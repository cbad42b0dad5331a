/** The schemas of single values, for configuration files and for the options of `openNode`. Each error names the fix. */
import { z } from "zod";
import type { Address } from "./server-config.ts";
import { formatSize, type Parsed, parseAddress, parseName, parseSize, show } from "./units.ts";

/** The schema of a value that `parse` reads. If the value is missing, the error shows `example`. */
export function read<T>(parse: (input: unknown) => Parsed<T>, example: string) {
  return z.unknown().transform((input, context): T => {
    const parsed = isMissing(input) ? missing<T>(example) : parse(input);
    if (parsed.ok) return parsed.value;
    context.issues.push({ code: "custom", message: parsed.problem, input });
    return z.NEVER;
  });
}

function isMissing(input: unknown): boolean {
  return input === undefined || input === null || input === "";
}

function missing<T>(example: string): Parsed<T> {
  return { ok: false, problem: `is missing; add it, for example ${example}` };
}

/** A size of at least `minBytes`. */
export function sizeFrom(minBytes: number, example: string) {
  return read((input): Parsed<number> => {
    const parsed = parseSize(input);
    if (!parsed.ok || parsed.value >= minBytes) return parsed;
    return { ok: false, problem: `${show(input)} is too small; use at least ${formatSize(minBytes)}` };
  }, example);
}

/** An integer within limits. Variables and flags provide it as text. */
export function countFrom(min: number, max: number, example: string) {
  return read((input): Parsed<number> => {
    const value = typeof input === "string" && /^\d{1,12}$/.test(input) ? Number(input) : input;
    if (typeof value === "number" && Number.isSafeInteger(value) && value >= min && value <= max) {
      return { ok: true, value };
    }
    return { ok: false, problem: `${show(input)} is not a whole number from ${min} to ${max}` };
  }, example);
}

export function oneOf<const T extends string>(words: readonly T[]) {
  return read((input): Parsed<T> => {
    const word = words.find((candidate) => candidate === input);
    if (word !== undefined) return { ok: true, value: word };
    return { ok: false, problem: `${show(input)} is not one of ${words.join(", ")}` };
  }, words[0] ?? "");
}

/** Also accepts text, because variables and flags are text. */
export const yesOrNo = read((input): Parsed<boolean> => {
  if (input === true || input === "true") return { ok: true, value: true };
  if (input === false || input === "false") return { ok: true, value: false };
  return { ok: false, problem: `${show(input)} is neither true nor false` };
}, "false");

export const name = (example: string) => read(parseName, example);
export const address = (example: string) => read(parseAddress, example);

/** An address that other nodes or clients connect to. Its port must not be 0. */
export const dialled = (example: string) =>
  read((input): Parsed<Address> => {
    const parsed = parseAddress(input);
    if (!parsed.ok || parsed.value.port > 0) return parsed;
    return { ok: false, problem: `${show(input)} names no port; others must be able to dial it, as in ${example}` };
  }, example);

/** PEM, PEM in base64, or its body alone. */
const KEY_TEXT = /-----(?:BEGIN|END)|^\s*LS0tLS1|^\s*M[A-Za-z\d+/=\s]{60,}$/;

export const filePath = (example: string) =>
  read((input): Parsed<string> => {
    if (typeof input === "string" && KEY_TEXT.test(input))
      return { ok: false, problem: `is the text of a key or certificate; name its file, such as ${example}` };
    if (typeof input === "string" && !input.includes("\0")) return { ok: true, value: input };
    return { ok: false, problem: `${show(input)} is not a path; write text such as ${example}` };
  }, example);
