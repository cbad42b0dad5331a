// Goal: operators read the state of their cluster in the console: what needs attention, load, and one key on every replica,
// with a mouse or a keyboard, and no text of a user is ever markup. Method: the console's own functions on reports, and the
// page in a real Chromium on real nodes over stores in memory.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { bytes, duration, latency, shortName } from "../../../src/console/format.js";
import { historyOf, loadBetween, quantile } from "../../../src/console/load.js";
import { summaryOf } from "../../../src/console/summary.js";
import { problemsOfCluster } from "../../../src/services/monitoring/problems.js";
import type { ClusterReport, NodeReport } from "../../../src/services/monitoring/cluster-report.js";
import { Browser, hasChromium, NO_CHROMIUM } from "../../support/browser.mjs";
import { until } from "../../support/processes.mjs";
import { ask } from "./http-harness.js";
import { startNodes } from "../three-nodes.js";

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
    expect(all).toEqual({ reads: 50, writes: 0, readUs: 199, writeUs: null });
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
});

describe.skipIf(!hasChromium)(`the console in a browser${NO_CHROMIUM}`, () => {
  let browser: Browser;
  beforeAll(() => {
    browser = new Browser();
  });
  afterAll(() => browser.close());

  it("shows the cluster, and what needs attention when a node is missing", { tags: "slow" }, async () => {
    const { servers, connect } = await startNodes();
    const page = await browser.openPage();
    const origin = `http://127.0.0.1:${servers[0]?.http?.port}/`;
    await page.open(origin);
    await page.shows("All 3 nodes vote; all keys can be read and written.", "#summary");
    const client = connect(0);
    await until("the chart shows writes", async () => {
      client.send(...Array.from({ length: 50 }, () => ["SET", "a", "b"]));
      await client.receiveMany(50);
      return /Writes [1-9]/.test(await page.text("#charts"));
    });
    await servers[2]?.close();
    await page.shows("n3 is not reached.", "#problems");
    await page.shows("2 of 3 nodes answer, 2 vote; all keys can be read and written.", "#summary");
    // All requests went to this node, and the browser refused nothing.
    expect(page.requests.filter((url) => !url.startsWith(origin))).toEqual([]);
    expect(page.complaints).toEqual([]);
  });

  it("lists the keys of a pattern, and says at once that a key was deleted", async () => {
    const { servers, connect } = await startNodes();
    const client = connect(0);
    await client.ask("MSET", "other", "v", ...Array.from({ length: 60 }, (_, i) => [`<b>s:${i}`, "v"]).flat());
    await client.ask("DEL", "other");
    const page = await browser.openPage();
    await page.open(`http://127.0.0.1:${servers[0]?.http?.port}/`);
    await page.shows("All 3 nodes vote");
    const lookUp = (name: string) =>
      page.value(
        `document.querySelector('[name=key]').value = '${name}'; document.querySelector('#key form').requestSubmit()`,
      );
    await lookUp("other");
    await page.shows("The key does not exist", "#key-result");
    await lookUp("<b>*");
    await page.shows("60 keys match; 50 are shown.", "#keys");
    await page.value("document.querySelector('#keys > button').click()");
    await page.shows("60 keys match.", "#keys");
    await page.value("document.querySelector('#keys li button').click()");
    await page.shows("The key exists, with version 1.", "#key-result");
    expect(await page.value("document.querySelectorAll('main b').length")).toBe(0);
    expect(page.complaints).toEqual([]);
  });

  it("shows each type page by page, with markup as text", async () => {
    const { servers, connect } = await startNodes();
    const page = await browser.openPage();
    await page.open(`http://127.0.0.1:${servers[0]?.http?.port}/`);
    await page.shows("All 3 nodes vote");
    const client = connect(0);
    const press = (name: string) =>
      page.value(`[...document.querySelectorAll('#key button')].find((one) => one.textContent === '${name}').click()`);
    const commands = ["HSET hash f", "SADD set", "ZADD zset 1", "XADD stream * f", `RPUSH list${" a".repeat(25)}`];
    for (const [name = "", key = "", ...rest] of commands.map((command) => command.split(" "))) {
      await client.must(name, key, ...rest, `<b>${key}</b>`);
      await page.value(`document.querySelector('[name=key]').value = '${key}'`);
      await press("Look up");
      await page.shows(key, "#key-result h3");
      await press("Show the value");
      if (key === "list") await page.shows("a list with 26 elements", "#key-result").then(() => press("Next"));
      await page.shows(`<b>${key}</b>`, "#key-result");
    }
    await page.shows("26 to 26", "#key-result");
    await until("the commits are shown", async () => /n1\s+5\s+0\s+0/.test(await page.text("#transactions")));
    expect(page.complaints).toEqual([]);
  });

  it("shows the facts of keys, the groups of a stream and the clients, as far as the rules allow", async () => {
    const { servers, connect } = await startNodes();
    const client = connect(1);
    const commands = [
      "CLIENT SETNAME <b>worker",
      "SET a:text hello EX 600",
      "SET hidden v",
      "XADD a:jobs 1 f v",
      "XADD a:jobs 2 f v",
    ];
    commands.push(
      "XGROUP CREATE a:jobs <b>mail 0",
      "XREADGROUP GROUP <b>mail c COUNT 1 STREAMS a:jobs >",
      "ACL SETUSER default resetkeys ~a:*",
    );
    for (const command of commands) await client.must(...command.split(" "));
    const page = await browser.openPage();
    await page.open(`http://127.0.0.1:${servers[0]?.http?.port}/`);
    await page.shows("<b>worker", "#clients");
    await page.value("document.querySelector('#keys form').requestSubmit()");
    for (const text of ["2 keys match.", "stream, 2 entries, never expires", "string, 5 B, expires in"])
      await page.shows(text, "#keys");
    await page.value("document.querySelector('#keys li button').click()");
    await page.shows("Show the value", "#key-result");
    await page.value("document.querySelector('#key-result button').click()");
    await page.shows("1 consumer group", "#key-result");
    expect(await page.text("#key-result")).toMatch(/<b>mail\s+1\s+1\s+1\s+1-0/);
    expect(await page.value("document.querySelectorAll('main b').length")).toBe(0);
    expect(page.complaints).toEqual([]);
    await client.must("ACL", "SETUSER", "default", "-client|list");
    await page.shows("Only users who may run CLIENT LIST", "#clients");
  });

  it("is used by keyboard, and shows names and values with markup as text", async () => {
    const { servers, connect } = await startNodes();
    const name = "<img src=x onerror=alert(1)>";
    await connect(1).ask("SET", name, "<b>bold</b>");
    const page = await browser.openPage({ width: 390, height: 800, dark: true });
    await page.open(`http://127.0.0.1:${servers[0]?.http?.port}/`);
    await page.shows("All 3 nodes vote");
    const focused = "document.activeElement.name || document.activeElement.textContent";
    const reach = async (wanted: string): Promise<void> => {
      for (let i = 0; i < 60 && (await page.value(focused)) !== wanted; i++) await page.press("Tab");
      expect(await page.value(focused)).toBe(wanted);
    };
    await reach("key");
    await page.type(name);
    await page.press("Enter");
    await page.shows("up to date", "#key-result");
    expect(await page.text("#key-result h3")).toBe(name);
    await reach("Show the value");
    await page.press("Enter");
    await page.shows("Version 1, 11 B, never expires", "#key-result");
    expect(await page.text("#key-result pre")).toBe("<b>bold</b>");
    expect(await page.value("document.querySelectorAll('main img, main b').length")).toBe(0);
    // The layout fits a phone, also with a name that no key can have.
    await page.value("document.querySelector('input[name=key]').value = 'x'.repeat(60_000)");
    await page.value("document.querySelector('#key form').requestSubmit()");
    await page.shows("This name has 60,000 bytes; keys have at most 16,384.", "#key-result");
    expect(await page.value("document.documentElement.scrollWidth")).toBe(390);
    expect(page.complaints).toEqual([]);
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
      "note: The nodes run several releases: 0.5.0, 9.",
    ]);
    expect(texts({ state: "failed", memory: { usedBytes: 90 << 20, limitBytes: 100 << 20 } })).toEqual([
      "critical: n1 has stopped serving after a failure.",
      "warning: n1 uses 90 of 100 MiB of memory.",
    ]);
    expect(summaryOf(healthy).tone).toBe("good");
    expect(summaryOf({ ...healthy, slots: { served: 1, total: 16_384 } }).text).toMatch(/not all keys can be served/);
    const problems = [{ kind: "full", severity: "critical", text: "", remedy: "" } as const];
    expect(summaryOf({ ...healthy, problems })).toEqual({
      tone: "bad",
      text: "All 3 nodes vote; some requests can fail.",
    });
  });
});
