/** Keeps `PastShares` informed: of this node's view, and of the lists of masters that other nodes give to clients. */
import { z } from "zod";
import { SLOTS } from "../../base/hash-slot.ts";
import type { SlotInterval } from "../../map/cluster-map.ts";
import { ALL_SLOTS, type Slots } from "../../replica/group-names.ts";
import { encodeMessage } from "../../services/common/node-message.ts";
import type { Services } from "../../services/services.ts";
import type { ClientFacts } from "./client.ts";
import { hasOneMaster, type Member, members, slotRanges } from "./cluster-view.ts";
import type { ServerContext } from "./server-context.ts";

const SILENCE_MS = 1000;
const slotShape = z.int().min(0).lt(SLOTS);
const sharesShape = z.array(z.object({ first: slotShape, last: slotShape }));

/** While a cluster has one master, each node lists all keys. */
export function watchShares(context: ServerContext, { background, layout, service, calls }: Services): void {
  const { pastShares, clock } = context;
  const ownShares = (): Slots => pastShares.observe(slotRanges(context), clock.tick());
  const before = hasOneMaster(context) ? ALL_SLOTS : [];
  const watch = (): void => {
    if (!hasOneMaster(context)) pastShares.watch(background, ownShares, before);
  };
  if (service.stats().incarnation > 1) pastShares.onRestarted(clock.tick());
  calls.serve("stand-in", sharesShape, (shares) => {
    pastShares.onNamedFor(shares, clock.tick());
    return Promise.resolve({});
  });
  layout.onChange(watch);
  watch();
}

/** Each stand-in in the client's list is notified, because it may not have noticed that the usual master is away. */
export function onAskedForMasters(context: ServerContext, client: ClientFacts): void {
  context.pastShares.onAskedForMasters(client, context.clock.tick());
  if (hasOneMaster(context)) return;
  const all = members(context);
  const lent = new Map<Member | undefined, SlotInterval[]>();
  for (const {
    first,
    last,
    members: [master],
    isLent,
  } of slotRanges(context, all)) {
    if (isLent === true) lent.getOrInsert(master, []).push({ first, last });
  }
  for (const [id, member] of all) {
    const shares = lent.get(member);
    if (shares === undefined || member.isSelf) continue;
    context.node?.calls.ask("stand-in", [id], encodeMessage(shares), SILENCE_MS, () => undefined);
  }
}
