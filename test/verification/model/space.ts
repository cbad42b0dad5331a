/** The model has no store that could fill up. So its scenarios and random runs set the state of space themselves. */
import type { Context } from "../../../src/paxos/context.ts";
import { Space } from "../../../src/paxos/space/space.ts";
import { ENOUGH_SPACE, type SpaceState } from "../../../src/paxos/space/state.ts";

/** The store takes no value at all. */
export const FULL = { own: "full", reserve: "used-up" } as const;
/** The same, until merge has freed space. */
export const LOW = { own: "low", reserve: "used-up" } as const;
export const ENOUGH = {};

/** All that `state` leaves out is as with enough space. */
export function setSpace(context: Pick<Context, "space">, state: Partial<SpaceState>): void {
  Object.assign(context, { space: new Space({ ...ENOUGH_SPACE, ...state }) });
}
