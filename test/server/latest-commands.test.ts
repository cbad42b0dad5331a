/** LatestCommands knows the latest pending command of each key, whichever key came first. */
import { expect, it } from "vitest";
import { type Key, userKey } from "../../src/base/key.js";
import { Random } from "../../src/base/random.js";
import { LatestCommands } from "../../src/server/connection/latest-commands.js";
import { Slot } from "../../src/server/connection/slot.js";

it("forgets a command only while no other one has followed it on its key", () => {
  const random = new Random(1);
  const keys = ["a", "b", "c"].map(userKey);
  const [one, other] = [new Slot(0), new Slot(1)];
  const [latest, expected] = [new LatestCommands(), new Map<Key, Slot>()];
  for (let step = 0; step < 3000; step++) {
    const [key, slot] = [keys[random.below(3)] ?? userKey("a"), random.chance(0.5) ? one : other];
    if (random.chance(0.3)) {
      latest.set(key, slot);
      expected.set(key, slot);
    } else {
      latest.forget(key, slot);
      if (expected.get(key) === slot) expected.delete(key);
    }
    expect(keys.map((name) => latest.get(name)?.id)).toEqual(keys.map((name) => expected.get(name)?.id));
  }
});
