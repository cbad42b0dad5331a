// Goal: a misspelt option is reported and not silently ignored, whichever function of the library gets it. Method: the
// warnings of this process.
import { afterEach, beforeEach, expect, it } from "vitest";
import { PlogNode } from "../../src/api/node.js";
import { settingsOf } from "../../src/api/options.js";
import { simulate } from "../../src/api/simulation.js";
import { openNativeStore, openStore } from "../../src/api/storage.js";
import { loadConfig, openServer } from "../../src/index.js";
import { testConfig, naiveServing } from "../server/harness.js";
import { temporaryDirectory } from "../support/temporary-directory.js";

let warnings: string[] = [];
const listener = (warning: Error & { code?: string }): void => {
  if (warning.code === "PLOGDB_OPTION") warnings.push(warning.message);
};

beforeEach(() => {
  warnings = [];
  process.on("warning", listener);
});
afterEach(() => {
  process.off("warning", listener);
});

const node = { cluster: "c", node: "n1", data: "d", nodes: { n1: "127.0.0.1:1" } };
/** An invalid address, so that no server opens. */
const NO_PORT = { host: "127.0.0.1", port: -1 };
const noPath = { path: "", size: "64MiB" };

function call(target: object, method: string, ...values: unknown[]): unknown {
  return Reflect.apply(Reflect.get(target, method) as () => unknown, target, values);
}

async function callStore(method: string, ...values: unknown[]): Promise<void> {
  const store = await openStore({ path: temporaryDirectory(), size: "8MiB", durability: "none" });
  await call(store, method, ...values);
  await store.close();
}

it.each<[string, () => unknown, string]>([
  ["openStore", () => openStore({ ...noPath, durabilty: "none" } as never), "did you mean durability?"],
  ["openStore", () => openStore({ ...noPath, maxValueBytes: 5 } as never), "did you mean maxValue?"],
  [
    "openStore",
    () => openStore({ ...noPath, merge: { rates: 1 } } as never),
    "merge.rates, and it has no effect; did you mean merge.rate?",
  ],
  ["openNode", () => settingsOf({ ...node, requestMS: 5 } as never), "did you mean requestMs?"],
  [
    "openNode",
    () => settingsOf({ ...node, storage: { scrub: { speed: 1 } } } as never),
    "storage.scrub.speed, and it has no effect; the options are rate",
  ],
  ["set", () => new PlogNode(naiveServing()).set("k", "v", { expiresAt: 1 } as never), "did you mean expiresAtMs?"],
  ["set", () => new PlogNode(naiveServing()).set("k", "v", "EX" as never), "that is a string"],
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
])("%s warns of an option that does not exist", async (call, use, hint) => {
  // That some of these calls fail for another reason does not matter here.
  await Promise.resolve()
    .then(use)
    .catch(() => undefined);
  await expect.poll(() => warnings).toEqual([expect.stringContaining(hint)]);
  expect(warnings[0]).toMatch(new RegExp(`^${call}: there is no option `));
});

it.each<[string, () => unknown]>([
  ["delete takes 1 argument", () => call(new PlogNode(naiveServing()), "delete", "x", "y")],
  ["set takes 2 arguments", () => call(new PlogNode(naiveServing()).hash("h"), "set", "a", "1", "b", "2")],
  ["pop: there is no option that is a number", () => call(new PlogNode(naiveServing()).list("l"), "pop", 2)],
  ["put: there is no option that is a function", () => callStore("put", "k", "v", () => undefined)],
  ["has takes 1 argument", () => callStore("transaction", (tx: object) => call(tx, "has", "x", "y"))],
  ["time 0 deletes the key", () => new PlogNode(naiveServing()).expire("k", 0)],
])("no argument is dropped in silence: %s", async (text, use) => {
  await use();
  await expect.poll(() => warnings).toEqual([expect.stringContaining(text)]);
});

it("a correct call warns of nothing, and one in a loop warns once", async () => {
  const facade = new PlogNode(naiveServing());
  settingsOf({ ...node, storage: { size: "64MiB", merge: { rate: 1 } }, repair: { verifySeconds: 1 } });
  await Promise.all(["a", "b"].map(facade.get.bind(facade)));
  await expect(facade.set("k", "v", { when: "nx" } as never)).rejects.toMatchObject({ code: "INVALID" });
  for (let i = 0; i < 5; i++) await facade.set("k", "v", { when: "present", ttl: 5 } as never);
  await expect.poll(() => warnings).toEqual([expect.stringContaining("no option ttl")]);
});
