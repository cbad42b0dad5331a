/**
 * Counts the bytes in the window: the values that a replica has proposed and not decided (D12). paxos/space/state.ts sizes
 * the window, and paxos/space/waits.ts lets writes wait for it.
 */
import type { Context } from "../../paxos/context.ts";
import type { KeyInstance } from "../../paxos/key-instance.ts";
import { sizeOf } from "../../paxos/outline.ts";
import { mustAwaitSpace } from "../../paxos/space/waits.ts";
import { valueBytes } from "../../values/operation.ts";
import type { Flight } from "../fast/flight.ts";
import type { InstanceTable, OpenInstance } from "./instance-table.ts";

/** A round in its first phase has no entry yet. */
export function proposedBytesOf({ key, round, operations, plog }: KeyInstance): number {
  if (round === null) return 0;
  if (round.entry !== null) return key.length + sizeOf(round.entry);
  return operations.reduce((most, { operation }) => Math.max(most, valueBytes(operation)), sizeOf(plog.chosen));
}

export class ProposalWindow {
  readonly #context: Context;
  readonly #instances: InstanceTable;
  readonly #step: (open: OpenInstance) => void;

  constructor(context: Context, instances: InstanceTable, step: (open: OpenInstance) => void) {
    this.#context = context;
    this.#instances = instances;
    this.#step = step;
  }

  /** Gives the free part of the window to the writes that wait, so that new ones do not overtake them. */
  endTurn(flights: readonly Flight[] | undefined): void {
    const context = this.#context;
    if (!context.space.needsRecount) return;
    const waiting: OpenInstance[] = [];
    let bytes = 0;
    for (const flight of flights ?? []) bytes += flight.proposedBytes();
    for (const open of this.#instances.peekAll()) {
      const { instance } = open;
      bytes += proposedBytesOf(instance);
      if (instance.round === null && instance.operations.length > 0) waiting.push(open);
    }
    context.space.onRecounted(bytes);
    for (const open of waiting) {
      if (!context.space.isWindowOpen) return;
      const isCurrent = this.#instances.peek(open.instance.key) === open;
      if (isCurrent && !mustAwaitSpace(context, open.instance)) this.#step(open);
    }
  }
}
