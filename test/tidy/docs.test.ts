// Goal: pages and comments name only files and headings that exist. Method: compare source files in code marks, links to
// other pages, and names of files in comments with the files of the project. A name may be the end of a path.
import { posix } from "node:path";
import { describe, expect, it } from "vitest";
import { lineOf, type ProjectFile, projectFiles } from "./project.ts";

const SOURCE = /`((?:[\w.-]+\/)+[\w.-]+\.(?:ts|mjs|cc|h|pml))`/g;
const LINK = /\]\((?!\w+:)([^)#\s]+\.md)?(?:#([^)\s]+))?\)/g;
const HEADING = /^#+ (.+)$/gm;
const COMMENT = /^[ \t]*(?:\/\*\*|\*|\/\/) .*$|[ \t]\/\/ .*$/gm;
const NAMED = /(?<![\w/.:"'-])(?:[\w-]+\/)*[\w-]+\.(?:ts|mjs|cc|h|md)\b(?!["'])/g;

/** All ends of the paths that begin with a folder or a file. */
function endsOf(paths: readonly string[]): ReadonlySet<string> {
  return new Set(
    paths.flatMap((path) => {
      const parts = path.split("/");
      return parts.map((_, at) => parts.slice(at).join("/"));
    }),
  );
}

/** The anchors of a page's headings, as GitHub makes them. */
function anchorsOf({ text }: ProjectFile): readonly string[] {
  return [...text.matchAll(HEADING)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w\- ]/g, "")
      .replaceAll(" ", "-"),
  );
}

/** The files and headings that `page` names but `files` do not contain. */
function missingFrom(page: ProjectFile, files: readonly ProjectFile[]): readonly string[] {
  const known = endsOf(files.map(({ path }) => path));
  const isMissing = ([, link, anchor]: RegExpExecArray): boolean => {
    const path = link === undefined ? page.path : posix.join(posix.dirname(page.path), link);
    const target = files.find((file) => file.path === path);
    return target === undefined || (anchor !== undefined && !anchorsOf(target).includes(anchor));
  };
  return [
    ...[...page.text.matchAll(SOURCE)].filter(([, name = ""]) => !known.has(name)),
    ...[...page.text.matchAll(LINK)].filter(isMissing),
  ].map((match) => `${page.path}:${lineOf(page, match.index)}: ${match[0]} does not exist; write its new name`);
}

/** The files that the comments of `source` name but `known` does not contain. */
function missingFromComments(source: ProjectFile, known: ReadonlySet<string>): readonly string[] {
  return [...source.text.matchAll(COMMENT)].flatMap(({ 0: comment, index }) =>
    (comment.match(NAMED) ?? [])
      .filter((name) => !known.has(name))
      .map((name) => `${source.path}:${lineOf(source, index)}: ${name} does not exist; write its new name`),
  );
}

describe("the pages", () => {
  const files = projectFiles();

  it("name files and headings that exist", () => {
    const pages = files.filter((file) => file.path.endsWith(".md"));
    expect(pages.length).toBeGreaterThan(5);
    expect(pages.flatMap((page) => missingFrom(page, files))).toEqual([]);
  });

  it("name benchmarks that exist", () => {
    const list = files.find(({ path }) => path === "bench/README.md")?.text ?? "";
    const known = new Set(list.match(/(?<=^\| \[?`bench:)[\w-]+/gm));
    const pages = files.filter(({ path }) => path.endsWith(".md") && path !== "CHANGELOG.md");
    const named = pages.flatMap(({ text }) => text.match(/(?<=\bbench(:| -- ))[a-z][a-z-]*/g) ?? []);
    expect(named).toContain("outage");
    expect(named.filter((name) => !known.has(name))).toEqual([]);
  });

  it("name releases by their versions, and leave commits to the changelog", () => {
    const pages = files.filter(({ path }) => path.endsWith(".md") && path !== "CHANGELOG.md");
    const changelog = files.find(({ path }) => path === "CHANGELOG.md")?.text ?? "";
    const vague = new RegExp(["this\\s+release", ...(changelog.match(/(?<=, commit )\w+/g) ?? [])].join("|"), "gi");
    expect(pages.flatMap(({ path, text }) => text.match(vague)?.map((words) => `${path}: ${words}`) ?? [])).toEqual([]);
  });

  it("of the manual are all listed in the README", () => {
    const readme = files.find(({ path }) => path === "README.md")?.text ?? "";
    const manual = files.map(({ path }) => path).filter((path) => /^docs\/(\w+\/)?[\w-]+\.md$/.test(path));
    expect(manual.filter((path) => !readme.includes(`(${path})`))).toEqual([]);
  });

  it("are reported when a file or a heading has another name", () => {
    const text =
      "# Old part\n`paxos/old.ts` `paxos/new.ts` [one](gone.md) [two](../docs/here.md#a-part) [three](#old-part) " +
      "[four](here.md#b-part) [five](https://example.com/x.md)";
    const page = { path: "docs/page.md", text, lines: 2 };
    const here = { path: "docs/here.md", text: "## A `part`\n", lines: 1 };
    const found = missingFrom(page, [page, here, { path: "src/paxos/new.ts", text: "", lines: 0 }]);
    expect(found.map((line) => line.split(" ")[1])).toEqual(["`paxos/old.ts`", "](gone.md)", "](here.md#b-part)"]);
  });
});

describe("messages, alerts and deployment files", () => {
  const files = projectFiles();
  const brokenAmong = (links: readonly string[]): readonly string[] =>
    missingFrom({ path: "links", text: links.map((link) => `](${link})`).join("\n"), lines: links.length }, files);

  it("refer to pages and headings that exist", () => {
    const shipped = files.filter(({ path }) => /^(src|deploy)\//.test(path));
    const links = shipped.flatMap(({ text }) => text.match(/docs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []);
    expect(links).toContain("docs/operate/monitoring.md");
    expect(brokenAmong(links)).toEqual([]);
  });
});

describe("comments", () => {
  it("name files that exist", () => {
    const files = projectFiles();
    const known = endsOf(files.map(({ path }) => path));
    const sources = files.filter(({ path }) => /\.(?:ts|mjs|js|cc|h)$/.test(path) && path !== "test/tidy/docs.test.ts");
    expect(sources.flatMap((source) => missingFromComments(source, known))).toEqual([]);
  });

  it("are reported when a file has another name", () => {
    const text = 'import "./gone.js"; // see old/name.ts\n/** new.ts and lost.md */\nconst path = "none.ts";\n';
    const found = missingFromComments({ path: "src/a.ts", text, lines: 3 }, endsOf(["src/new.ts"]));
    expect(found.map((line) => line.split(" ")[1])).toEqual(["old/name.ts", "lost.md"]);
  });
});
