/**
 * The window: how many bytes of values a replica may have proposed and not decided. It narrows as the stores fill, so that
 * all proposals of a group fit into them (D12). This file sizes it and counts its bytes. paxos/space-waits.ts lets writes wait.
 */
import type { Context } from "../../paxos/context.js";
import type { KeyInstance } from "../../paxos/key-instance.js";
import { sizeOf } from "../../paxos/outline.js";
import { isWindowOpen, mustAwaitSpace, windowBytesOf } from "../../paxos/space-waits.js";
import type { StoreFacts } from "../../storage/store.js";
import { valueBytes } from "../../values/operation.js";
import type { Flight } from "../fast/flight.js";
import type { InstanceTable, OpenInstance } from "./instance-table.js";

/** Half of the margin of `Store.headroomBytes` stays outside all windows, for decisions and recoveries. */
export function keptBytesOf({ volumes }: StoreFacts): number {
  return Math.min(...volumes.map(({ bytes, extentBytes }) => Math.min(extentBytes, bytes / 32))) / 2;
}

/** The engine's reserve lies above the margin. It has at most this size. */
export function mostReserveBytesOf({ volumes }: StoreFacts): number {
  return Math.min(...volumes.map(({ bytes }) => bytes / 32));
}

/** In halves of the margin: the headroom that producers leave, and that at which each part of the reserve ends. */
export const LEFT_BY_PRODUCERS = 3;
const RESERVE_ENDS = [2.5, 1.75, 1] as const;

/** See UsedReserve. */
export function usedDiskReserve(headroomBytes: number, keptBytes: number): number {
  return RESERVE_ENDS.filter((end) => headroomBytes <= end * keptBytes).length;
}

/** Rounded down to a power of two, so that peers need few reports. */
export function windowFor(freeBytes: number, proposers: number): number {
  const share = freeBytes / proposers;
  return share < 1 ? 0 : 2 ** Math.floor(Math.log2(share));
}

/** A round in its first phase has no entry yet. */
export function proposedBytesOf({ key, round, operations, plog }: KeyInstance): number {
  if (round === null) return 0;
  if (round.entry !== null) return key.length + sizeOf(round.entry);
  return operations.reduce((most, { operation }) => Math.max(most, valueBytes(operation)), sizeOf(plog.chosen));
}

/** Proposals only add to `proposedBytes`. It is counted anew when half of the window seems used, which is rare. */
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
    if (2 * context.proposedBytes < windowBytesOf(context)) return;
    const waiting: OpenInstance[] = [];
    let bytes = 0;
    for (const flight of flights ?? []) bytes += flight.proposedBytes();
    for (const open of this.#instances.peekAll()) {
      const { instance } = open;
      bytes += proposedBytesOf(instance);
      if (instance.round === null && instance.operations.length > 0) waiting.push(open);
    }
    context.proposedBytes = bytes;
    for (const open of waiting) {
      if (!isWindowOpen(context)) return;
      const isCurrent = this.#instances.peek(open.instance.key) === open;
      if (isCurrent && !mustAwaitSpace(context, open.instance)) this.#step(open);
    }
  }
}
