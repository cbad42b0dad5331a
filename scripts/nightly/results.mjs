// The last result of each unit and search, with its commit. The file is committed, so that every clone continues the same
// rotation. It has one line for each name, and nothing that belongs to one machine.
// @ts-check
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** @typedef {import("./schedule.mjs").Entry & { commit?: string }} Stored */

export const RESULTS_FILE = ".ci/results.json";
export const SEEDS_FILE = ".ci/mutant-seeds.json";
/** Follows the commit of a checkout that had further changes. */
const CHANGED = "+";
/** A result stays valid if only other files change. */
const CODE = [".", ":!*.md", `:!${RESULTS_FILE}`, `:!${SEEDS_FILE}`, ":!.ci/sanitized"];

/** @type {(file: string) => Record<string, any>} */
export const readTable = (file) => (existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {});

/** @type {(file: string, table: Record<string, unknown>) => void} */
function writeTable(file, table) {
  const lines = Object.entries(table).map((row) => row.map((part) => JSON.stringify(part)).join(": "));
  writeFileSync(`${file}.${process.pid}`, `{\n${lines.sort().join(",\n")}\n}\n`, { flush: true });
  renameSync(`${file}.${process.pid}`, file);
}

/** @type {(file: string, name: string, value: unknown) => void} It keeps what other processes have stored meanwhile. */
export function storeInTable(file, name, value) {
  writeTable(file, { ...readTable(file), [name]: value });
}

/** @type {(file: string, isGone: (name: string) => boolean) => void} */
export function dropFromTable(file, isGone) {
  const rows = Object.entries(readTable(file));
  const kept = rows.filter(([name]) => !isGone(name));
  if (kept.length < rows.length) writeTable(file, Object.fromEntries(kept));
}

export class Results {
  #file;
  #checkout;
  #commit;
  /** @type {Record<string, Stored>} */
  #entries;
  /** @type {string[] | undefined} */
  #sinceRelease;

  /**
   * @param {string} file
   * @param {string} checkout
   */
  constructor(file, checkout) {
    this.#file = file;
    this.#checkout = checkout;
    this.#entries = readTable(file);
    const isChanged = this.#git("status", "--porcelain", "--", ...CODE) !== "";
    this.#commit = (this.#git("rev-parse", "--short=8", "HEAD") ?? "") + (isChanged ? CHANGED : "");
  }

  /** Null: it has failed. @param {string[]} words */
  #git(...words) {
    const { status, stdout } = spawnSync("git", words, { cwd: this.#checkout, encoding: "utf8" });
    return status === 0 ? stdout.trim() : null;
  }

  /** @param {string} name */
  recall(name) {
    return this.#entries[name];
  }

  /**
   * @param {string} name
   * @param {Stored} entry one that was recalled keeps its commit
   */
  keep(name, { at, seconds, ...rest }) {
    const entry = { commit: this.#commit, ...rest, at: Math.floor(at), seconds: Math.ceil(seconds) };
    this.#entries[name] = entry;
    storeInTable(this.#file, name, entry);
  }

  /**
   * True if it has passed with the code of this checkout, or with a commit between `since` and this checkout.
   * @param {string} name
   * @param {string} [since]
   */
  hasPassed(name, since) {
    const { result, commit = CHANGED } = this.#entries[name] ?? {};
    if (result !== "ok" || commit.endsWith(CHANGED) || this.#commit.endsWith(CHANGED)) return false;
    if (this.#git("diff", "--quiet", commit, "HEAD", "--", ...CODE) !== null) return true;
    return since !== undefined && this.#precedes(since, commit) && this.#precedes(commit, "HEAD");
  }

  /**
   * True if its last run has passed, on a commit after the last release that the changelog names.
   * @param {string} name
   */
  hasPassedSinceRelease(name) {
    const { result, commit = CHANGED } = this.#entries[name] ?? {};
    if (result !== "ok" || commit.endsWith(CHANGED)) return false;
    return this.#commitsSinceRelease().some((one) => one.startsWith(commit));
  }

  #commitsSinceRelease() {
    if (this.#sinceRelease !== undefined) return this.#sinceRelease;
    const released = /^## [\d.]+, commit (\w+)$/m.exec(readFileSync(join(this.#checkout, "CHANGELOG.md"), "utf8"))?.[1];
    this.#sinceRelease =
      this.#git("rev-list", released === undefined ? "HEAD" : `${released}..HEAD`)?.split("\n") ?? [];
    return this.#sinceRelease;
  }

  /** @type {(earlier: string, later: string) => boolean} */
  #precedes(earlier, later) {
    return this.#git("merge-base", "--is-ancestor", earlier, later) !== null;
  }

  /**
   * Drops the results of checks that no longer exist.
   * @param {readonly string[]} names all present checks of their steps. A name begins with its step.
   */
  keepOnly(names) {
    const stepOf = (/** @type {string} */ name) => name.split(": ")[0];
    const steps = new Set(names.map(stepOf));
    dropFromTable(this.#file, (name) => steps.has(stepOf(name)) && !names.includes(name));
  }
}
