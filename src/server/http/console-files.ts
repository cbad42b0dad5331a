/**
 * Serves the files of the console (src/console), a page without any external resource. The files are read at the first
 * request. The response headers keep the page from running any other code, and keep other pages from embedding it.
 */
import { readdirSync, readFileSync } from "node:fs";
import { extname } from "node:path";
import { ownFile } from "../../storage/package-root.ts";

const FOLDER = ownFile("console/");
const PATH = "/console/";
const PAGE = "index.html";

const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
};

export const CONSOLE_HEADERS: Readonly<Record<string, string>> = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; " +
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
};

export interface ConsoleFile {
  readonly type: string;
  readonly text: string;
}

let files: ReadonlyMap<string, ConsoleFile> | null = null;

/** Empty if a bundler packed the program without the console's files. */
function readFiles(): ReadonlyMap<string, ConsoleFile> {
  try {
    return new Map(
      readdirSync(FOLDER).flatMap((name): [string, ConsoleFile][] => {
        const type = TYPES[extname(name)];
        return type === undefined ? [] : [[name, { type, text: readFileSync(`${FOLDER}${name}`, "utf8") }]];
      }),
    );
  } catch {
    return new Map();
  }
}

function fileOf(name: string): ConsoleFile | null {
  files ??= readFiles();
  return files.get(name) ?? null;
}

/**
 * The console's page, if the Accept field names text/html, as that of a browser does. Otherwise null: programs get
 * plain text instead.
 */
export function consolePage(accept: string | undefined): ConsoleFile | null {
  return /\btext\/html\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/i.test(accept ?? "") ? fileOf(PAGE) : null;
}

/** Null: there is no such file. */
export function consoleFile(path: string): ConsoleFile | null {
  return path.startsWith(PATH) ? fileOf(path.slice(PATH.length)) : null;
}
