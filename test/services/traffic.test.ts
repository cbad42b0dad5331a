// Goal: the counts of the load are right for the last minute, and bounded. Method: a clock that the test sets.
import { expect, it } from "vitest";
import type { Clock } from "../../src/base/clock.ts";
import { clientBytes, databaseKey, userKey } from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";
import { KeySample, prefixesOf } from "../../src/services/monitoring/key-sample.ts";
import { MOST_PREFIXES, MOST_USERS, sumOfLoads, Traffic } from "../../src/services/monitoring/traffic.ts";

function newTraffic(): { readonly traffic: Traffic; readonly passSeconds: (count: number, each?: () => void) => void } {
  let tick = 0;
  const traffic = new Traffic({ tick: () => tick } as Clock, new Random(7));
  const passSeconds = (count: number, each?: () => void): void => {
    for (let second = 0; second < count; second++) {
      each?.();
      tick += 1000;
      traffic.age();
    }
  };
  return { traffic, passSeconds };
}

const ratesOf = (traffic: Traffic): Record<string, number> =>
  Object.fromEntries(traffic.report().prefixes.map((one) => [clientBytes(one.prefix), one.operationsPerSecond]));

it.each([
  ["tenant/7/room/3/a", ["tenant/", "tenant/7/", "tenant/7/room/"]],
  ["user:7", ["user:"]],
  ["App::cache/a\nb/c", ["App::", "App::cache/", "App::cache/a\nb/"]],
  ["/a", ["/"]],
  ["plain", [""]],
])("finds the prefixes of %j", (name, prefixes) => {
  expect(prefixesOf(databaseKey(3, name))).toEqual(prefixes.map((prefix) => databaseKey(3, prefix)));
});

it("keeps few and short keys, and no regular pattern deceives it", () => {
  const sample = new KeySample(new Random(7));
  const keys = [userKey(`a/${"x".repeat(16_000)}`), userKey("b/")];
  for (let at = 0; at < 100_000; at++) for (const key of keys) sample.note(key);
  expect(sample.keys.length).toBeLessThan(1024);
  expect(Math.max(...sample.keys.map(({ length }) => length))).toBe(128);
  const estimate = sample.keys.filter((key) => key === keys[1]).length * sample.weight;
  expect(estimate / 100_000).toBeCloseTo(1, 0.5);
});

it("finds the busy prefixes among many rare ones, and forgets them after a minute", () => {
  const { traffic, passSeconds } = newTraffic();
  let id = 0;
  passSeconds(70, () => {
    for (let at = 0; at < 1000; at++) traffic.noteKey(userKey(`tenant/${at % 4 === 0 ? "big" : ++id}/k`));
  });
  const rates = ratesOf(traffic);
  expect(Object.keys(rates)).toEqual(["tenant/", "tenant/big/"]);
  expect((rates["tenant/big/"] ?? 0) / 250).toBeCloseTo(1, 0.5);
  passSeconds(60);
  expect(ratesOf(traffic)).toEqual({});
});

it("has the rates of the last minute, and the totals, of users that exist", () => {
  const { traffic, passSeconds } = newTraffic();
  const early = traffic.of("early");
  const late = traffic.of("late");
  passSeconds(100, () => (early.requests += 50));
  passSeconds(100, () => (late.requests += 2));
  const load = traffic.report();
  expect(load.users).toMatchObject([
    { name: "late", total: { requests: 200 }, perSecond: { requests: 2 } },
    { name: "early", total: { requests: 5000 }, perSecond: { requests: 0 } },
  ]);
  expect(sumOfLoads([load, load]).users[0]).toMatchObject({ total: { requests: 400 }, perSecond: { requests: 4 } });
  traffic.forgetUnless((name) => name === "early");
  expect(traffic.report().users).toMatchObject([{ name: "early" }]);
});

it("reports a bounded number of users and prefixes, among them a user with few but large requests", () => {
  const { traffic } = newTraffic();
  for (let at = 0; at < 500; at++) traffic.of(`u${at}`).requests = 10 + at;
  Object.assign(traffic.of("large"), { requests: 1, sentBytes: 1e9 });
  for (let at = 0; at < 1000; at++) traffic.noteKey(userKey(`${at % 50}/a/b/k`));
  const { users, prefixes } = traffic.report();
  expect([users.length, users[0]?.name, users.at(-1)?.name]).toEqual([MOST_USERS, "u499", "large"]);
  expect(prefixes.length).toBe(MOST_PREFIXES);
});
