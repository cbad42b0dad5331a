// Goal: a value that is probably misread gets a warning, and keeps its meaning. Method: examples.
import { expect, it, vi } from "vitest";
import { settingsOf } from "../../src/api/options.ts";
import { parseConfig } from "../../src/config/config.ts";
import { passwordIn } from "../../src/tools/common/secrets.ts";

const FILE = `cluster: "1.000"
node: n1
data: [./data~]
listen: 127.0.0.1:7001
peer: 127.0.0.1:7101
limits: { maxClients: 500 }
storage: { cache: 1.125GiB }
nodes:
${[1, 2, 3].map((n) => `  n${n}: { peer: 10.0.0.${n}:7101, client: 10.0.1.${n}:7001 }`).join("\n")}`;
const parse = (text: string, environment = {}) => parseConfig(text, "n1.yaml", environment, {});

it.each([
  ["500", "10.000", "n1.yaml:6:11: limits.maxClients: 10.000 means 10; write that, or 10000"],
  ["1.125GiB", "1.500 MB", "means 1.5MB"],
  ["1.125GiB", "512", "means 512 bytes"],
  ["./data~", "~/data", "only a shell expands ~"],
  ["./data~", "$HOME/data", "only a shell expands $HOME"],
  ["10.0.1.2", "0.0.0.0", "nodes.n2.client"],
  ["10.0.1.2", "localhost", "leads each machine to itself"],
  ["10.0.0.3:7101", '"[::]:7101"', "nodes.n3.peer"],
  ["10.0.0.3", "10.0.0.010", "leading zeros"],
])("in place of %s, %s gets a warning", (usual, typed, warning) => {
  expect(parse(FILE.replace(usual, typed)).warnings).toEqual([expect.stringContaining(warning)]);
});

it("a usual file gets no warning, and a doubtful value keeps its meaning", () => {
  expect(parse(FILE).warnings).toBeUndefined();
  expect(parse(FILE.replace("500", "10.000")).limits.maxClients).toBe(10);
});

it("variables and the options of a program get warnings too", () => {
  expect(parse(FILE, { PLOGDB_DATA: "~/data" }).warnings?.[0]).toMatch(/^PLOGDB_DATA/);
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  settingsOf({
    cluster: "c",
    node: "n1",
    data: "~/data",
    secret: "the secret of a test cluster",
    nodes: { n1: "0.0.0.0:7101" },
  });
  expect(warn.mock.calls.map(([text]) => String(text).split(": ")[1])).toEqual(["data", "nodes.n1.peer"]);
  warn.mockRestore();
});

it.each([
  ["se cret", 0],
  ["secret\n", 1],
  ["secret ", 1],
  ["\xef\xbb\xbfsecret", 1],
])("the password %j stays as it is, with %i warnings that do not quote it", (password, warnings) => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  expect(passwordIn(`${password}\n`, "stdin")).toBe(password);
  expect(write.mock.calls).toHaveLength(warnings);
  expect(String(write.mock.calls)).not.toContain("cret");
  write.mockRestore();
});
