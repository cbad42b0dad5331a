// Goal: the certificates that the command makes work as docs/operate/security.md says: for a client that checks
// names, and for the admin commands without a client certificate. Method: one node as a real process, https, the
// command itself.
import { readFileSync, rmSync, statSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { canMakeCertificates } from "../support/certificates.mjs";
import { freePorts, until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { RunningCommand, runCommand, writeConfig } from "./command.ts";

function statusOver(port: number, ca: Buffer): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    get({ host: "localhost", port, path: "/keys/none", ca }, (response) => {
      response.resume();
      resolve(response.statusCode);
    }).on("error", reject);
  });
}

describe.runIf(canMakeCertificates)("plogdb certificates", () => {
  it("makes what nodes, clients and operators need, and keeps what is there", async () => {
    const home = temporaryDirectory();
    const [client = 0, peer = 0, http = 0] = await freePorts(3);
    const file = join(home, "n1.yaml");
    const pair = "cert: tls/n1.crt, key: tls/n1.key";
    const tls = `tls: { ${pair}, ca: tls/ca.crt }\nhttpTls: { ${pair} }\n`;
    writeConfig(file, [client, peer], `http: 127.0.0.1:${http}\n${tls}`);
    const words = ["certificates", "--config", file, "--to", join(home, "tls")];
    expect(await runCommand(words)).toMatchObject({ code: 0, text: expect.stringContaining("ca, n1, client") });
    const made = readFileSync(join(home, "tls/n1.crt"));
    expect(statSync(join(home, "tls/n1.key")).mode & 0o077).toBe(0);
    rmSync(join(home, "tls/client.crt"));
    expect(await runCommand(words)).toMatchObject({
      code: 0,
      text: expect.stringMatching(/new certificates: client\n/),
    });
    expect(readFileSync(join(home, "tls/n1.crt"))).toEqual(made);

    const node = new RunningCommand(["server", "--config", file]);
    await until("the node serves", () => node.stdout.includes('"event":"ready"'));
    expect(await statusOver(http, readFileSync(join(home, "tls/ca.crt")))).toBe(404);
    const status = await runCommand(["cluster", "status", "--config", file]);
    expect(status).toMatchObject({ code: 0, text: expect.stringContaining("voter") });
  });
});
