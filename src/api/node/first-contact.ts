/** Finds out whether the groups of other nodes have begun to serve. The node's own readiness covers only its own groups. */
import { type Key, userKey } from "../../base/key.ts";
import { readKey } from "../../node/promises.ts";
import type { ServedNode } from "../../services/services.ts";

/** The decimal numbers below this one reach every slot. */
const MOST_NAMES = 110_000;

/** The returned function is true once each group has answered a read. Until then, each call begins the missing reads. */
export function otherGroupsAnswer(
  { layout, service }: Pick<ServedNode, "layout" | "service">,
  nodeId: string,
): () => boolean {
  const states = new Map<number, "asked" | "answered">();
  const keyIn = (group: number): Key => {
    let number = 0;
    while (number < MOST_NAMES && layout.groupOf(userKey(String(number))) !== group) number++;
    return userKey(String(number));
  };
  const ask = async (group: number): Promise<void> => {
    states.set(group, "asked");
    const outcome = await readKey(service, keyIn(group));
    if (outcome.status === "ok" || outcome.code === "CORRUPT") states.set(group, "answered");
    else states.delete(group);
  };
  return () => {
    const others = layout.ranges.map(({ group }) => group).filter((group) => !layout.membersOf(group).includes(nodeId));
    for (const group of others) if (!states.has(group)) void ask(group);
    return others.every((group) => states.get(group) === "answered");
  };
}
