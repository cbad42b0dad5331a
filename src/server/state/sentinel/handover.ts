/**
 * A planned change of a master, at the machine that gives it up. Some clients follow an announcement by closing connections in
 * use, and send the unanswered commands again. So no node may learn of the change while a command runs here.
 */
import type { Clock } from "../../../base/clock.ts";
import { nextTurn, sleep, waitUntil } from "../../../services/common/timers.ts";
import type { Client } from "../client.ts";
import type { CommandGate } from "../command-gate.ts";

/** The time in which clients read their last replies, and that in which they follow an announcement. */
const [READ_MS, FOLLOW_MS] = [50, 200];

interface Server {
  readonly clock: Clock;
  readonly clients: { readonly redis: Iterable<Client> };
  readonly gate: CommandGate;
}

export interface Handover {
  /** The longest wait for the commands under way. */
  readonly limitMs: number;
  /** No command runs at this worker any more. */
  readonly onQuiet: () => void;
  readonly areOtherWorkersQuiet: () => boolean;
  readonly change: (commands: "ended" | "running") => void;
}

/** Resolves when commands begin again. */
export async function handOver({ clock, clients, gate }: Server, handover: Handover): Promise<void> {
  const endTick = clock.tick() + handover.limitMs;
  gate.beginHandover();
  let busyTick = clock.tick();
  const isQuiet = await waitUntil(clock, endTick, () => {
    if ([...clients.redis].some((client) => client.isInRequest)) busyTick = clock.tick();
    return clock.tick() >= busyTick + READ_MS;
  });
  if (isQuiet) handover.onQuiet();
  handover.change(isQuiet && (await waitUntil(clock, endTick, handover.areOtherWorkersQuiet)) ? "ended" : "running");
  await sleep(clock, FOLLOW_MS);
  // After a stall of this process, timers run before it sees the closed connections.
  await nextTurn(clock);
  gate.endHandover();
}
