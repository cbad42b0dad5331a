// Goal: with `preload`, an opened store answers from memory (D29).
import { expect, it, onTestFinished } from "vitest";
import { openStore } from "../../src/api/storage.ts";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

it.each([true, false])("preload: %s", async (preload) => {
  const options = { path: temporaryDirectory(), size: "16MiB", durability: "none", preload } as const;
  const first = await openStore(options);
  await Promise.all(Array.from({ length: 100 }, (_, at) => first.put(`k${at}`, "v")));
  await first.close();
  const store = await openStore(options);
  onTestFinished(() => store.close());
  await until("the load ends", () => store.stats().cache.loadProgress === 1);
  expect(await store.get("k7")).toHaveLength(1);
  expect(store.stats().diskReads).toBe(preload ? 0 : 1);
});
