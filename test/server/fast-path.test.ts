// Goal: the setting `fastPath` decides which path the requests of real nodes take, and replies stay whole on it.
import { Redis } from "ioredis";
import { expect, it } from "vitest";
import { readKey, writeKey } from "../../src/node/promises.ts";
import type { KeyService } from "../../src/replica/service.ts";
import { keysOf, set } from "../replica/harness.ts";
import { startNodes } from "./three-nodes.ts";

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

it("returns whole values of all sizes to clients that share keys, while buffers are reused", async () => {
  const nodes = await startNodes();
  const sizes = [900, 1100, 6000, 9000, 20_000, 70_000, 300_000];
  const values = sizes.map((size, at) => Buffer.alloc(size, at + 1));
  const clients = [...nodes.servers, ...nodes.servers].map(({ client }) => new Redis(client.port, "127.0.0.1"));
  const found: (Buffer | null)[] = [];
  const work = async (client: Redis, number: number): Promise<void> => {
    const [own, other] = [`k${number}`, `k${(number + 3) % clients.length}`];
    for (const value of [...values, ...values]) {
      found.push(await client.getsetBuffer(own, value), await client.getBuffer(other));
      found.push(...(await client.mgetBuffer(own, other)));
      await client.set(own, value);
      expect((await client.getBuffer(own))?.equals(value)).toBe(true);
    }
  };
  try {
    await Promise.all(clients.map(work));
    expect(found.filter((one) => one !== null && !values.some((value) => value.equals(one))).length).toBe(0);
  } finally {
    for (const client of clients) client.disconnect();
    await nodes.stopAll();
  }
});
