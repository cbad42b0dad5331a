/**
 * Brings the new addresses of a member to a holder of the cluster map, for the nodes whose files do not name that member. A holder
 * writes its own by itself.
 */
import { z } from "zod";
import type { Clock } from "../../base/clock.ts";
import { mapHolders, type MapNode, withOwnAddresses } from "../../map/index.ts";
import type { NodeCalls } from "../common/node-calls.ts";
import { encodeMessage } from "../common/node-message.ts";
import type { KnownMap } from "../../map/known-map.ts";
import type { ClusterMapService } from "../../node/cluster-map-service.ts";

const RETRY_MS = 500;
const SILENCE_MS = 2000;

const addressShape = z.object({ host: z.string().min(1), port: z.int().min(1).max(65_535) });
const requestShape = z.object({
  node: z.object({
    ...{ id: z.string(), zone: z.string(), peer: addressShape, client: addressShape },
    clusterClientPort: addressShape.shape.port.exactOptional(),
  }),
  // Of the sender's map. A machine that is left from an earlier cluster can have the name of a member.
  version: z.int(),
  lineage: z.string().optional(),
});
type Request = z.infer<typeof requestShape>;

interface Parts {
  readonly map: ClusterMapService;
  readonly layout: KnownMap;
  readonly calls: NodeCalls;
  readonly clock: Clock;
  /** Its peers accept this process as the member. */
  readonly isReady: () => boolean;
}

export function reportAddresses({ map, layout, calls, clock, isReady }: Parts, own: MapNode): void {
  const write = ({ node, version, lineage }: Request): Promise<object> =>
    new Promise((resolve) =>
      map.change(
        (newest) =>
          newest.version === version && newest.lineage === lineage ? withOwnAddresses(newest, node) : newest,
        () => resolve({}),
      ),
    );
  calls.serve("addresses", requestShape, write);

  let [isReporting, attempts] = [false, 0];
  const later = (): void => {
    isReporting = layout.hasMoved(own);
    if (isReporting) clock.after(RETRY_MS, report);
  };
  const report = (): void => {
    const holders = mapHolders(map.map);
    const request = { node: own, version: map.map.version, lineage: map.map.lineage };
    if (!isReady() || holders.includes(own.id)) later();
    else
      calls.ask("addresses", [holders[attempts++ % holders.length] ?? ""], encodeMessage(request), SILENCE_MS, later);
  };
  layout.onChange(() => {
    if (!isReporting) later();
  });
  later();
}
