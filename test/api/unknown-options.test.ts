// Goal: a call with an option or argument that it does not understand is refused, and its error names the right form.
import { expect, it } from "vitest";
import { PlogNode } from "../../src/api/node.ts";
import { settingsOf } from "../../src/api/options.ts";
import { simulate } from "../../src/api/simulation.ts";
import { openNativeStore, openStore } from "../../src/api/storage.ts";
import { loadConfig, openServer } from "../../src/index.ts";
import { testConfig } from "../server/harness.ts";
import { naiveServing } from "./naive-serving.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const node = { cluster: "c", node: "n1", data: "d", nodes: { n1: "127.0.0.1:1" } };
/** An invalid address, so that no server opens. */
const NO_PORT = { host: "127.0.0.1", port: -1 };
const noPath = { path: "", size: "64MiB" };

function call(target: object, method: string, ...values: unknown[]): unknown {
  return Reflect.apply(Reflect.get(target, method) as () => unknown, target, values);
}

async function callStore(method: string, ...values: unknown[]): Promise<void> {
  const store = await openStore({ path: temporaryDirectory(), size: "8MiB", durability: "none" });
  await Promise.resolve()
    .then(() => call(store, method, ...values))
    .finally(() => store.close());
}

it.each<[string, () => unknown, string]>([
  ["openStore", () => openStore({ ...noPath, durabilty: "none" } as never), "did you mean durability?"],
  ["openStore", () => openStore({ ...noPath, maxValueBytes: 5 } as never), "did you mean maxValue?"],
  [
    "openStore",
    () => openStore({ ...noPath, merge: { rates: 1 } } as never),
    "`merge.rates`; did you mean merge.rate?",
  ],
  ["openNode", () => settingsOf({ ...node, requestMS: 5 } as never), "did you mean requestMs?"],
  [
    "openNode",
    () => settingsOf({ ...node, storage: { scrub: { speed: 1 } } } as never),
    "`storage.scrub.speed`; the options are rate",
  ],
  ["set", () => new PlogNode(naiveServing()).set("k", "v", { expiresAt: 1 } as never), "did you mean expiresAtMs?"],
  ["set", () => new PlogNode(naiveServing()).set("k", "v", { NX: true } as never), 'use when: "absent"'],
  ["set", () => new PlogNode(naiveServing()).set("k", "v", Object.create({ EX: 5 }) as never), "use ttlMs"],
  ["delete", () => call(new PlogNode(naiveServing()), "delete", "k", { version: 1 }), "it has no options"],
  [
    "compareAndSet",
    () => call(new PlogNode(naiveServing()), "compareAndSet", "k", "v", 0, { ttl: 1 }),
    "did you mean ttlMs?",
  ],
  ["keys", () => callStore("keys", { revers: true }), "did you mean reverse?"],
  ["entries", () => callStore("entries", { prefix: "a", tenant: "a" }), "tenant"],
  ["put", () => callStore("put", "k", "v", { ttl: 1 }), "ttl"],
  ["batch", () => callStore("batch", [{ type: "put", key: "k", value: "v", ttl: 1 }]), "ttl"],
  ["putRecord", () => callStore("putRecord", "k", { position: 1, value: "v", flor: 0 }), "did you mean floor?"],
  ["loadConfig", () => loadConfig("", {}, { lisen: "" }), "did you mean listen?"],
  [
    "openNativeStore",
    () => openNativeStore({ volumes: [], cache: 1 } as never, {} as never, () => undefined),
    "did you mean cacheBytes?",
  ],
  ["simulate", () => simulate({ sed: 7, replicas: 1 } as never, () => Promise.resolve()), "did you mean seed?"],
  [
    "openServer",
    () => openServer({ ...testConfig(), listen: NO_PORT, limits: { maxClient: 1 } } as never),
    "did you mean limits.maxClients?",
  ],
])("%s refuses an option that does not exist", async (call, use, hint) => {
  const refusal = Promise.resolve().then(use);
  await expect(refusal).rejects.toThrow(new RegExp(`^${call} has no option `));
  await expect(refusal).rejects.toThrow(hint);
});

it.each<[string, (facade: PlogNode) => unknown]>([
  ["delete takes 1 argument, not 2", (facade) => call(facade, "delete", "k", "y")],
  ["set takes 3 arguments", (facade) => call(facade, "set", "k", "v", "EX", 60)],
  ["the `options` of set are an object", (facade) => call(facade, "set", "k", "v", 60)],
  ["set takes 2 arguments", (facade) => call(facade.hash("h"), "set", "a", "1", "b", "2")],
  ["the `options` of pop are an object", (facade) => call(facade.list("l"), "pop", 2)],
  ["Uint8Array", (facade) => call(facade.list("l"), "push", "a", { ttlMs: 5 })],
  ["the option `storage` of openNode is an object", () => settingsOf({ ...node, storage: "64MiB" } as never)],
  ["the `options` of put are an object", () => callStore("put", "k", "v", () => undefined)],
  ["a deletion of a batch has only", () => callStore("batch", [{ type: "delete", key: "k", ttlMs: 5 }])],
  ["has takes 1 argument", () => callStore("transaction", (tx: object) => call(tx, "has", "x", "y"))],
  ['time 0 can mean "never"', (facade) => facade.expire("k", 0)],
  ['time -1 can mean "never"', (facade) => facade.set("k", "v", { expiresAtMs: -1 })],
  ...["", "5", true, null].map((by): [string, (facade: PlogNode) => unknown] => [
    "an increment is a whole number",
    (facade) => call(facade, "increment", "k", by),
  ]),
])("an argument that is not understood changes nothing: %s", async (text, use) => {
  const facade = new PlogNode(naiveServing());
  await facade.set("k", "7");
  await expect(Promise.resolve(facade).then(use)).rejects.toThrow(text);
  expect(await facade.getWithVersion("k")).toMatchObject({ version: 1 });
});

it("takes what asks for nothing: undefined options, and the further arguments of `map`", async () => {
  const facade = new PlogNode(naiveServing());
  expect(await facade.set("a", "v", { ttl: undefined } as never)).toBe(1);
  expect(await Promise.all(["a", "b"].map(facade.has.bind(facade)))).toEqual([true, false]);
});

it.each<[unknown, string]>([
  [new Map([["a", 1]]), "a value of the type Map"],
  [{ tags: new Set(["a"]) }, 'a value of the type Set at "tags"'],
  [{ price: Number.NaN }, 'NaN at "price"'],
  [[Infinity], "Infinity"],
  [[undefined], "undefined in an array"],
  [{ at: new Date("never") }, "an invalid Date"],
  [{ bytes: new Uint8Array(1) }, "a value of the type Uint8Array"],
  [{ run: () => 1 }, "a value of the type Function"],
  [{ count: 1n }, "a value of the type BigInt"],
])("a view refuses %o, which JSON would change", async (value, text) => {
  const view = new PlogNode(naiveServing()).view({ encoding: "json" });
  const kept = { list: [1, null, "a"], left: undefined, at: new Date(0) };
  await view.set("k", kept);
  await expect(view.set("k", value)).rejects.toThrow(`JSON cannot store ${text}`);
  expect(await view.get("k")).toEqual({ list: kept.list, at: kept.at.toJSON() });
});

it("opens no port for peers towards other machines without a secret", () => {
  const exposed = { ...node, listen: "0.0.0.0:1" };
  expect(() => settingsOf(exposed)).toThrow(/^secret: is missing/);
  expect(settingsOf({ ...exposed, secret: "0123456789abcdef" }).secret).toEqual(["0123456789abcdef"]);
  expect(settingsOf({ ...exposed, protectedMode: false }).secret).toBeUndefined();
});
