// Goal: the recipes of the manual about users and passwords work while a Redis client and a client of the library keep writing.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { hashPassword, loadConfig } from "../../../src/config/index.ts";
import { connect } from "../../../src/index.ts";
import { blocksOf } from "../../support/manual.ts";
import { PATIENT_MS } from "../../support/patience.mjs";
import { until } from "../../support/processes.mjs";
import { type TestCluster, WITH_SECRET } from "../../support/test-cluster.ts";
import { connected, refuses, run } from "../sharing/helpers.ts";
import { type Login, redisAddresses, startCluster } from "./entrances.ts";

const [ACCESS, SECURITY] = ["docs/operate/access.md", "docs/operate/security.md"];
const blockOf = (page: string, part: string): string =>
  blocksOf(page).find(({ text }) => text.includes(part))?.text ?? "";

/** Two callers, each of which increments a key of its own until a call fails. */
class Application {
  readonly failures: unknown[] = [];
  readonly #counts = new Map<string, number>();
  readonly #loops: Promise<void>[] = [];
  #isStopped = false;

  static async start(cluster: TestCluster, name: string, login: Login): Promise<Application> {
    const redis = await connected(cluster, 1, ...(login === null ? [] : [`AUTH ${login.join(" ")}`]));
    const credentials = login === null ? {} : { user: login[0], password: login[1] };
    const db = await connect({
      cluster: "test",
      nodes: redisAddresses(cluster),
      requestMs: PATIENT_MS,
      ...credentials,
    });
    onTestFinished(() => db.close());
    const application = new Application();
    application.#repeat(`shop:${name}:redis`, (key) => redis.must("INCR", key));
    application.#repeat(`shop:${name}:library`, (key) => db.increment(key));
    await application.goesOn();
    return application;
  }

  #repeat(key: string, increment: (key: string) => Promise<unknown>): void {
    this.#counts.set(key, 0);
    const loop = async (): Promise<void> => {
      for (let count = 1; !this.#isStopped; count++) {
        await increment(key);
        this.#counts.set(key, count);
      }
    };
    this.#loops.push(loop().catch((error: unknown) => void this.failures.push(error)));
  }

  async goesOn(): Promise<void> {
    const before = new Map(this.#counts);
    const haveAll = (): boolean => [...this.#counts].every(([key, count]) => count > (before.get(key) ?? 0) + 2);
    await until("both callers write", () => this.failures.length > 0 || haveAll());
    expect(this.failures).toEqual([]);
  }

  async stop(): Promise<void> {
    await this.goesOn();
    this.#isStopped = true;
    await Promise.all(this.#loops);
    expect(this.failures).toEqual([]);
  }

  /** Both callers fail, and each write that took effect has had its answer. */
  async isLockedOut(admin: Awaited<ReturnType<typeof connected>>): Promise<void> {
    await Promise.all(this.#loops);
    expect(this.failures).toContainEqual(expect.objectContaining({ code: "DENIED" }));
    for (const [key, count] of this.#counts) expect(await run(admin, `GET ${key}`), key).toBe(String(count));
  }
}

function reloadWith(cluster: TestCluster, users: object): void {
  for (const [at, server] of cluster.servers.entries()) {
    const file = join(cluster.directory, `n${at + 1}.yaml`);
    writeFileSync(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, "utf8")) as object), users }));
    expect(server.reload(loadConfig(file, {}, {})).needsRestart).toEqual([]);
  }
}

/** The users of a block of the manual, all with this hash. */
function usersOf(block: string, hash: string): Record<string, object> {
  return (parse(block.replaceAll(/scrypt\$[^"]*/g, () => hash)) as { users: Record<string, object> }).users;
}

it("a stored user is created, gets a new password, loses a leaked one, and is removed", async () => {
  const cluster = await startCluster(3, WITH_SECRET);
  const admin = cluster.connect(0);
  expect(await run(admin, ...blockOf(ACCESS, "ACL SETUSER shop").trim().split("\n"))).toContain("no permissions");
  const leaked = await Application.start(cluster, "leaked", ["shop", "secret"]);

  await run(admin, "ACL SETUSER shop >new");
  const renewed = await Application.start(cluster, "renewed", ["shop", "new"]);
  await run(admin, "ACL SETUSER shop <secret");
  await Promise.all([leaked.goesOn(), renewed.stop()]);

  // A client of the library with the right password logs in again by itself, and no call fails.
  const db = await connect({
    cluster: "test",
    nodes: redisAddresses(cluster),
    user: "shop",
    password: "new",
    requestMs: PATIENT_MS,
  });
  onTestFinished(() => db.close());
  const [calls, transactions] = [
    () => db.increment("shop:calls"),
    () => db.transaction((tx) => tx.increment("shop:runs")),
  ];
  const loops = [calls, transactions].map(async (call) => {
    for (let count = 0; count < 30; count++) await call();
  });
  await Promise.all([run(admin, "CLIENT KILL USER shop"), ...loops]);
  await leaked.isLockedOut(admin);
  expect(await run(admin, "MGET shop:calls shop:runs")).toEqual(["30", "30"]);

  const last = await Application.start(cluster, "last", ["shop", "new"]);
  await run(admin, "ACL DELUSER shop");
  await last.isLockedOut(admin);
});

it("an open cluster gets users in its files, one of which then changes its password", async () => {
  const cluster = await startCluster(3, WITH_SECRET);
  const [old = "", fresh = ""] = await Promise.all(["old", "new"].map((password) => hashPassword(password)));
  const users = { ...usersOf(blockOf(SECURITY, "role: admin"), old), ...usersOf(blockOf(ACCESS, "role: write"), old) };
  const anonymous = await Application.start(cluster, "anonymous", null);
  reloadWith(cluster, users);
  const admin = await connected(cluster, 0, "AUTH ops old");
  await anonymous.isLockedOut(admin);
  await refuses(await connected(cluster, 0, "AUTH old", "GET shop:1"), "SET shop:1 v", /^NOPERM/);
  await refuses(await connected(cluster, 0, "AUTH shop old"), "GET billing:7", /^NOPERM/);

  const withPassword = (password: unknown): object => ({ ...users, shop: { ...users.shop, password } });
  const before = await Application.start(cluster, "before", ["shop", "old"]);
  reloadWith(cluster, withPassword([old, fresh]));
  const after = await Application.start(cluster, "after", ["shop", "new"]);
  await before.goesOn();
  reloadWith(cluster, withPassword(fresh));
  await Promise.all([before.isLockedOut(admin), after.stop()]);
});
