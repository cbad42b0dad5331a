// Goal: operators read the state of their cluster in the console: what needs attention, load, and one key on every replica,
// with a mouse or a keyboard, and no text of a user is ever markup. Method: the console's own functions on reports, and the
// page in a real Chromium on real nodes over stores in memory.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { addressOf, placeOf } from "../../../src/console/address.js";
import { backgroundRows } from "../../../src/console/background-table.js";
import { notableIds } from "../../../src/console/folded-table.js";
import { bytes, duration, indented, keyName, latency, shortName, valueText } from "../../../src/console/format.js";
import { historyOf, loadBetween, quantile } from "../../../src/console/load.js";
import { diskRows, memoryRows, repairRows } from "../../../src/console/node-tables.js";
import { copiesText, summaryOf } from "../../../src/console/summary.js";
import { PLOGDB_VERSION } from "../../../src/services/common/version.ts";
import { problemsOfCluster } from "../../../src/services/monitoring/problems.ts";
import type { ClusterReport, NodeReport, UsageReport } from "../../../src/services/monitoring/cluster-report.ts";
import { Browser, hasChromium, NO_CHROMIUM, type Page } from "../../support/browser.mjs";
import { until } from "../../support/processes.mjs";
import { userEntry } from "../harness.ts";
import { ask, startHttpNode } from "./http-harness.ts";
import { TestCluster, WITH_SECRET } from "../../support/test-cluster.ts";
import { startNodes } from "../three-nodes.ts";

describe("load between two reports", () => {
  const durations = (count: number) => ({
    count,
    sumUs: 0,
    buckets: [
      [100, 0],
      [200, count],
    ] as const,
  });
  const report = (atMs: number, uptimeMs: number, count: number) => {
    const node = { uptimeMs, reads: durations(count), writes: durations(0) } as unknown as NodeReport;
    return { atMs, nodes: [{ id: "n1", report: node }] } as unknown as ClusterReport;
  };

  it("is a rate and an interpolated quantile", () => {
    const { all } = loadBetween(report(1000, 1000, 10), report(3000, 3000, 110));
    expect(all).toEqual({ reads: 50, writes: 0, refused: 0, unknown: 0, readUs: 199, writeUs: null });
    expect(quantile(durations(10), 0.5)).toBe(150);
  });

  it("has a history, which sums the nodes that ran at each time", () => {
    const node = (...counts: number[]) => {
      const history = counts.map((count, at) => ({
        uptimeMs: at * 10_000,
        reads: durations(count),
        writes: durations(0),
      }));
      return { report: { uptimeMs: counts.length * 10_000 - 9000, history } };
    };
    const cluster = { atMs: 50_000, nodes: [node(0, 100, 300), node(0, 50), { report: null }] };
    expect(historyOf(cluster as unknown as ClusterReport)).toMatchObject([
      { atMs: 39_000, reads: 10 },
      { atMs: 49_000, reads: 25 },
    ]);
  });

  it("is unknown after a restart, and for two reports of one moment", () => {
    expect(loadBetween(report(1000, 1000, 10), report(3000, 500, 5)).all).toBeNull();
    expect(loadBetween(report(1000, 1000, 10), report(1000, 1000, 10)).all).toBeNull();
  });
});

describe("the tables about nodes", () => {
  const clusterOf = (report: object) => ({ nodes: [{ id: "n1", zone: "a", report }] }) as unknown as ClusterReport;

  it.each([
    ["plenty", 2 ** 26, "the disk fills first", []],
    ["plenty", 2 ** 40, "44,000,000", []],
    ["low", 2 ** 26, { text: "44,000,000", tone: "warn" }, ["n1"]],
  ])("name the room for keys at the level %s, beside a store of %i bytes", (level, totalBytes, room, notable) => {
    const keys = { level, fit: 44e6, neededBytes: 1, limitBytes: 2 };
    const memory = { usedBytes: 1, limitBytes: 2, indexBytes: 1, keys };
    const rows = memoryRows(clusterOf({ keys: 0, memory, cache: { bytes: 0 }, disk: { totalBytes, liveBytes: 0 } }));
    expect([rows[0]?.cells[2], notableIds(rows)]).toEqual([room, notable]);
  });

  it.each([
    [0, "not needed"],
    [500, "5 %"],
  ])("show the budget while %i keys wait as: %s", (debt, budget) => {
    const work = [{ kind: "expiry", share: 0, debt, urgency: 0 }];
    const [row] = backgroundRows(clusterOf({ background: { ownWaitUs: 0, share: 0.05, brakeMs: 0, work } }));
    expect(row?.cells[3]).toBe(budget);
  });

  it.each([
    [0.1, []],
    [0.5, ["n1"]],
  ])("unfold work in the background only if it is urgent: %s", (urgency, notable) => {
    const background = {
      ownWaitUs: 0,
      share: 0.05,
      brakeMs: 0,
      work: [{ kind: "expiry", share: 0, debt: 9, urgency }],
    };
    expect(notableIds(backgroundRows(clusterOf({ background })))).toEqual(notable);
  });

  it("show a full store as full in every column", () => {
    const disk = { spaceLevel: "full", totalBytes: 100, liveBytes: 83, deadBytes: 0, flushUs: 1 };
    const [row] = diskRows(clusterOf({ disk, space: { secondsToFull: 7 } }));
    expect([row?.cells[1], row?.cells[2], row?.cells.at(-1)]).toMatchObject([
      { text: "no space left" },
      { text: "full" },
      "now",
    ]);
  });

  it.each([
    ["comparing", null, 100, []],
    ["comparing", 2, 100, []],
    ["comparing", 60, 100, ["n1"]],
    ["comparing", 2, 20_000, ["n1"]],
    ["copying", 2, 100, ["n1"]],
  ])("unfold a repair only if it is news: %s, %s s left, keys wait for %i ms", (step, secondsLeft, ageMs, notable) => {
    const atRest = { undecided: { level1: 0, level2: 0 }, verification: { found: {} }, loss: {}, scrub: {} };
    const report = { ...atRest, repair: { step, share: 0.1, secondsLeft }, catchUp: { backlog: 3, ageMs } };
    expect(notableIds(repairRows(clusterOf(report)))).toEqual(notable);
  });
});

describe("text of the console", () => {
  it("has units that people read", () => {
    expect([bytes(0), bytes(1536), bytes(64 * 2 ** 20)]).toEqual(["0 B", "1.5 KiB", "64 MiB"]);
    expect([latency(null), latency(90), latency(1500), latency(2_500_000)]).toEqual(["–", "90 µs", "1.5 ms", "2.5 s"]);
    expect([duration(900), duration(60_000), duration(600_000)]).toEqual(["0.9 s", "60 s", "10 min"]);
  });

  it("shows characters that would hide or reorder others, and cuts long names", () => {
    expect(shortName("a\n\u202eb")).toBe("a\\u{a}\\u{202e}b");
    expect(shortName("x".repeat(60_000))).toBe(`${"x".repeat(120)}… (60,000 characters)`);
  });

  it("keeps emoji, Persian and tabs readable, and takes a bitmap for no text", () => {
    const utf8 = (text: string) => new TextEncoder().encode(text);
    for (const text of ["👩\u200d👩\u200d👧", "می\u200cخواهم", "a\tb\r\nc"])
      expect(valueText(utf8(text), false)).toBe(text);
    expect(valueText(utf8("a\u200db\u202e"), false)).toBe("a\\u{200d}b\\u{202e}");
    expect(valueText(Uint8Array.of(0x40, 0, 1), false)).toBeNull();
    const names = ["a b", "a  b", "a b ", " a b", "a\u00a0b"].map((name) => keyName(utf8(name)));
    expect(names).toEqual(["a b", "a␣␣b", "a b␣", "␣a b", "a\\u{a0}b"]);
    expect(keyName(Uint8Array.of(255, 0))).toBe("hex ff00");
  });

  it.each([
    [3, 3, /^Each key has 3 copies\.$/],
    [4, 5, /only 4 of their 5 copies .* No acknowledged write is lost\.$/],
    [2, 3, /No acknowledged write is lost\. One more failure can make them unavailable\.$/],
    [1, 3, /only 1 of their 3 copies in service\. Their newest writes may be only on the disks of the missing nodes/],
  ])("says how safe %i of %i copies are", (intact, total, text) => {
    expect(copiesText({ copies: { intact, total } } as ClusterReport)).toMatch(text);
  });

  it("indents JSON without changing a value, and leaves other text alone", () => {
    const text = '{"id":12345678901234567890,"a, b":["\\": {",{ }]}';
    expect(indented(text, false)).toBe('{\n  "id": 12345678901234567890,\n  "a, b": [\n    "\\": {",\n    {}\n  ]\n}');
    expect(indented('{"a":"cut, he', true)).toBe('{\n  "a": "cut, he');
    for (const other of ["[not, json]", " 7", "{"]) expect(indented(other, false)).toBe(other);
  });

  it("has an address for any key", () => {
    const place = { database: 3, filter: "a&key=b #+%?", isPattern: false, key: Uint8Array.of(0, 255, 38, 37, 65) };
    expect(placeOf(addressOf(place))).toEqual(place);
  });
});

describe.skipIf(!hasChromium)(`the console in a browser${NO_CHROMIUM}`, () => {
  let browser: Browser;
  beforeAll(() => {
    browser = new Browser();
  });
  afterAll(() => browser.close());

  /** With PLOGDB_PICTURES, a folder, the tests leave a picture of each view there. */
  async function picture(page: Page, name: string): Promise<void> {
    const folder = process.env["PLOGDB_PICTURES"];
    if (folder === undefined) return;
    for (const width of [390, 1280]) {
      await page.send("Emulation.setDeviceMetricsOverride", {
        width,
        height: 900,
        deviceScaleFactor: 1,
        mobile: false,
      });
      await page.picture(`${folder}/${name}-${width}.png`);
    }
  }

  const click = (page: Page, selector: string, text: string) =>
    page.value(`[...document.querySelectorAll('${selector}')].find((one) => one.textContent === '${text}').click()`);
  const enter = (page: Page, name: string, text: string) =>
    page.value(
      `{ const field = document.querySelector('[name=${name}]'); field.value = ${JSON.stringify(text)}; field.form.requestSubmit(); }`,
    );

  /** Runs the commands at the second node, and opens a view at the first. */
  async function openView(view: string, commands: readonly string[], look = {}) {
    const cluster = await TestCluster.start(3, WITH_SECRET);
    const [client, page] = [cluster.connect(1), await browser.openPage(look)];
    for (const command of commands) await client.must(...command.split(" "));
    const origin = `http://127.0.0.1:${cluster.servers[0]?.http?.port}/`;
    await page.open(origin + view);
    await page.shows("All 3 nodes vote; all keys can be read and written.", "#summary");
    return { cluster, client, page, origin };
  }

  async function expectNoMarkup(page: Page): Promise<void> {
    expect(await page.value("document.querySelectorAll('main b, main img').length")).toBe(0);
    expect(page.complaints).toEqual([]);
  }

  it("shows health: load, what needs attention, and a node that left and returned", { tags: "slow" }, async () => {
    const { cluster, client, page, origin } = await openView("", ["HSET hash f v"]);
    await until("the chart shows writes", async () => {
      client.send(...Array.from({ length: 50 }, () => ["SET", "a", "b"]));
      await client.receiveMany(50);
      return /Writes [1-9]/.test(await page.text("#charts"));
    });
    expect(await page.text("#events")).not.toContain("has fetched");
    expect(await page.text("#memory")).toMatch(/^Memory\s+nothing unusual$/);
    await page.value("for (const one of document.querySelectorAll('.folded')) one.open = true");
    expect(await page.text("#background")).toMatch(/n2\tnormal.*\t.+s\t(not needed|\d+ %)/);
    expect(await page.text("#charts")).toMatch(/Refused 0/);
    expect(await page.text("#transactions")).toMatch(/n2\s+\d/);
    await cluster.stop(2);
    await page.shows("n3 is not reached.", "#problems");
    await page.shows("2 of 3 nodes answer, 2 vote; all keys can be read and written.", "#summary");
    await page.shows("only 2 of their 3 copies in service. No acknowledged write is lost.", "#copies");
    await page.shows("n3 no longer answers.\tn1, n2", "#events");
    await cluster.fill(
      0,
      Array.from({ length: 20 }, (_, at) => [`missed ${at}`, "by n3"] as const),
    );
    await cluster.open(2);
    for (const text of ["n3 has returned.", "n3 has started", "n3 has fetched"]) await page.shows(text, "#events");
    await click(page, "#nodes button", "Drain");
    await page.shows("n1 was drained.", "#events");
    await picture(page, "health");
    // All requests went to this node, and the browser refused nothing.
    expect(page.requests.filter((url) => !url.startsWith(origin))).toEqual([]);
    await expectNoMarkup(page);
  });

  it("browses keys by prefix and by pattern, and shows a value after one click", async () => {
    const json = JSON.stringify({ cookie: { path: "/" }, note: "<b>", filler: "x".repeat(1100), last: 1 });
    const pairs = Array.from({ length: 60 }, (_, i) => `<b>s:[a]:${i} v`).join(" ");
    const commands = [`MSET ${pairs} <b>s:[b]:1 v other v`, `SET sess:1 ${json} EX 600`, "SET sess:2 v"];
    const { page } = await openView("#health", commands);
    await click(page, "#views a", "Keys");
    await page.shows("64 keys.", "#key-list");
    expect(await page.text("#key-list ul")).toMatch(/^<b>s:\s+61 keys\s+sess:\s+2 keys\s+other/);
    expect(await page.value("document.querySelector('#key-list ul').getBoundingClientRect().top")).toBeLessThan(300);
    expect(await page.value("document.querySelector('#nodes').offsetHeight")).toBe(0);
    await click(page, "#key-list a", "<b>s:");
    await page.shows("61 keys.", "#key-list");
    await click(page, "#key-list a", "<b>s:[a]:");
    await page.shows("60 keys; 50 of 60 rows are shown.", "#key-list");
    await click(page, "#key-list button", "More");
    await page.shows("<b>s:[a]:59", "#key-list");
    await page.value("history.back()");
    await page.shows("61 keys.", "#key-list");
    await page.value("document.querySelector('[name=isPattern]').click()");
    await enter(page, "filter", "*s:?");
    await page.shows("string, 1.1 KiB, expires ", "#key-list");
    await click(page, "#key-list a", "sess:1");
    await page.shows(JSON.stringify(JSON.parse(json), null, 2), "#key-result");
    expect(await page.text("#key-result")).not.toContain("ballot");
    await page.value("document.querySelector('#key summary').click()");
    await page.shows("up to date", "#key-result");
    await picture(page, "keys");
    await expectNoMarkup(page);

    // The address alone leads back.
    const again = await browser.openPage();
    await again.open(String(await page.value("location.href")));
    await again.shows('"last": 1', "#key-result");
    await enter(again, "key", "absent");
    await again.shows("The key does not exist", "#key-result");
  });

  it("explains the login after a wrong password, an empty name and a cancelled dialog", async () => {
    const { port } = await startHttpNode({ users: [await userEntry("default", "admin", "secret")] });
    const visit = async (...logins: [string, string][]): Promise<Page> => {
      const page = await browser.openPage();
      await page.answerLogins(logins);
      await page.open(`http://127.0.0.1:${port}/`);
      return page;
    };
    for (const logins of [[], [["default", "wrong"]], [["", "secret"]]] satisfies [string, string][][]) {
      const page = await visit(...logins);
      await page.shows(logins.length === 0 ? "The console needs a login" : "The name or the password is wrong");
      expect(await page.text()).toMatch(/^.*reload this page\.\n.*must not be empty.*the name is: default\s*$/);
    }
    await (await visit(["default", "wrong"], ["default", "secret"])).shows("As n1 sees it", "#updated");
  });

  it("works with a password in its address, and says when that has changed", async () => {
    const cluster = await TestCluster.start(1, WITH_SECRET);
    const client = cluster.connect(0);
    await client.must("ACL", "SETUSER", "ann", "on", ">first", "~*", "+@all");
    await client.must("AUTH", "ann", "first");
    await client.must("ACL", "SETUSER", "default", "off");
    const page = await browser.openPage();
    await page.answerLogins([]);
    await page.open(`http://ann:first@127.0.0.1:${cluster.servers[0]?.http?.port}/#keys`);
    await page.shows("As n1 sees it", "#updated");
    await page.shows("0 keys.", "#key-list");
    await client.must("SET", "salary", "confidential");
    await enter(page, "filter", "sal");
    await page.shows("salary", "#key-list");
    await enter(page, "key", "salary");
    await page.shows("confidential", "#key");
    await client.must("ACL", "SETUSER", "ann", "resetpass", ">second");
    await page.shows("the password is wrong, or has changed. Reload this page to log in.", "#summary");
    expect(await page.value("document.body.textContent")).not.toMatch(/salary|confidential/);
  });

  it("shows names as they are, wraps a long one, and its own connections as in use", async () => {
    const cluster = await TestCluster.start(1, WITH_SECRET);
    const client = cluster.connect(0);
    const user = Buffer.from("jürgen");
    const prefixes = [String.raw`App\Models\User:`, "می\u200cخواهم/"];
    for (const name of [user, "n".repeat(2000)]) await client.ask("ACL", "SETUSER", name, "on", ">pw", "~*", "+@all");
    await client.ask("AUTH", user, "pw");
    for (let at = 0; at < 20; at++) await client.ask("GET", Buffer.from(`${prefixes[at % 2]}1`));
    const page = await browser.openPage();
    await page.open(`http://127.0.0.1:${cluster.servers[0]?.http?.port}/#clients`);
    await page.shows("jürgen", "#connections");
    await page.shows("http.clients", "#connections");
    await page.shows("2,000 characters", "#users");
    const overflow =
      "{ const { scrollWidth, clientWidth } = document.querySelector('#users .rows'); scrollWidth - clientWidth }";
    expect(await page.value(overflow)).toBe(0);
    await click(page, "#views a", "Load");
    for (const prefix of prefixes) await page.shows(prefix, "#prefix-load");
  });

  it("counts the prefixes anew with each list, in its database, and below a prefix that all keys share", async () => {
    const { cluster, client, page } = await openView("#keys", []);
    const isStored = (database: number, keys: number) =>
      until("the console's node has the keys", async () => {
        const { prefixes } = (await (await cluster.fetch(0, `/v1/usage?database=${database}`)).json()) as UsageReport;
        return prefixes.reduce((sum, one) => sum + one.keys, 0) === keys;
      });
    await page.shows("Database 0 had no keys. Counted at ", "#usage");
    await client.must("MSET", "one:1", "v", "two:1", "v");
    await isStored(0, 2);
    await click(page, "#key-list button", "List");
    await page.shows("two:\t1", "#usage");

    await client.must("SELECT", "3");
    await client.must("MSET", "app:big:1", "x".repeat(5000), "app:big:2", "v", "app:small:1", "v", "app:own", "v");
    await client.must("EVAL", "redis.call('SET', 'app:big:' .. string.char(255), 'v')", "0");
    await isStored(3, 5);
    await enter(page, "database", "3");
    await page.shows("One copy of database 3 below app:.", "#usage");
    expect(await page.text("#usage tbody")).toMatch(/^app:big:\t3\s+4\.9 KiB\napp:small:\t1.*\napp: \(no further/s);
    await page.shows("app:\n5 keys", "#key-list ul");
    await picture(page, "prefixes");
    await click(page, "#usage a", "app:big:");
    await page.shows("3 keys.", "#key-list");
    await page.shows("below app:big:.", "#usage");
    await expectNoMarkup(page);
  });

  it("says that a partial list has gaps, and fills them on request", { tags: "slow" }, async () => {
    const cluster = await TestCluster.start(1);
    await cluster.fill(
      0,
      Array.from({ length: 12_000 }, (_, at) => [`k${at}`, "v"] as const),
    );
    const page = await browser.openPage();
    await page.open(`http://127.0.0.1:${cluster.servers[0]?.http?.port}/#keys`);
    await page.shows("any part of this list can have gaps", "#key-list");
    await click(page, "#key-list button", "More");
    await page.shows("12,000 keys; 100 of 12,000 rows", "#key-list");
    expect(await page.text("#key-list")).not.toContain("gaps");
    const names = await page.value("[...document.querySelectorAll('#key-list li a')].map((one) => one.textContent)");
    expect(names).toEqual(Array.from({ length: 100 }, (_, at) => `k${at}`));
  });

  it("keeps words whole in a narrow window, and the place of a reader in a value that changes", async () => {
    const long = (last: string) => `${"line\n".repeat(500)}${last}`;
    const { client, page } = await openView("", [`SET text ${long("first")}`], { width: 870 });
    await page.value("for (const one of document.querySelectorAll('.folded')) one.open = true");
    const brokenWords = `[...document.querySelectorAll("tbody bdi")]
      .filter((one) => /^[\\w.,:]+$/.test(one.textContent) && one.getClientRects().length > 1)
      .map((one) => one.textContent)`;
    expect(await page.value(brokenWords)).toEqual([]);
    expect(await page.value("document.documentElement.scrollWidth")).toBe(870);

    await click(page, "#views a", "Keys");
    await enter(page, "key", "text");
    await page.shows("first", "#key-result");
    await page.value("document.querySelector('#key pre').scrollTop = 700");
    await client.must("SET", "text", long("second"));
    await page.shows("second", "#key-result");
    expect(await page.value("document.querySelector('#key pre').scrollTop")).toBe(700);
  });

  it("follows a key, lists anew after a return, and shows nothing as current once its node is gone", {
    tags: "slow",
  }, async () => {
    const { cluster, client, page } = await openView("#keys", []);
    await page.shows("0 keys. Listed at", "#key-list");
    await client.must("SET", "a", "first");
    await click(page, "#views a", "Health");
    await page.shows("Each key has 3 copies.", "[data-view=health]:not([hidden])");
    await click(page, "#views a", "Keys");
    await page.shows("1 key.", "#key-list");
    await click(page, "#key-list a", "a");
    await page.shows("first", "#key-result");
    await client.must("SET", "a", "second");
    await page.shows("second", "#key-result");
    await client.must("PEXPIRE", "a", "1");
    await page.shows("The key does not exist", "#key-result");
    await client.must("SET", "a", "third");
    await page.shows("third", "#key-result");
    await cluster.stop(0);
    await page.shows("this node does not answer", "#key-result");
    await click(page, "#views a", "Health");
    await page.shows("no report", "#nodes table");
    expect(await page.text("[data-view=health]")).not.toMatch(/\tvotes|copies\.|nothing unusual/);
  });

  it("finds keys with any name, in the database of the field", async () => {
    const names = ["page:/search?q=1", "page:/searchXq=2", "cache[1]:x", "cache1:y", "..", "two\nlines"];
    const { client, page } = await openView("#keys", ["SET a zero", "SELECT 3", "SET a three"]);
    for (const [at, name] of names.entries()) await client.must("SET", name, `value ${at}`);
    await client.must("EVAL", "redis.call('SET', string.char(255, 0), 'of binary')", "0");
    await page.value("document.querySelector('[name=database]').value = 3");
    await enter(page, "key", "a");
    await page.shows("three", "#key-result");
    for (const [name, value] of Object.entries({
      "..": "value 4",
      "two\\u{a}lines": "value 5",
      "hex ff00": "of binary",
    })) {
      await page.shows(name, "#key-list");
      await click(page, "#key-list a", name.replace("\\", "\\\\"));
      await page.shows(value, "#key-result");
      await page.value("document.querySelector('#key form').requestSubmit()");
      await page.shows(value, "#key-result");
    }
    expect(await page.text("#key-list")).not.toContain("deleted");
    for (const name of ["page:/search?q=1", "cache[1]:x"]) {
      await enter(page, "filter", name.slice(0, -1));
      await page.shows(name, "#key-list ul");
      expect(await page.text("#key-list")).toContain("1 key.");
    }
  });

  it("reads each listed key once, makes none hot, and keeps its rows through a reload", async () => {
    const pairs = Array.from({ length: 120 }, (_, at) => `k${at} v`).join(" ");
    const { cluster, page } = await openView("#keys", [`MSET ${pairs}`]);
    const described = (key: string) => page.shows(`${key}\nstring`, "#key-list");
    await described("k49");
    await click(page, "#key-list button", "More");
    await described("k99");
    expect(page.requests.filter((url) => url.includes("v1/contents"))).toHaveLength(100);
    expect(JSON.stringify(await cluster.connect(0).must("HOTKEYS"))).not.toContain("k");
    await click(page, "#key-list a", "k77");
    await page.shows("Version", "#key-result");
    await page.value("document.querySelector('#key-list').textContent = ''");
    await page.reload();
    await page.shows("100 of 120 rows", "#key-list");
  });

  it("shows each type page by page, with markup as text", async () => {
    const commands = ["HSET hash f", "SADD set", "ZADD zset 1", `RPUSH list${" a".repeat(25)}`, "XADD stream 1 f"];
    const groups = [
      "XADD stream 2 f v",
      "XGROUP CREATE stream <b>mail 0",
      "XREADGROUP GROUP <b>mail c COUNT 1 STREAMS stream >",
    ];
    const { page } = await openView("#keys", [
      ...commands.map((one) => `${one} <b>${one.split(" ")[1]}</b>`),
      ...groups,
    ]);
    for (const key of ["hash", "set", "zset", "list", "stream"]) {
      await enter(page, "key", key);
      if (key === "list")
        await page.shows("a list with 26 elements", "#key-result").then(() => click(page, "#key button", "Next"));
      await page.shows(`<b>${key}</b>`, "#key-result");
    }
    expect(await page.text("#key-result")).toMatch(/1 consumer group.*<b>mail\s+1\s+1\s+1\s+1-0/s);
    await picture(page, "stream");
    await expectNoMarkup(page);
  });

  it("shows clients, users and the slow commands of all nodes, as far as the rules allow", async () => {
    const commands = [
      "CLIENT SETNAME <b>worker",
      "ACL SETUSER <b>shop on >secret ~* +@all",
      "CONFIG SET slowlog-log-slower-than 0",
    ];
    const { client, page } = await openView("#clients", [
      ...commands,
      "AUTH <b>shop secret",
      "SET <b>hidden v",
      "SET a:1 v",
    ]);
    await page.shows("<b>worker", "#connections");
    await page.shows("<b>shop\twith a password\tthe cluster\t~* resetchannels +@all", "#users");
    await picture(page, "clients");
    for (let at = 0; at < 10; at++) await client.must("GET", "<b>busy/k");
    await click(page, "#views a", "Load");
    await page.shows("<b>shop", "#user-load");
    await page.shows("<b>busy/", "#prefix-load");
    await picture(page, "load");
    await click(page, "#views a", "Slow commands");
    await page.shows("set <b>hidden\tn2", "#slow-commands");
    expect(await page.text("#slow-groups")).toMatch(/\nset\t.+\t.+\t2\tset /);
    await picture(page, "slow");
    await expectNoMarkup(page);

    await client.must("ACL", "SETUSER", "default", "resetkeys", "~a:*");
    await page.shows("set\tn2", "#slow-commands");
    expect(await page.text("#slow-commands")).not.toContain("hidden");
    await click(page, "#views a", "Keys");
    await page.shows("1 key.", "#key-list");
    await page.shows("No key was used often.", "#hot");
    await client.must("ACL", "SETUSER", "default", "-@admin", "-client|list");
    for (const route of ["users", "slowlog", "clients", "load"])
      expect(await page.value(`fetch('v1/${route}').then(({ status }) => status)`)).toBe(403);
    await click(page, "#views a", "Clients and users");
    await page.shows("Only users who may run CLIENT LIST", "#connections");
    await page.shows("Only users who may run ACL LIST", "#users");
  });

  it("is used by keyboard, and each view fits a phone", async () => {
    const name = "<img/src=x/onerror=alert(1)>";
    const { page } = await openView("", [`SET ${name} <b>bold</b>`], { width: 390, height: 800, dark: true });
    const focused = "document.activeElement.name || document.activeElement.textContent";
    const reach = async (wanted: string): Promise<void> => {
      for (let i = 0; i < 60 && (await page.value(focused)) !== wanted; i++) await page.press("Tab");
      expect(await page.value(focused)).toBe(wanted);
      await page.press("Enter");
    };
    await reach("Keys");
    await page.shows(name, "#key-list");
    await reach(name);
    await page.shows("Version 1, 11 B, never expires", "#key-result");
    expect([await page.text("#key-result h3"), await page.text("#key-result pre")]).toEqual([name, "<b>bold</b>"]);
    await enter(page, "key", "x".repeat(60_000));
    await page.shows("This name has 60,000 bytes; keys have at most 16,384.", "#key-result");
    for (const [view, text] of Object.entries({
      keys: "Hot keys",
      health: "has started",
      clients: "default",
      slow: "newest first",
    })) {
      await page.value(`document.querySelector('#views [href="#${view}"]').click()`);
      await page.shows(text, `[data-view=${view}]:not([hidden])`);
      expect(await page.value("document.documentElement.scrollWidth")).toBe(390);
    }
    await expectNoMarkup(page);
  });
});

describe("what needs attention", () => {
  it("names each kind of trouble, the worst first, and nothing in a healthy cluster", async () => {
    const { servers } = await startNodes();
    const url = `http://127.0.0.1:${servers[0]?.http?.port}/v1/cluster`;
    let healthy = JSON.parse((await ask(url)).text) as ClusterReport;
    await until("nothing needs attention", async () => {
      healthy = JSON.parse((await ask(url)).text) as ClusterReport;
      return healthy.problems.length === 0;
    });
    const [first, ...others] = healthy.nodes;
    if (!first?.report) throw new Error("n1 reports");
    const texts = (change: Partial<NodeReport>): readonly string[] => {
      const nodes = [{ ...first, report: { ...first.report, ...change } as NodeReport }, ...others];
      return problemsOfCluster(nodes, 0).map(({ severity, text }) => `${severity}: ${text}`);
    };
    const { space, verification } = first.report;
    expect(texts({ mode: "learner", corruptKeys: 2, space: { ...space, level: "full" } })).toEqual([
      "critical: n1 is full and refuses writes.",
      "warning: n1 lost state, and has restored its votes for 0 keys.",
      "warning: n1 has damaged records of 2 keys.",
    ]);
    const finding = (found: object) =>
      texts({ verification: { ...verification, found: { ...verification.found, ...found } } });
    expect(finding({ lostTwice: 3 })).toEqual(["critical: n1 and another node have both lost 3 keys."]);
    expect(finding({ diverged: 1 })[0]).toMatch(/^critical: n1 found different values/);
    expect(texts({ clockAheadMs: -5000, version: "9" })).toEqual([
      "warning: The clock of n1 is 5.0 s behind.",
      `note: The nodes run several releases: ${PLOGDB_VERSION}, 9.`,
    ]);
    expect(texts({ state: "failed", memory: { usedBytes: 90 << 20, indexBytes: 0, limitBytes: 100 << 20 } })).toEqual([
      "critical: n1 has stopped serving after a failure.",
      "warning: n1 uses 90 of 100 MiB of memory.",
    ]);
    expect(summaryOf(healthy).tone).toBe("good");
    expect(summaryOf({ ...healthy, slots: { served: 1, total: 16_384 } }).text).toMatch(/not all keys can be served/);
    const atLevel = (level: string) => {
      const nodes = [{ ...first, report: { ...first.report, space: { ...space, level } } as NodeReport }, ...others];
      return summaryOf({ ...healthy, nodes });
    };
    expect([atLevel("hard"), atLevel("full")]).toEqual([
      { tone: "warn", text: "All 3 nodes vote; writes wait for free space." },
      { tone: "bad", text: "All 3 nodes vote; writes can be refused, because 1 node is full." },
    ]);
    const full = { ...first, report: { ...first.report, space: { ...space, level: "full" } } as NodeReport };
    expect(summaryOf({ ...healthy, nodes: [full, full, first] }).text).toMatch(/writes are refused, because 2 nodes/);
    const problems = [{ kind: "diverged", severity: "critical", text: "", remedy: "" } as const];
    expect(summaryOf({ ...healthy, problems })).toEqual({
      tone: "bad",
      text: "All 3 nodes vote; some requests can fail.",
    });
  });
});
