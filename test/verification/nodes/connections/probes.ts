/** Counts the ways of a command that no reply shows, so that a search fails if it never takes one of them. */
import { NodeWork } from "../../../../src/server/connection/node-work.ts";
import { Pipeline } from "../../../../src/server/connection/pipeline.ts";
import { type Route, routeOf } from "../../../../src/server/connection/routes.ts";
import { Flow } from "../../../../src/services/common/flow.ts";
import { PagedString } from "../../../../src/values/structures/paged-string.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { World } from "../profile.ts";

const ROUTES: Readonly<Record<Route["kind"], string>> = {
  request: "route request",
  operation: "route operation",
  steps: "route steps",
  "key-by-key": "route key by key",
  reads: "route reads",
  call: "route call",
  lookup: "route lookup",
};

const WAYS = [
  "joint rounds",
  "crowded rounds",
  "shed floods",
  "shed rounds",
  "braked rounds",
  "long renewals",
] as const;
export const PROBED: readonly string[] = [...Object.values(ROUTES), ...WAYS];

/** Calls `onShed` with the first command of each round that flow control refuses (C52). */
export function whenShed(
  onShed: (pipeline: Pipeline, first: Parameters<Pipeline["start"]>[0]) => void,
): () => () => void {
  return around(Pipeline, "shed", (shed, _all, pipeline) => {
    const restore = around(Pipeline, "start", (start, [first]) => {
      start(first);
      if (first.refusal !== null) onShed(pipeline, first);
    })();
    try {
      shed();
    } finally {
      restore();
    }
  });
}

export function connectionProbes(world: World): (() => () => void)[] {
  const count = (way: (typeof WAYS)[number]): void => world.count(way);
  return [
    around(NodeWork, "start", (start, [first], work) => {
      const route = first.plan === null ? null : routeOf(first, first.plan, work);
      if (route !== null) world.count(ROUTES[route.kind]);
      if (route?.kind === "call" && route.round.length > 1) count("joint rounds");
      if (first.successor !== null && work.isCrowded) count("crowded rounds");
      start(first);
    }),
    around(Flow, "shedsFlood", (shedsFlood, all) => {
      const isShed = shedsFlood(...all);
      if (isShed) count("shed floods");
      return isShed;
    }),
    whenShed(() => count("shed rounds")),
    around(Pipeline, "brake", (brake) => {
      count("braked rounds");
      brake();
    }),
    around({ prototype: PagedString }, "writeWhole", (writeWhole, all) => {
      count("long renewals");
      return writeWhole(...all);
    }),
  ];
}
