/** Reads the code blocks of the manual, for tests that run them as they are printed. */
import { readFileSync } from "node:fs";

export interface Block {
  /** The word behind the opening fence, or "". */
  readonly language: string;
  /** Without the indentation of a list. */
  readonly text: string;
}

/** `page` is relative to the root of the project. */
export function blocksOf(page: string): Block[] {
  const all = readFileSync(new URL(`../../${page}`, import.meta.url), "utf8");
  return [...all.matchAll(/^( *)```(\w*)\n([\s\S]*?)^\1```$/gm)].map(([, indent = "", language = "", text = ""]) => ({
    language,
    text: text.replaceAll(new RegExp(`^${indent}`, "gm"), ""),
  }));
}
