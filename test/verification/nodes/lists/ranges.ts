/** Reads a random range in small pages, each through any node. */
import { clientBytes, databaseKey } from "../../../../src/base/key.ts";
import { runTask } from "../../../../src/base/task.ts";
import type { NameSpan } from "../../../../src/replica/group-names.ts";
import { type KeyVersion, readRange } from "../../../../src/services/keys/ranges.ts";
import type { Services } from "../../../../src/services/services.ts";
import { oneOf } from "../../draw.ts";
import type { World } from "../profile.ts";
import type { Listing } from "./history.ts";

/** `done` gets null if a page was refused. */
export function readWholeRange(
  world: World,
  database: number,
  nextNode: () => Services | null,
  done: (listing: Listing | null) => void,
): void {
  const { random } = world;
  const [low, high] = [oneOf(random, ["", "", "a:1", "a:3"]), oneOf(random, ["z", "z", "b:", "b:2"])];
  const [reverse, wants] = [random.chance(0.5), oneOf(random, ["names", "versions", "values"] as const)];
  const startUs = world.nowUs();
  const end = (entries: readonly KeyVersion[]): void => {
    const result = entries.map(({ key }) => clientBytes(key));
    if ((reverse ? result.toReversed() : result).join() !== result.toSorted().join())
      world.report("ranges", `these keys are not in order: ${result.join()}`);
    const values = new Map<string, string>();
    for (const { key, content } of wants === "values" ? entries : [])
      values.set(clientBytes(key), Buffer.from(content?.value ?? []).toString());
    const [what, type] = [`range of ${wants}`, wants === "names" ? null : "string"];
    const covers = (key: string): boolean => low <= key && key < high;
    world.count(what);
    done({ what, prefix: "", type, startUs, endUs: world.nowUs(), covers, values, result });
  };
  const read = (span: NameSpan, found: readonly KeyVersion[]): void => {
    const node = nextNode();
    if (node === null) return done(null);
    runTask(node.clock, readRange(node, { span, limit: 1 + random.below(12), wants }), (page) => {
      if ("code" in page) done(null);
      else if (page.rest === null) end([...found, ...page.entries]);
      else read(page.rest, [...found, ...page.entries]);
    });
  };
  read({ low: databaseKey(database, low), high: databaseKey(database, high), reverse }, []);
}
