// Goal: addresses and passwords work as people type them, and no error shows a password. Method: generated passwords, and
// a real server that asks for a password and a client certificate.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { connectRedis, isRedisAddress, nameOf, parseRedisAddress } from "../../src/tools/transfer/redis/address.ts";
import { importFromRedis } from "../../src/tools/transfer/redis/redis-import.ts";
import { canMakeCertificates, Certificates } from "../support/certificates.mjs";
import { freePort, until } from "../support/processes.mjs";
import { hasRedis } from "../support/redis-server.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { Printed, TestCluster } from "./nodes.ts";
import { startRedis } from "./redis-servers.ts";

describe("an address", () => {
  it.each([
    ["host:1", "host:1", "PING"],
    [" REDIS://host/ ", "host:6379", "PING"],
    ["localhost", "localhost:6379", "PING"],
    ["127.0.0.1", "127.0.0.1:6379", "PING"],
    ["::1", "[::1]:6379", "PING"],
    ["[::1]:2/0", "[::1]:2", "PING"],
    [":3", "localhost:3", "PING"],
    ["me:a/b@c#d?@host", "host:6379", "AUTH me a/b@c#d?"],
    ["valkeys://me:50%25@host:4", "host:4", "AUTH me 50%"],
    ["redis://:50%off@host", "host:6379", "AUTH 50%off"],
    ["redis://secret@host", "host:6379", "AUTH secret"],
    ["redis://me:@host", "host:6379", "AUTH me "],
    ["redis://host?username=me&password=a@b", "host:6379", "AUTH me a@b"],
    ["unix://me:secret@/run/redis.sock", "/run/redis.sock", "AUTH me secret"],
  ])("can be written as %s", (text, name, login) => {
    expect(isRedisAddress(text)).toBe(true);
    const address = parseRedisAddress(text);
    expect([nameOf(address), address.login.join(" ")]).toEqual([name, login]);
  });

  it("differs from names of files", () => {
    const names = ["keys.resp", "./host:1", "backups/a:1", "keys@monday", "keys-04:51:30", "redis/dump.rdb"];
    expect(names.filter(isRedisAddress)).toEqual([]);
  });

  it.each([
    "http://me:secret@host",
    "redis://:secret",
    "me:secret@host:99999",
    "host:1,password=secret",
    "redis:/me:secret@host",
  ])("such as %s is refused with the right form, and without its password", (text) => {
    expect(isRedisAddress(text)).toBe(true);
    expect(() => parseRedisAddress(text)).toThrow(/^(?!.*secret).*redis:\/\/HOST:PORT/);
  });

  it("carries any password, encoded or not", async () => {
    const passwords = fc.oneof(fc.string(), fc.string({ unit: fc.constantFrom(..."%4a@:/?#\n\0 é密".split("")) }));
    const property = fc.property(passwords, (password) => {
      const forms = [encodeURIComponent(password), ...(/%[\da-f]{2}/i.test(password) ? [] : [password])];
      const login = ["AUTH", "me", Buffer.from(password).toString("latin1")];
      for (const form of forms)
        expect(parseRedisAddress(`redis://me:${form}@host`)).toMatchObject({ host: "host", login });
    });
    await fc.assert(property, { numRuns: 1000 });
  });
});

describe.runIf(hasRedis)("a connection to Redis", () => {
  it.runIf(canMakeCertificates)("presents a client certificate and a password of any bytes", async () => {
    const [cluster, files, port] = [
      await TestCluster.start(1),
      new Certificates(temporaryDirectory()),
      await freePort(),
    ];
    files.authority("ca");
    files.certificate("own", "ca");
    const [cacert, cert, key] = [files.path("ca.crt"), files.path("own.crt"), files.path("own.key")];
    const { client } = await startRedis([
      "--tls-port",
      String(port),
      "--tls-cert-file",
      cert,
      "--tls-key-file",
      key,
      "--tls-ca-cert-file",
      cacert,
    ]);
    const [password, redisPasswordFile] = [" p\xc3\xa4\xff\0\n%41 ", files.path("password")];
    await client.must("ACL", "SETUSER", "default", `>${password}`);
    writeFileSync(redisPasswordFile, `${password}\n`, "latin1");
    const options = { config: cluster.config, from: `rediss://127.0.0.1:${port}`, isOnce: false, isVerified: false };
    const printed = new Printed();
    await expect(importFromRedis(options, printed)).rejects.toThrow("--cacert");
    await expect(importFromRedis({ ...options, cacert }, printed)).rejects.toThrow("--cert and --key");
    await expect(importFromRedis({ ...options, cacert, cert, key, sni: "other" }, printed)).rejects.toThrow("--sni");
    const running = importFromRedis({ ...options, cacert, cert, key, redisPasswordFile }, printed);
    await until("the import follows changes", () => printed.events.some(({ event }) => event === "following"));
    await client.must("SET", "a", "1");
    process.emit("SIGINT");
    expect([await running, await cluster.ask(0, "EXISTS", "a")]).toEqual([0, 1]);
  });

  it("can use a Unix socket, and hides a password that the server repeats", async () => {
    const path = join(temporaryDirectory(), "socket");
    await (await startRedis(["--unixsocket", path, "--rename-command", "AUTH", ""])).client.must("PING");
    (await connectRedis(parseRedisAddress(path))).close();
    await expect(connectRedis(parseRedisAddress(`unix://:secret@${path}`))).rejects.toThrow(/unknown command 'AUTH'$/);
  });
});
