/**
 * A node that is about to stop tells the others, and finishes the writes that they have passed to it. Otherwise those would
 * end as UNKNOWN. This is only advice: if the time runs out, the stop is like a crash.
 */
import { z } from "zod";
import type { Clock } from "../../base/clock.ts";
import { machineOf } from "../../base/workers.ts";
import type { KnownMap } from "../../node/index.ts";
import type { KeyService } from "../../replica/service.ts";
import type { NodeCalls } from "./node-calls.ts";
import { decodeMessage, encodeMessage } from "./node-message.ts";
import { waitUntil } from "./timers.ts";

const SILENCE_MS = 1000;
/** The writes get the time of a request, but no more than this. */
const WORK_MS = 10_000;
/** Writes can still be on their way when their node has answered. */
const QUIET_MS = 30;

interface Host {
  readonly nodeId: string;
  readonly requestMs: number;
  readonly calls: NodeCalls;
  readonly clock: Clock;
  readonly layout: KnownMap;
  readonly service: KeyService;
  readonly others: () => readonly string[];
}

/** `release` ends what else this node needs from the one that stops. */
export function followStops(
  { calls, clock, layout, others, requestMs }: Host,
  release: (node: string, done: () => void) => void,
): void {
  calls.handle("stopping", (request, { answer }) => {
    const node = decodeMessage(z.string(), request);
    if (node === null || !others().includes(node)) return;
    // An earlier one may be back by now.
    for (const id of layout.stopping) if (machineOf(id) !== machineOf(node)) layout.stopping.delete(id);
    layout.stopping.add(node);
    clock.after(SILENCE_MS + Math.min(requestMs, WORK_MS), () => layout.stopping.delete(node));
    release(node, () => answer(encodeMessage(true)));
  });
}

export async function announceStop({ nodeId, calls, clock, layout, service, others, requestMs }: Host): Promise<void> {
  const awaited = new Set(others().filter((node) => service.isReachable(node)));
  if (awaited.size === 0) return;
  layout.stopping.add(nodeId);
  for (const node of awaited)
    calls.ask("stopping", [node], encodeMessage(nodeId), SILENCE_MS, () => awaited.delete(node));
  await waitUntil(clock, clock.tick() + SILENCE_MS, () => ![...awaited].some((node) => service.isReachable(node)));
  let busyTick = clock.tick();
  await waitUntil(clock, busyTick + Math.min(requestMs, WORK_MS), () => {
    if (service.worksForOthers === true) busyTick = clock.tick();
    return clock.tick() >= busyTick + QUIET_MS;
  });
}
