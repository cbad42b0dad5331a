/** Describes how far the slots have moved between groups. */
import { SLOTS } from "../base/hash-slot.ts";
import type { ClusterMap } from "./cluster-map.ts";
import { nextHomes, plannedMoves, sizeOf } from "./move-plan.ts";
import { nextStep } from "./move-steps.ts";

export interface MoveProgress {
  /** Slots that have not reached their group yet. */
  readonly slotsLeft: number;
  readonly isPaused: boolean;
  /** Every slot is where it was ordered to be, and nodes that leave hold nothing any more. */
  readonly isDone: boolean;
  /** One line for operators, empty = nothing moves. */
  readonly text: string;
}

/** What the node that moves the slots has measured. */
export interface MovesPace {
  readonly slotsLeft: number;
  /** Since this node began or resumed the moves. */
  readonly slotsMoved: number;
  readonly secondsLeft: number;
}

/** `waitsFor`: what the node that moves the slots reports. */
export function moveProgress(map: ClusterMap, waitsFor = ""): MoveProgress {
  const moving = map.ranges.filter(({ stage }) => stage !== "held");
  const planned = plannedMoves(map).filter((move) => !moving.some(({ first }) => first === move.first));
  const slotsLeft = [...planned, ...moving].reduce((sum, one) => sum + sizeOf(one), 0);
  const isHomeLeft = nextHomes(map).length > 0;
  const isPaused = map.order?.isPaused === true;
  const isDone = slotsLeft === 0 && !isHomeLeft && map.replacement === undefined && nextStep(map).kind === "none";
  const membersOf = (group: number): string =>
    (map.groups.find(({ number }) => number === group)?.members ?? []).join(",");
  const [now] = moving;
  const parts = [
    slotsLeft > 0 ? `${String(slotsLeft)} of ${String(SLOTS)} slots are still to move` : "",
    now === undefined
      ? ""
      : `now ${String(now.first)}-${String(now.last)} from ${membersOf(now.group)} to ${membersOf(now.to)} (${now.stage})`,
    slotsLeft === 0 && isHomeLeft ? "the cluster map is still to move to other nodes" : "",
    isPaused && !isDone ? "paused: plogdb cluster moves resume" : "",
    waitsFor === "" ? "" : `waiting: ${waitsFor}`,
  ];
  return { slotsLeft, isPaused, isDone, text: parts.filter((part) => part !== "").join("; ") };
}
