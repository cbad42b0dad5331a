// A wait of a client gets its element while the node cannot confirm the user (C53).
import { expect, it } from "vitest";
import type { NodeBackend } from "../../../src/api/node/node-backend.ts";
import { ClientAnswers } from "../../../src/api/sessions/answers.ts";
import { userKey } from "../../../src/base/key.ts";
import { PlogError } from "../../../src/base/plog-error.ts";
import type { Doubt } from "../../../src/services/common/lease.ts";
import type { ClientRights } from "../../../src/services/hosted-node.ts";

const SHIFT = [userKey("jobs"), "list.shift", [{ timeoutMs: 1000 }]];

/** `news`: what the node learns when it asks for the user. */
function waitInDoubt(news: "unchanged" | "revoked" | "refused"): { answers: ClientAnswers; result: unknown } {
  let [doubt, isRevoked]: [Doubt | null, boolean] = [null, false];
  const rights: ClientRights = {
    user: "ann",
    isFree: () => false,
    isEarly: () => false,
    permitByRules: () => undefined,
    rules: () => null,
    areRulesCertain: () => doubt === null,
    count: () => undefined,
    traffic: { requests: 0, receivedBytes: 0, sentBytes: 0 },
    permit: () => {
      if (doubt !== null || isRevoked) throw new PlogError(isRevoked ? "DENIED" : "LOADING", "no", "not-applied");
    },
    doubt: () => doubt,
    confirm: () => Promise.resolve(([doubt, isRevoked] = [news === "refused" ? news : null, news === "revoked"])),
    leave: () => undefined,
  };
  const backend = { ask: () => Promise.resolve("element") } as unknown as NodeBackend;
  const answers = new ClientAnswers(backend, rights, { follow: () => undefined, unfollow: () => undefined });
  const result = answers.answer("structure", SHIFT, 100, null);
  doubt = "asking";
  return { answers, result };
}

it("goes on while the node asks, and gives the element to a user that is confirmed", async () => {
  const { answers, result } = waitInDoubt("unchanged");
  expect(answers.refusalOfWait("structure", SHIFT)).toBeNull();
  expect(await result).toBe("element");
});

it.each(["revoked", "refused"] as const)("keeps the element back, and ends further waits: %s", async (news) => {
  const { answers, result } = waitInDoubt(news);
  await expect(result).rejects.toMatchObject({ code: "UNKNOWN", outcome: "unknown" });
  expect(answers.refusalOfWait("structure", SHIFT)).toMatchObject({ outcome: "not-applied" });
});
