// Goal: the setting `fastPath` decides which path the requests of real nodes take.
import { expect, it } from "vitest";
import { readKey, writeKey } from "../../src/node/promises.js";
import type { KeyService } from "../../src/replica/service.js";
import { keysOf, set } from "../replica/harness.js";
import { startNodes } from "./three-nodes.js";

it.each([true, false])("fastPath: %s", async (fastPath) => {
  const services: KeyService[] = [];
  const nodes = await startNodes((service) => services.push(service), { fastPath });
  try {
    for (const key of keysOf(20)) {
      for (const service of services) {
        expect(await writeKey(service, key, set("v"))).toMatchObject({ status: "ok" });
        expect(await readKey(service, key)).toMatchObject({ found: true });
      }
    }
    expect(services.map((service) => service.stats().fastSteps > 0)).toEqual([fastPath, fastPath, fastPath]);
  } finally {
    await nodes.stopAll();
  }
});
