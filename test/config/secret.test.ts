// A secret is what its owner meant, in a value or in a file, and no message repeats it.
import { hash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { parseConfig } from "../../src/config/config.ts";
import { parseSecrets, readSecrets } from "../../src/config/secret.ts";
import { checkConfig } from "../../src/server/check-config.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const [OLD, NEW] = ["9b41e07c5ad2f6388c1e74b0d95a26f3", "77aa07c5d0b2f6388c1e74b0d95a1e04"];

it.each([`${NEW},${OLD}`, `"${NEW},${OLD}"`, `'[${NEW}, ${OLD}]'`, `"${NEW}", "${OLD}"`, ` ["${NEW}","${OLD}"]\n`])(
  "understands the list %j",
  (text) => expect(parseSecrets(text)).toEqual({ ok: true, value: [NEW, OLD] }),
);

it.each([
  ...["{PLOGDB_SECRET}", "{SECRET:-fallback}", "(openssl rand -hex 24)", "PLOGDB_SECRET_TEXT"].map(
    (rest) => `$${rest}`,
  ),
  ...["Service Unavailable", "503 Service Temporarily Unavailable", '{"errors":["permission denied"]}'],
  ...["%PLOGDB_SECRET_TEXT%", "{{ .Values.secret }}", "<your secret goes here>"],
  ...[
    "/run/secrets/plogdb",
    "./secrets/Plogdb1",
    "C:\\plogdb\\the-secret",
    "cluster-secret.txt",
    "op://vault/plogdb/a",
  ],
  ...[`[${OLD} ${NEW}]`, `none ${NEW}`, `${OLD};${NEW}`, `${OLD}\n${NEW}`, `[${OLD},${NEW}`, `"${OLD},${NEW}`],
  ...[
    `PLOGDB_SECRET=${OLD}`,
    `CLUSTER_SECRET=${OLD}`,
    `secret: ${OLD}`,
    `${OLD} # since May`,
    `${OLD}\u200b`,
    `“${OLD}”`,
    `${OLD}\\n`,
  ],
])("refuses %j, and does not repeat it", (text) => {
  const parsed = parseSecrets(text);
  expect(parsed.ok).toBe(false);
  for (const part of [text, OLD, NEW]) expect(JSON.stringify(parsed)).not.toContain(part);
});

it("takes random secrets and phrases as they are", async () => {
  const forms = fc.constantFrom<BufferEncoding>("hex", "base64", "base64url");
  await fc.assert(
    fc.property(fc.nat(), forms, (seed, form) => {
      const secret = hash("sha256", String(seed), "buffer").toString(form);
      expect(parseSecrets(secret)).toEqual({ ok: true, value: [secret] });
    }),
  );
  for (const secret of ["/k3Jx9/aB1cQ7+LmZp0wTy==", "correct horse battery staple", "p$4k{9}#x!Zq7&w2Lm"])
    expect(parseSecrets(secret)).toEqual({ ok: true, value: [secret] });
});

function read(content: string | Buffer) {
  const path = join(temporaryDirectory(), "secret");
  writeFileSync(path, content);
  return readSecrets(path);
}

it.each([
  ["lines", `${NEW}\n${OLD}\n`],
  ["a mark and CRLF", `\ufeff${NEW}\r\n${OLD}\r\n`],
  ["CR, blanks and empty lines", `\r ${NEW} \t\r\r${OLD}\u00a0\r\r`],
  ["a comment", `# the new one first\n${NEW}\n${OLD}`],
  ["a list", `"${NEW}, ${OLD}"\n`],
  ["UTF-16", Buffer.from(`\ufeff${NEW}\r\n${OLD}\r\n`, "utf16le")],
])("reads a file with %s", (_name, content) => expect(read(content)).toEqual({ ok: true, value: [NEW, OLD] }));

it.each([
  ["the old secret behind a #", `${NEW}\n#${OLD}\n`],
  ["the old secret behind //", `${NEW}\n//${OLD}\n`],
  ["a comment without a blank", `#changed-in-january\n${NEW}\n`],
  ["a title", `Secret of the cluster\n${NEW}\n`],
  ["labels", `new: ${NEW}\nold: ${OLD}\n`],
  ["variables", `NEW=${NEW}\nOLD=${OLD}\n`],
  ["a key", `-----BEGIN PRIVATE KEY-----\n${NEW}\n-----END PRIVATE KEY-----\n`],
  ["wrapped base64", hash("sha512", "seed", "base64").replace(/.{64}/, "$&\n")],
])("takes no line of a file with %s for a secret", (_name, content) => {
  const parsed = read(content);
  expect(parsed).toEqual({ ok: false, problem: expect.stringContaining("in quotes") });
  for (const secret of [OLD, NEW]) expect(JSON.stringify(parsed)).not.toContain(secret);
});

it("takes any secret from a file if it is alone or in quotes, and any two random ones", async () => {
  for (const secret of ["correct horse battery staple", `#${OLD}`]) {
    expect(read(`${secret}\n`)).toEqual({ ok: true, value: [secret] });
    expect(read(`${NEW}\n"${secret}"\n`)).toEqual({ ok: true, value: [NEW, secret] });
  }
  const forms = fc.constantFrom<BufferEncoding>("hex", "base64", "base64url");
  const random = fc.tuple(fc.nat(), forms).map(([seed, form]) => hash("sha256", String(seed), "buffer").toString(form));
  await fc.assert(
    fc.property(random, random, (a, b) => {
      expect(read(`${a}\n${b}\n`)).toEqual({ ok: true, value: [a, b] });
    }),
  );
});

it("names what is wrong with a file", () => {
  expect([read("\n"), read(Buffer.from([0xc3, 0x28])), read("x".repeat(20_000)), readSecrets(OLD)]).toMatchObject(
    ["is empty", "is not text", "too long", "ENOENT"].map((part) => ({ problem: expect.stringContaining(part) })),
  );
});

const FILE = `cluster: c\nnode: n1\ndata: [d]\nlisten: 127.0.0.1:1\npeer: 127.0.0.1:2\nnodes:\n  n1: { peer: 127.0.0.1:2, client: 127.0.0.1:1 }\n`;
const PHRASE = "only-letters-in-this-one";

it.each([
  [`  secret: ${PHRASE}`, PHRASE],
  [`  secret: [${PHRASE}, ${OLD}]`, PHRASE],
  [`secret:${PHRASE}: 1`, PHRASE],
  [`logLevel: info\n  secret ${PHRASE}`, PHRASE],
  [`logLevel: ${OLD}`, OLD],
  [`${OLD}: 1`, OLD],
  [`secretFile: ${PHRASE}`, PHRASE],
  [`peerTls: { ca: a, cert: b, key: "-----BEGIN PRIVATE KEY-----\\n${PHRASE}" }`, PHRASE],
])("refuses the line %j without its secret", (line, secret) => {
  const check = (): void => checkConfig(parseConfig(FILE + line, "n1.yaml", {}, {}));
  expect(check).toThrow();
  expect(check).not.toThrow(secret);
});

it("takes the file from a variable, but not beside a secret", () => {
  const environment = { PLOGDB_SECRET_FILE: "/run/secrets/plogdb" };
  expect(parseConfig(FILE, "n1.yaml", environment, {}).secretFile).toBe("/run/secrets/plogdb");
  expect(() => parseConfig(`${FILE}secret: ${OLD}`, "n1.yaml", environment, {})).toThrow("remove one of the two");
});
