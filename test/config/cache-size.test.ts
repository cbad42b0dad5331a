// Goal: without a given size, the cache follows the machine, and the nodes of one machine share it.
import { expect, it } from "vitest";
import { defaultCache, nodesBeside } from "../../src/config/cache-size.ts";

const MIB = 2 ** 20;

it.each([
  ["server", 1, 1, 65_536, 32_640, 256],
  ["server", 1, 8, 65_536, 31_744, 256],
  ["server", 3, 1, 12_288, 1920, 256],
  ["library", 1, 1, 4352, 1024, 256],
  ["server", 1, 1, 256, 64, 64],
] as const)("%s, %i nodes with %i workers in %i MiB", (kind, nodes, workers, memory, most, least) => {
  const size = defaultCache({ kind, nodes, workers }, memory * MIB);
  expect(size).toEqual({ cacheBytes: most * MIB, leastCacheBytes: least * MIB });
});

it("counts the nodes on the same machine", () => {
  const count = (...hosts: string[]): number =>
    nodesBeside(
      "0",
      hosts.map((host, at) => ({ id: String(at), peer: { host, port: at } })),
    );
  expect([count("a", "b", "c"), count("a", "a", "b"), count("127.0.0.1", "127.0.0.2", "localhost")]).toEqual([1, 2, 3]);
});
