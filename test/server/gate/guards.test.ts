// Goal: each guard of a server holds at each of its entrances. The rows are the guards, and the columns the entrances.
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Node } from "../../../src/node/node.ts";
import { ENTRANCES } from "../../../src/server/state/client.ts";
import { RestoreHold } from "../../../src/server/state/restore-hold.ts";
import { Users } from "../../../src/server/state/users.ts";
import { until } from "../../support/processes.mjs";
import type { RespClient } from "../../support/resp-client.mjs";
import type { TestCluster, TestClusterOptions } from "../../support/test-cluster.ts";
import { run, untilBlocked } from "../sharing/helpers.ts";
import { COLUMNS, type Login, startCluster, type Visitor } from "./entrances.ts";

const SHOP: Login = ["shop", "old"];
const DENIED = /^(NOPERM|DENIED)$/;
const LOGGED_OUT = /^(NOAUTH|WRONGPASS|DENIED|CLOSED)$/;

interface Scene {
  readonly cluster: TestCluster;
  readonly admin: RespClient;
  /** It has logged in as "shop", and has made one request. */
  readonly shop: Visitor;
  readonly enter: (login: Login) => Promise<Visitor>;
}

interface Guard {
  readonly options?: TestClusterOptions;
  check(scene: Scene): Promise<void>;
}

const shown = async (admin: RespClient, command: string): Promise<string> => String(await run(admin, command));
const linesOfShop = async (admin: RespClient): Promise<string[]> =>
  (await shown(admin, "CLIENT LIST")).split("\n").filter((line) => line.includes(" user=shop "));
const figure = async (admin: RespClient, name: string): Promise<number> =>
  Number(new RegExp(`^${name}:(\\d+)`, "m").exec(await shown(admin, "INFO all"))?.[1]);

async function expectNoWrite({ admin, shop }: Scene, refusal: RegExp): Promise<void> {
  expect(await shop.set("shop:1", "v")).toMatch(refusal);
  expect(await run(admin, "EXISTS shop:1")).toBe(0);
}

const GUARDS: Readonly<Record<string, Guard>> = {
  "a login is needed, and a wrong one is logged": {
    async check({ admin, enter }) {
      await run(admin, "ACL SETUSER default >root");
      for (const login of [null, ["shop", "wrong"]] as const)
        expect(await (await enter(login)).get("shop:1")).toMatch(LOGGED_OUT);
      expect(await shown(admin, "ACL LOG")).toMatch(/reason,auth,.*username,shop/);
    },
  },
  "the rules of default hold without a login": {
    async check({ admin, enter }) {
      const guest = await enter(null);
      expect(await guest.get("shop:1")).toBe("OK");
      await run(admin, "ACL SETUSER default resetkeys ~public:*");
      expect([await guest.get("shop:1"), await guest.get("public:1")]).toEqual([expect.stringMatching(DENIED), "OK"]);
    },
  },
  "the rules of a user hold, and the log names its connection": {
    async check({ admin, shop }) {
      expect(await shop.get("bank:1")).toMatch(DENIED);
      const [id = "no line"] = (await linesOfShop(admin))[0]?.split(" ") ?? [];
      expect(await shown(admin, "ACL LOG")).toMatch(new RegExp(`object,bank:1,.*${id} `));
    },
  },
  "a revoked right is gone at once": {
    async check(scene) {
      await run(scene.admin, "ACL SETUSER shop -set");
      await expectNoWrite(scene, DENIED);
    },
  },
  "a removed user is gone at once": {
    async check(scene) {
      await run(scene.admin, "ACL SETUSER other", "ACL DELUSER shop");
      await expectNoWrite(scene, LOGGED_OUT);
    },
  },
  "a user that the node cannot confirm is refused": {
    async check(scene) {
      const doubt = vi
        .spyOn(Users.prototype, "doubtAbout")
        .mockImplementation((user) => (user?.name === "shop" ? "refused" : null));
      onTestFinished(() => doubt.mockRestore());
      await expectNoWrite(scene, /^(NOQUORUM|LOADING)$/);
    },
  },
  "CLIENT KILL USER ends a wait, and the use of a replaced password": {
    async check(scene) {
      const { admin, shop } = scene;
      const wait = shop.wait("shop:news");
      await untilBlocked(admin, 1);
      expect(await run(admin, "ACL SETUSER shop >new <old", "CLIENT KILL USER shop")).toBe(1);
      expect(await wait).toMatch(LOGGED_OUT);
      await expectNoWrite(scene, LOGGED_OUT);
    },
  },
  "CLIENT KILL ID closes the connection": {
    async check({ admin }) {
      const [id = "no line"] = (await linesOfShop(admin))[0]?.split(" ") ?? [];
      expect(await run(admin, `CLIENT KILL ID ${id.slice("id=".length)}`)).toBe(1);
      await until("it is gone", async () => !(await shown(admin, "CLIENT LIST")).includes(`${id} `));
    },
  },
  "CLIENT PAUSE keeps writes out, and lets reads in": {
    async check({ admin, shop, enter }) {
      const guest = await enter(null);
      await run(admin, "CLIENT PAUSE 600000 WRITE");
      expect(await shop.get("shop:1")).toBe("OK");
      const refusals: string[] = [];
      const writes = [shop, guest].map(async (one) => refusals.push(await one.set("shop:1", "v")));
      await until(
        "both wait, or are refused",
        async () => refusals.length + (await figure(admin, "blocked_clients")) === 2,
      );
      expect([await run(admin, "EXISTS shop:1"), refusals.filter((code) => code !== "BUSY")]).toEqual([0, []]);
      await run(admin, "CLIENT UNPAUSE");
      await Promise.all(writes);
      expect(await shop.set("shop:1", "v")).toBe("OK");
    },
  },
  "the hold of a restore keeps it out": {
    async check({ admin, shop }) {
      const asked = vi.spyOn(RestoreHold.prototype, "refuses");
      onTestFinished(() => asked.mockRestore());
      await run(admin, "EXISTS shop:1");
      const hold = asked.mock.contexts[0] as RestoreHold;
      expect(await hold.begin({})).toBeNull();
      expect([await shop.get("shop:1"), await shop.set("shop:1", "v")]).toEqual(["LOADING", "LOADING"]);
      expect([await hold.end({}), await run(admin, "EXISTS shop:1")]).toEqual([null, 0]);
    },
  },
  "a write that may be older than its time limit is refused, and a read is not": {
    async check(scene) {
      const stall = vi.spyOn(Node.prototype, "refusalOfInput").mockReturnValue({ code: "BUSY", message: "too old" });
      onTestFinished(() => stall.mockRestore());
      expect(await scene.shop.get("shop:1")).toBe("OK");
      await expectNoWrite(scene, /^BUSY$/);
      stall.mockRestore();
      expect(await scene.shop.set("shop:1", "v")).toBe("OK");
    },
  },
  "a connection beyond the limit is refused and counted": {
    options: { limits: { maxClients: 2, maxHttpClients: 1 } },
    async check({ admin, shop, enter }) {
      const further = enter(SHOP).then((one) => one.get("shop:1"));
      await until("it is refused", async () => (await figure(admin, "rejected_connections")) > 0);
      expect([await shop.get("shop:1"), (await linesOfShop(admin)).length]).toEqual(["OK", 1]);
      // A client of the library tries again until it has a place.
      await run(admin, "ACL SETUSER other", "ACL DELUSER shop");
      expect(await further).not.toBe("OK");
    },
  },
  "CLIENT LIST, INFO and the metrics count it and its requests": {
    async check({ cluster, admin, shop }) {
      expect([(await linesOfShop(admin)).length, await figure(admin, "connected_clients")]).toEqual([1, 2]);
      expect(await (await cluster.fetch(0, "/metrics")).text()).toMatch(/^plogdb_clients(\{.*\})? 2$/m);
      const before = await figure(admin, "total_commands_processed");
      await Promise.all([shop.get("shop:1"), shop.set("shop:2", "v")]);
      expect(await figure(admin, "total_commands_processed")).toBe(before + 3); // and one INFO
    },
  },
  "its requests and bytes count for its user, and its keys for their prefix": {
    async check({ cluster, shop }) {
      const counts = async (): Promise<number[]> => {
        const page = await (await cluster.fetch(0, "/metrics")).text();
        return Array.from(page.matchAll(/^plogdb_user_\w+\{user="shop"\} (\d+)$/gm), ([, count]) => Number(count));
      };
      const before = await counts();
      await shop.set("shop:1", "v".repeat(50_000));
      for (let at = 0; at < 10; at++) await shop.get("shop:1");
      expect(await shop.get("bank:1")).toMatch(DENIED);
      const [requests, received = 0, sent = 0] = (await counts()).map((count, at) => count - (before[at] ?? 0));
      expect([requests, Math.round(received / 50_000), Math.round(sent / 50_000)]).toEqual([12, 1, 10]);
      expect(await (await cluster.fetch(0, "/metrics?prefixes")).text()).toContain('{database="0",prefix="shop:"}');
    },
  },
  "MONITOR shows its keys to those who may read them": {
    async check({ cluster, admin, shop }) {
      const other = cluster.connect(0);
      await run(other, "ACL SETUSER other on >other ~shop:2 +@all", "AUTH other other", "MONITOR");
      await run(admin, "MONITOR");
      for (const key of ["shop:1", "shop:2"]) await shop.set(key, "v");
      expect(JSON.stringify(await admin.receive())).toContain("shop:1");
      expect(JSON.stringify(await other.receive())).toContain("shop:2");
    },
  },
};

it("has a column for each entrance", () => {
  const filled = Object.entries(COLUMNS).flatMap(([entrance, ports]) =>
    Object.keys(ports).length > 0 ? entrance : [],
  );
  expect(filled).toEqual(ENTRANCES);
});

describe.each(ENTRANCES.flatMap((entrance) => Object.entries(COLUMNS[entrance])))("for %s", (_, enterAt) => {
  it.each(Object.entries(GUARDS))("%s", async (_name, guard) => {
    const cluster = await startCluster(1, guard.options);
    const [admin, enter] = [cluster.connect(0), (login: Login): Promise<Visitor> => enterAt(cluster, login)];
    await run(admin, "ACL SETUSER shop on >old ~shop:* +@all -@admin");
    const shop = await enter(SHOP);
    expect(await shop.get("shop:1")).toBe("OK");
    await guard.check({ cluster, admin, shop, enter });
  });
});
