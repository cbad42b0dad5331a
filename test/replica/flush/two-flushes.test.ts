// Goal: the deletions of a flush never remove a key that was written after it (E6). Method: one disk is so slow that its
// replica adopts a second flush during the deletions of the first. Then its votes are the only ones that a majority has.
import { expect, it } from "vitest";
import { type Key, userKey } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import { bytes } from "../../verification/model/value-model.ts";
import { attachServers } from "../../verification/nodes/connections/server.ts";
import { NodesScene } from "../../verification/nodes/scene.ts";

const keysOf = (prefix: string, count: number): Key[] =>
  Array.from({ length: count }, (_, at) => userKey(`${prefix}${at}`));
/** More than one step of the walk that deletes them. */
const OLD = keysOf("key:", 3000);
const AGAIN = OLD.slice(0, 900);

/** Writes all keys at once through n1, and returns those that were acknowledged. */
function writeAll(scene: NodesScene, keys: readonly Key[], value: string): Key[] {
  const stored: Key[] = [];
  let open = keys.length;
  const set = { kind: "set", value: bytes(value), expiryMs: 0, condition: { kind: "none" }, returnOld: false } as const;
  for (const key of keys) {
    const end = (_tag: number, { status }: { status: string }): void => {
      if (status === "ok") stored.push(key);
      open--;
    };
    scene.node("n1").write(key, set, { onRead: end, onWrite: end }, 0);
  }
  scene.until("the writes end", () => open === 0);
  return stored;
}

it.each([3, 6])("keeps what is written after two flushes beside a slow disk, seed %i", { tags: "slow" }, (seed) => {
  const random = new Random(seed);
  const scene = new NodesScene(3, { seed, leastFlushUs: 100, mostFlushUs: 100 });
  const [server] = attachServers(scene, random);
  const flush = (): void => {
    const replies: unknown[] = [];
    server?.talk([[["FLUSHDB", "ASYNC"]]], (all) => replies.push(...all));
    scene.until("the flush ends", () => replies.length > 0);
    expect(replies).toEqual(["OK"]);
  };
  const fsyncMs = 50 + random.below(500);
  writeAll(scene, OLD, "old");
  scene.run(4000);
  scene.host("n3").slowness = fsyncMs * 10;
  for (const key of keysOf("other:", 30)) {
    writeAll(scene, [key], "value");
    scene.run(100);
  }
  scene.run(4 * fsyncMs);

  flush();
  writeAll(scene, AGAIN, "between");
  scene.run(random.below(3 * fsyncMs));
  flush();
  scene.kill(scene.host("n2"));
  scene.run(random.below(fsyncMs));
  const stored = writeAll(scene, AGAIN, "new");

  scene.host("n3").slowness = 1;
  scene.run(2 * fsyncMs);
  scene.kill(scene.host("n1"));
  scene.start(scene.host("n2"));
  scene.run(3000);
  expect(stored.length).toBeGreaterThan(0);
  expect(stored.filter((key) => scene.get("n2", key) !== "new")).toEqual([]);
  scene.end();
});
