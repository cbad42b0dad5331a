/** LatestCommands knows the latest pending command of each key, whichever key came first. */
import { expect, it } from "vitest";
import { type Key, userKey } from "../../../src/base/key.js";
import { Random } from "../../../src/base/random.js";
import { LatestCommands } from "../../../src/server/connection/latest-commands.js";
import { PendingReply } from "../../../src/server/connection/pending-reply.js";

it("forgets a command only while no other one has followed it on its key", () => {
  const random = new Random(1);
  const keys = ["a", "b", "c"].map(userKey);
  const [one, other] = [new PendingReply(0), new PendingReply(1)];
  const [latest, expected] = [new LatestCommands(), new Map<Key, PendingReply>()];
  for (let step = 0; step < 3000; step++) {
    const [key, pending] = [keys[random.below(3)] ?? userKey("a"), random.chance(0.5) ? one : other];
    if (random.chance(0.3)) {
      latest.set(key, pending);
      expected.set(key, pending);
    } else {
      latest.forget(key, pending);
      if (expected.get(key) === pending) expected.delete(key);
    }
    expect(keys.map((name) => latest.get(name)?.id)).toEqual(keys.map((name) => expected.get(name)?.id));
  }
});
