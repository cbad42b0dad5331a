/** Fills the disks with large values, and deletes these after a while. */
import { userKey } from "../../../../src/base/key.ts";
import { IGNORE_REPLIES } from "../../../../src/values/keys.ts";
import { NO_EXPIRY, type Operation } from "../../../../src/values/operation.ts";
import { oneOf } from "../../draw.ts";
import type { World } from "../profile.ts";

/** The ballast fills stores of this size. */
export const SMALL_STORES = { capacityBytes: 6 << 20, extentBytes: 256 << 10 } as const;

const SET: Operation = {
  kind: "set",
  value: new Uint8Array(30_000).fill(1),
  expiryMs: NO_EXPIRY,
  condition: { kind: "none" },
  returnOld: false,
};
const STEP_US = 3000;
const STEPS = 400;
const MERGE_US = 100_000;

export function fillDisks({ cluster, random, plan }: World): void {
  // Each further group takes as much again, in the same time.
  const groups = Math.max(1, Math.floor(plan.nodes / 3));
  const stored = new Set<number>();
  const write = (number: number, operation: Operation): void => {
    cluster.enter(oneOf(random, cluster.members), (node) => {
      const onWrite: typeof IGNORE_REPLIES.onWrite = (_tag, { status }) => {
        if (operation === SET ? status === "not-applied" : status === "ok" || status === "failed")
          stored.delete(number);
      };
      stored.add(number);
      node.write(userKey(`ballast-${number}`), operation, { ...IGNORE_REPLIES, onWrite }, 0);
    });
  };
  const step = (number: number): void => {
    if (number < STEPS * groups) write(number, SET);
    else if (stored.size === 0) return;
    else write(oneOf(random, [...stored]), { kind: "delete" });
    cluster.time.after(STEP_US / groups, () => step(number + 1));
  };
  // A deleted value takes its space until merge reaches it, and the store in memory merges only on request.
  const merge = (): void => {
    for (const { process } of cluster.hosts) if (process?.store?.isOutOfSpace() === true) process.store.mergeAll();
    cluster.time.after(MERGE_US, merge);
  };
  step(0);
  cluster.time.after(STEPS * STEP_US, merge);
}
