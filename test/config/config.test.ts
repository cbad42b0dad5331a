// Goal: a configuration is either valid and complete, or rejected with a message that names the place and the remedy.
// Method: the file from the README, with one change per case.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { ConfigError, type FlagValues, loadConfig, parseConfig, type ServerConfig } from "../../src/config/index.ts";
import { hashPassword } from "../../src/config/password.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { defaultCache } from "../../src/config/cache-size.ts";

const GOOD = `cluster: demo
node: n1
data: [./data/n1]
listen: 127.0.0.1:7001
peer: 127.0.0.1:7101
http: 127.0.0.1:7201
nodes:
  n1: { peer: 127.0.0.1:7101, client: 127.0.0.1:7001, zone: a }
  n2: { peer: 127.0.0.1:7102, client: 127.0.0.1:7002, zone: b }
  n3: { peer: 127.0.0.1:7103, client: 127.0.0.1:7003, zone: c }
storage: { size: 4GiB, durability: flush }
`;

const SECRET = "secret: the secret of a test cluster\n";

type Vars = Readonly<Record<string, string>>;

function parse(text: string, vars: Vars = {}, flags: FlagValues = {}): ServerConfig {
  return parseConfig(text, "/etc/plogdb/plogdb.yaml", vars, flags);
}

/** The lines of the error message. */
function refusal(text: string, vars: Vars = {}, flags: FlagValues = {}): readonly string[] {
  try {
    parse(text, vars, flags);
  } catch (error) {
    if (error instanceof ConfigError) return error.message.split("\n");
    throw error;
  }
  throw new Error("the configuration was accepted");
}

/** GOOD with this line in place of the one for the same key, or for another one. */
function withLine(line: string, replaced = line.slice(0, line.indexOf(":") + 1)): string {
  const lines = GOOD.split("\n");
  const at = lines.findIndex((one) => one.trimStart().startsWith(replaced.trimStart()));
  expect(at).toBeGreaterThanOrEqual(0);
  return lines.with(at, line).join("\n");
}

describe("a file as editors save it", () => {
  it.each([
    ["UTF-8 with a mark", Buffer.from(`\uFEFF${GOOD}`)],
    ["UTF-16, little end first, with a mark", Buffer.from(`\uFEFF${GOOD}`, "utf16le")],
    ["UTF-16, little end first", Buffer.from(GOOD, "utf16le")],
    ["UTF-16, big end first, with a mark", Buffer.from(`\uFEFF${GOOD}`, "utf16le").swap16()],
    ["line ends of Windows", Buffer.from(GOOD.replaceAll("\n", "\r\n"))],
  ])("is read: %s", (_, bytes) => {
    const file = join(temporaryDirectory(), "plogdb.yaml");
    writeFileSync(file, bytes);
    expect(loadConfig(file, {}, {})).toMatchObject({ clusterId: "demo", nodeId: "n1" });
  });

  it("with a no-break space names that character and its place", () => {
    const lines = refusal(withLine("node:\u00a0n1"));
    expect(lines[0]).toBe(
      "/etc/plogdb/plogdb.yaml:2:6: contains a character that looks like a space (U+00A0, a no-break space); type an ordinary space",
    );
  });

  it("can contain such characters in values and comments", () => {
    expect(parse(`${GOOD}# a\u00a0note\n`).clusterId).toBe("demo");
  });
});

describe("a good file", () => {
  it("becomes one complete value without relative paths and optional parts", () => {
    const config = parse(GOOD);
    expect(config).toMatchObject({
      clusterId: "demo",
      nodeId: "n1",
      replica: 0,
      data: ["/etc/plogdb/data/n1"],
      listen: { host: "127.0.0.1", port: 7001 },
      peer: { host: "127.0.0.1", port: 7101 },
      http: { host: "127.0.0.1", port: 7201 },
      storage: {
        sizeBytes: 4 * 2 ** 30,
        durability: "flush",
        ...defaultCache({ kind: "server", nodes: 3, workers: 1 }),
      },
      repair: { keysPerSecond: 320_000, bytesPerSecond: 64 * 2 ** 20, verifySeconds: 60 },
      timeouts: { requestMs: 3000 },
      limits: { maxClients: 10_000, maxPending: 16_384, maxOutputBytes: 64 * 2 ** 20 },
      logLevel: "info",
      protectedMode: true,
    });
    expect(config.nodes.map((node) => [node.id, node.replica, node.zone])).toEqual([
      ["n1", 0, "a"],
      ["n2", 1, "b"],
      ["n3", 2, "c"],
    ]);
  });

  it("numbers replicas by the byte order of their ids, whatever the order of the file", () => {
    const text = GOOD.replace("n1: {", "zz: {").replace("n3: {", "N3: {").replace("node: n1", "node: zz");
    const config = parse(text);
    expect(config.nodes.map((node) => node.id)).toEqual(["N3", "n2", "zz"]);
    expect(config.replica).toBe(2);
  });

  it("can omit storage, http, zones and everything else with a default", () => {
    const text = GOOD.replace(/^storage.*$/m, "")
      .replace(/^http.*$/m, "")
      .replaceAll(/, zone: ./g, "");
    const config = parse(text);
    expect(config.http).toBeNull();
    expect(config.storage).toMatchObject({ sizeBytes: 4 * 2 ** 30, durability: "flush" });
    expect(config.nodes.map((node) => node.zone)).toEqual(["n1", "n2", "n3"]);
  });

  it.each([1, 3, 5, 7])("may have %i nodes", (count) => {
    expect(parse(clusterOf(count)).nodes).toHaveLength(count);
  });

  it.each([
    ["64MiB", 64 * 2 ** 20],
    ["64 mib", 64 * 2 ** 20],
    ["1.5GiB", 1.5 * 2 ** 30],
    ["20MB", 20_000_000 - (20_000_000 % 4096)],
    ["1g", 2 ** 30],
    [String(2 ** 30), 2 ** 30],
    ["1TiB", 2 ** 40],
  ])("reads the size %s, in whole blocks", (size, bytes) => {
    expect(parse(withLine(`storage: { size: ${size} }`)).storage.sizeBytes).toBe(bytes);
  });

  it("lets merge run all day and scrubs slowly by default", () => {
    expect(parse(GOOD).storage).toMatchObject({
      merge: { bytesPerSecond: 256 * 2 ** 20, operationsPerSecond: 1000, paused: false, hours: 0xff_ffff },
      scrub: { bytesPerSecond: 4 * 2 ** 20 },
    });
    const own = "storage: { merge: { rate: 64MiB, operations: 50, hours: 1-5, paused: true }, scrub: { rate: 0 } }";
    expect(parse(withLine(own)).storage).toMatchObject({
      merge: { bytesPerSecond: 64 * 2 ** 20, operationsPerSecond: 50, paused: true, hours: 0b11_1110 },
      scrub: { bytesPerSecond: 0 },
    });
  });

  it.each([
    ["0-23", 0xff_ffff],
    ["3", 0b1000],
    ["22-1", 0b1100_0000_0000_0000_0000_0011],
    ['"1-3,13"', 0b10_0000_0000_1110],
    ["5-4", 0xff_ffff],
  ])("reads the hours %s, first and last included", (hours, bits) => {
    expect(parse(withLine(`storage: { merge: { hours: ${hours} } }`)).storage.merge.hours).toBe(bits);
  });

  it("accepts settings of merge and scrub from variables and flags, which override the file", () => {
    const text = withLine("storage: { merge: { rate: 1MiB, hours: 2-3 } }");
    const vars = { PLOGDB_STORAGE_MERGE_RATE: "2MiB", PLOGDB_STORAGE_SCRUB_RATE: "1MiB" };
    const { merge, scrub } = parse(text, vars, { mergeRate: "3MiB", mergePaused: "true" }).storage;
    expect(merge).toMatchObject({ bytesPerSecond: 3 * 2 ** 20, paused: true, hours: 0b1100 });
    expect(scrub.bytesPerSecond).toBe(2 ** 20);
  });

  it("limits the largest value to a quarter of an extent of the chosen size", () => {
    const small = parse(withLine("storage: { size: 64MiB }")).storage.maxValueBytes;
    expect(small).toBeGreaterThan(100_000);
    expect(small).toBeLessThan(2 ** 20 / 4);
  });

  it("accepts IPv6 addresses in brackets, and host names", () => {
    const text = GOOD.replace("listen: 127.0.0.1", "listen: '[::1]'").replace("'[::1]':7001", "'[::1]:7001'");
    expect(parse(text).listen).toEqual({ host: "::1", port: 7001 });
    expect(parse(withLine("listen: localhost:7001")).listen.host).toBe("localhost");
  });

  it("accepts port 0 where no other node needs the address", () => {
    expect(parse(withLine("listen: 127.0.0.1:0")).listen.port).toBe(0);
  });
});

function clusterOf(count: number): string {
  const nodes = Array.from(
    { length: count },
    (_, index) => `  n${index + 1}: { peer: 127.0.0.1:${7101 + index}, client: 127.0.0.1:${7001 + index} }`,
  );
  return `${GOOD.slice(0, GOOD.indexOf("nodes:"))}nodes:\n${nodes.join("\n")}\n`;
}

describe("variables and flags", () => {
  it("override the file, and flags override variables", () => {
    const vars = { PLOGDB_LISTEN: "127.0.0.1:8001", PLOGDB_STORAGE_SIZE: "64MiB", PLOGDB_TIMEOUTS_REQUEST_MS: "500" };
    const config = parse(GOOD, vars, { listen: "127.0.0.1:9001" });
    expect(config.listen.port).toBe(9001);
    expect(config.storage).toMatchObject({ sizeBytes: 64 * 2 ** 20, durability: "flush" });
    expect(config.timeouts.requestMs).toBe(500);
  });

  it("contain paths relative to the working directory; paths in the file are relative to the file", () => {
    expect(parse(GOOD, { PLOGDB_DATA: "a,/b" }).data).toEqual([join(process.cwd(), "a"), "/b"]);
    expect(parse(GOOD, {}, { data: ["c"] }).data).toEqual([join(process.cwd(), "c")]);
  });

  it("are named in the error if they are invalid", () => {
    expect(refusal(GOOD, { PLOGDB_LISTEN: "nowhere" })).toEqual([expect.stringMatching(/^PLOGDB_LISTEN: listen: /)]);
    expect(refusal(GOOD, {}, { size: "many" })).toEqual([
      expect.stringMatching(/^--size: storage.size: "many" is not/),
    ]);
  });

  it("are refused if they resemble a known name, and ignored otherwise", () => {
    expect(refusal(GOOD, { PLOGDB_LISTN: "x" })).toEqual([
      "PLOGDB_LISTN: is not a known variable; did you mean PLOGDB_LISTEN?",
    ]);
    expect(parse(GOOD, { PLOGDB_SERVICE_HOST: "10.0.0.1" }).nodeId).toBe("n1");
    expect(parse(GOOD, { PLOGDB_LISTEN: "" }).listen.port).toBe(7001);
  });

  it("can replace missing values of the file", () => {
    expect(parse(withLine("", "node:"), { PLOGDB_NODE: "n3" }).replica).toBe(2);
  });
});

describe("an error names file, line, key and the remedy", () => {
  const cases: readonly (readonly [string, string, RegExp])[] = [
    ["a missing node", withLine("", "node:"), /:1:1: node: is missing; add it, for example node: n1$/],
    ["an empty node", withLine("node:"), /:2:1: node: is missing/],
    ["a node that is a number", withLine("node: 1"), /:2:1: node: 1 is not text; put it in quotes: "1"/],
    ["a node of another cluster", withLine("node: n9"), /:2:1: node: "n9" is not among the nodes \(n1, n2, n3\)/],
    ["a name with a slash", withLine("cluster: a/b"), /:1:1: cluster: "a\/b" is not a name/],
    ["a path where a list must be", withLine("data: ./x"), /:3:1: data: "\.\/x" is not a list; write it in brackets/],
    ["an empty list", withLine("data: []"), /:3:1: data: must name 1 to 16 volumes/],
    ["no data", withLine("", "data:"), /data: is missing; add it, for example data: \[/],
    ["a volume twice", withLine("data: [./a, ./a]"), /:3:13: data.1: "\.\/a" is named twice/],
    ["a volume that is a map", withLine("data: [{}]"), /data.0: a map is not a path/],
    ["no port", withLine("listen: 127.0.0.1"), /:4:1: listen: "127.0.0.1" is not an address; write host:port/],
    ["a bare port", withLine("listen: 7001"), /:4:1: listen: 7001 is not an address/],
    ["a port too high", withLine("listen: 127.0.0.1:70000"), /has a port above 65535/],
    ["a peer without a port to dial", withLine("peer: 127.0.0.1:0"), /:5:1: peer: .* names no port/],
    [
      "an open port without a password",
      withLine("listen: 0.0.0.0:7001"),
      /:4:1: listen: 0.0.0.0:7001 can be reached .* use a loopback address \(127\.0\.0\.1\)/,
    ],
    ["one port for two things", withLine("http: 127.0.0.1:7001"), /:6:1: http: .* already used for listen/],
    ["no nodes", GOOD.slice(0, GOOD.indexOf("nodes:")), /nodes: is missing; list every node/],
    ["nodes as a list", withLine("nodes: [n1]").replace(/^ {2}n.*\n/gm, ""), /:7:1: nodes: a list must be a map/],
    [
      "an even number of nodes",
      clusterOf(4),
      /:7:1: nodes: has 4 nodes; use 1, 3, 5 or 7 for one group, or a multiple/,
    ],
    ["too many nodes", clusterOf(17), /nodes: has 17 nodes/],
    ["a node that is no map", withLine("  n2: here"), /:9:3: nodes.n2: "here" must be a map/],
    ["a node without a peer", withLine("  n2: { client: 127.0.0.1:7002 }"), /:9:3: nodes.n2.peer: is missing/],
    [
      "an address of two nodes",
      GOOD.replace("7102", "7101"),
      /:9:9: nodes.n2.peer: 127.0.0.1:7101 is also the peer address of n1/,
    ],
    [
      "a second port that another node uses",
      withLine("  n2: { peer: 127.0.0.1:7102, client: 127.0.0.1:7002, clusterClientPort: 7001 }"),
      /nodes.n2.clusterClientPort: 127.0.0.1:7001 is also the client address of n1/,
    ],
    [
      "a second port that this node uses",
      withLine("  n1: { peer: 127.0.0.1:7101, client: 10.0.0.1:7001, clusterClientPort: 7101 }"),
      /nodes.n1.clusterClientPort: 127.0.0.1:7101 is already used for peer/,
    ],
    ["a node id with blanks", GOOD.replace("n2:", "n 2:"), /nodes.n 2: "n 2" is not a name/],
    [
      "an invalid size",
      withLine("storage: { size: 4GX }"),
      /:11:12: storage.size: "4GX" is not a size; write .* 512MiB or 4GiB/,
    ],
    ["a negative size", withLine("storage: { size: -1 }"), /storage.size: -1 is not a whole number of bytes/],
    ["a size that is too small", withLine("storage: { size: 1MiB }"), /"1MiB" is too small; use at least 16MiB/],
    ["an unknown durability", withLine("storage: { durability: fast }"), /"fast" is not one of flush, device, none/],
    [
      "a value above the engine's limit",
      withLine("storage: { size: 64MiB, maxValue: 1MiB }"),
      /storage.maxValue: 1MiB is too large; .* storage.size larger/,
    ],
    ["storage that is no map", withLine("storage: 4GiB"), /:11:1: storage: "4GiB" must be a map/],
    [
      "a time that is not a number",
      `${GOOD}timeouts: { requestMs: soon }\n`,
      /:12:13: timeouts.requestMs: "soon" is not a whole number from 10/,
    ],
    ["a fraction of a millisecond", `${GOOD}timeouts: { requestMs: 10.5 }\n`, /10.5 is not a whole number/],
    [
      "a misspelt key",
      withLine("lisen: 127.0.0.1:7001", "listen:"),
      /:4:1: lisen: is not a known key; did you mean listen\?/,
    ],
    [
      "an unknown key",
      `${GOOD}replicas: 3\n`,
      /:12:1: replicas: is not a known key; remove it \(known here: cluster, node,/,
    ],
    ["a misspelt inner key", withLine("storage: { sise: 4GiB }"), /:11:12: storage.sise: .* did you mean size\?/],
    ["a key twice", `${GOOD}node: n2\n`, /:12:1: .*unique.*remove one of the two/i],
    ["a tab as indentation", GOOD.replace("  n2", "\tn2"), /:9:1: .*spaces/],
    ["a bracket left open", withLine("data: [./a"), /plogdb.yaml:\d+:\d+: is not YAML/],
    ["two documents", `${GOOD}---\n${GOOD}`, /is not YAML/],
    ["an alias to nothing", withLine("node: *nobody"), /plogdb.yaml:\d+:\d+: /],
    ["text instead of a map", "just words", /:1:1: the file must be a map/],
    ["a list instead of a map", "- a\n- b\n", /:1:1: a list must be a map/],
    ["an empty file", "", /:1:1: cluster: is missing/],
    ["a prototype as a key", `${GOOD}__proto__: { node: n2 }\n`, /__proto__: is not a known key/],
  ];

  it.each(cases)("%s", (_, text, pattern) => {
    expect(
      refusal(text).some((line) => pattern.test(line) && line.startsWith("/etc/plogdb/plogdb.yaml:")),
      refusal(text).join("\n"),
    ).toBe(true);
  });

  it("reports all problems at once", () => {
    const lines = refusal(
      withLine("node: n9").replace("7102", "7101").replace("127.0.0.1:7001\npeer", "0.0.0.0:7001\npeer"),
    );
    expect(lines).toHaveLength(3);
  });

  it("opens a port without a password only if the file calls the network trusted", () => {
    const text = withLine("listen: 0.0.0.0:7001");
    expect(parse(`${text}protectedMode: false\n`)).toMatchObject({ listen: { host: "0.0.0.0" }, protectedMode: false });
    expect(refusal(`${text}protectedMode: perhaps\n`)[0]).toMatch(/"perhaps" is neither true nor false/);
  });

  const HASH = "scrypt$16384$8$1$AAAAAAAAAAAAAAAAAAAAAA==$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

  it("opens the client port if users or client certificates are configured, and no other port", () => {
    const text = withLine("listen: 0.0.0.0:7001");
    const users = `${SECRET}users: { app: { role: write, password: "${HASH}" } }\n`;
    const config = parse(text + users);
    expect(config.users).toMatchObject([{ name: "app", role: "write", password: { cost: 16_384 } }]);
    expect(refusal(text)[0]).toMatch(/^\/etc\S+:4:\d+: listen: .*name users/);
    expect(refusal(`${text}users: {}\n`)[0]).toMatch(/: listen: /);
    expect(refusal(`${text}tls: { cert: a, key: b }\n`)[0]).toMatch(/: listen: /);
    const tls = "tls: { cert: tls/n1.crt, key: /keys/n1.key, clientCa: ca.crt }\n";
    expect(parse(text + tls).tls).toEqual({
      cert: "/etc/plogdb/tls/n1.crt",
      key: "/keys/n1.key",
      ca: null,
      clientCa: "/etc/plogdb/ca.crt",
    });
    const peer = withLine("peer: 0.0.0.0:7101");
    expect(refusal(peer + users.replace(SECRET, "")).join()).toMatch(/0\.0\.0\.0:7101.*secret/);
    expect(parse(peer + users).peer).toMatchObject({ host: "0.0.0.0" });
    const peerTls = "peerTls: { cert: tls/n1.crt, key: /keys/n1.key, ca: ca.crt }\n";
    const files = { cert: "/etc/plogdb/tls/n1.crt", key: "/keys/n1.key", ca: "/etc/plogdb/ca.crt" };
    expect(parse(peer + peerTls)).toMatchObject({ peer: { host: "0.0.0.0" }, peerTls: files });
    expect(refusal(peer + peerTls.replace(", ca: ca.crt", ""))[0]).toMatch(/peerTls\.ca: is missing/);
    const http = `${GOOD}http: 0.0.0.0:7201\n`.replace(/^http: 127.*\n/m, "");
    expect(refusal(http + users)[0]).toMatch(/: http: 0\.0\.0\.0:7201 can be reached.*httpTls/);
    const httpTls = tls.replace("tls:", "httpTls:");
    expect(refusal(http + httpTls.replace(", clientCa: ca.crt", ""))[0]).toMatch(/: http: .*clientCa/);
    expect(parse(http + httpTls)).toMatchObject({
      http: { port: 7201 },
      tls: null,
      httpTls: { clientCa: "/etc/plogdb/ca.crt" },
    });
    expect(refusal(GOOD.replace(/^http:.*\n/m, "") + httpTls)[0]).toMatch(/httpTls: is for the HTTP port; add http/);
  });

  it("refuses users without a role or a hash, and does not repeat a possible password", () => {
    const withUser = (entry: string): string => `${GOOD}users: { app: ${entry} }\n`;
    expect(refusal(withUser("{ role: owner, password: hunter2 }"))).toEqual([
      expect.stringMatching(/users\.app\.role: "owner" is not one of read, write, admin/),
      expect.stringMatching(
        /users\.app\.password: is not the hash of a password; use the output of `plogdb hash-password`$/,
      ),
    ]);
    expect(refusal(`${GOOD}${SECRET}users: { "a b": { role: read, password: "${HASH}" } }\n`)[0]).toMatch(
      /"a b" is not a name/,
    );
    expect(refusal(`${GOOD}tls: { cert: a }\n`)[0]).toMatch(/tls\.key: is missing/);
    expect(refusal(`${GOOD}tls: { cert: a, kye: b, key: c }\n`)[0]).toMatch(/did you mean key\?/);
  });

  it("refuses aliases that expand without limit", () => {
    const layers = Array.from({ length: 12 }, (_, index) => {
      const inner = index === 0 ? "x" : Array.from({ length: 9 }, () => `*a${index - 1}`).join(", ");
      return `a${index}: &a${index} [${inner}]`;
    });
    expect(refusal(layers.join("\n"))[0]).toMatch(/plogdb.yaml:1:1: cannot be expanded/);
  });

  it("shortens quoted values", () => {
    const [line = ""] = refusal(withLine(`listen: ${"x".repeat(10_000)}`));
    expect(line.length).toBeLessThan(300);
  });
});

describe("reading from disk", () => {
  let directory = "";
  beforeEach(() => {
    directory = temporaryDirectory();
  });

  it("resolves paths relative to the file", () => {
    const file = join(directory, "plogdb.yaml");
    writeFileSync(file, GOOD);
    expect(loadConfig(file, {}, {}).data).toEqual([join(directory, "data/n1")]);
  });

  it("names the missing file", () => {
    const file = join(directory, "none.yaml");
    expect(() => loadConfig(file, {}, {})).toThrow(
      /none\.yaml: cannot be read \(ENOENT\); name an existing file after --config/,
    );
    expect(() => loadConfig(directory, {}, {})).toThrow(/cannot be read \(EISDIR\)/);
  });

  it("does not read a file that is too large", () => {
    const file = join(directory, "large.yaml");
    writeFileSync(file, "#".repeat(2 * 2 ** 20));
    expect(() => loadConfig(file, {}, {})).toThrow(/is 2MiB long/);
    writeFileSync(file, "#".repeat(2 ** 20 + 1));
    expect(() => loadConfig(file, {}, {})).toThrow(/1048577 bytes.*1048576 bytes/);
  });
});

describe("invalid settings of merge and scrub", () => {
  it.each([
    ["storage: { merge: { hours: 1-24 } }", /storage\.merge\.hours.*above 23/],
    ["storage: { merge: { hours: night } }", /storage\.merge\.hours.*not a range of hours/],
    ["storage: { merge: { rate: 1KiB } }", /storage\.merge\.rate.*too small/],
    ["storage: { merge: { paused: maybe } }", /storage\.merge\.paused.*neither true nor false/],
    ["storage: { merge: { speed: 1 } }", /storage\.merge\.speed.*not a known key/],
    ["storage: { merge: fast }", /storage\.merge.*must be a map/],
    ["storage: { scrub: { rat: 1MiB } }", /storage\.scrub\.rat.*did you mean rate/],
    ["collection: { passSecond: 60 }", /collection\.passSecond.*did you mean passSeconds/],
  ])("refuses %s", (line, message) => {
    const [first] = refusal(withLine(line, "storage:"));
    expect(first).toMatch(/plogdb\.yaml:\d+/);
    expect(first).toMatch(message);
  });

  it("names the flag with the invalid value", () => {
    expect(refusal(GOOD, {}, { mergeHours: "25" })[0]).toMatch(/--merge-hours/);
  });
});

it("refuses rules whose first word YAML takes for an anchor, and accepts an anchor that is used", async () => {
  const password = await hashPassword("secret");
  const withRules = (...all: string[]): string =>
    `${GOOD}users:\n${all.map((rules, at) => `  u${at}:\n    role: write\n    password: "${password}"\n    rules: ${rules}\n`).join("")}${SECRET}`;
  for (const rules of ["&shop:* ~shop:*", "&news ~shop:*", "&shop:*"])
    expect(refusal(withRules(rules)).join()).toMatch(/plogdb.yaml:16:5.*put the rules in quotes/);
  const { users } = parse(withRules("&same ~shop:*", "*same", '"&shop:* ~shop:*"'));
  expect(users.map(({ rules }) => rules)).toEqual(["~shop:*", "~shop:*", "&shop:* ~shop:*"]);
});

it.each([
  [
    GOOD.replace("listen: 127.0.0.1", "listen: [::1]"),
    ':4:14: YAML takes the [ of this address for a list; put it in quotes: "[::1]:7001"',
  ],
  [`${GOOD}users: { 007: { role: read } }`, 'YAML reads the key 007 as "7"; put it in quotes'],
  [`${GOOD}users: { app: { role: read, rule: "~a" } }`, "did you mean rules?"],
])("names the cause of a slip in YAML (%#)", (text, hint) => {
  expect(refusal(text).join("\n")).toContain(hint);
});

it("needs a secret or certificates for the peers of a cluster with users, and never repeats a secret", async () => {
  const withUsers = `${GOOD}users: { app: { role: read, password: "${await hashPassword("x")}" } }\n`;
  expect(refusal(withUsers)).toEqual([expect.stringMatching(/:5:1: peer: any program .* the same `secret`/)]);
  expect(parse(withUsers, { PLOGDB_SECRET: "0123456789abcdef" }).secret).toEqual(["0123456789abcdef"]);
  expect(parse(`${withUsers}secret: [none, 0123456789abcdef]`).secret).toEqual([null, "0123456789abcdef"]);
  for (const list of ["none,0123456789abcdef", "[none, 0123456789abcdef]\n", '["none", "0123456789abcdef"]'])
    expect(parse(withUsers, { PLOGDB_SECRET: list }).secret, list).toEqual([null, "0123456789abcdef"]);
  for (const weak of ["hunter2", "none", "[none]", "12345678901234567890", "[]"])
    expect(refusal(`${GOOD}secret: ${weak}`)).toEqual([
      expect.stringMatching(/secret: is a text of at least 16 [^\d]*24`$/),
    ]);
});
