/**
 * Memory for the replies of clients that send a whole pipeline before they read. The connection that has asked first may
 * exceed the budget. Otherwise many could each get a part of what they need, and wait for each other.
 */
import type { Client } from "./client.ts";

type Borrower = Pick<Client, "wake">;

export class OutputBudget {
  #freeBytes: number;
  /** In the order of their first request. */
  readonly #lent = new Map<Borrower, number>();

  constructor(bytes: number) {
    this.#freeBytes = bytes;
  }

  /** False: the connection is woken when it should ask again. */
  lend(to: Borrower, bytes: number): boolean {
    const isGranted = bytes <= this.#freeBytes || (this.#lent.keys().next().value ?? to) === to;
    if (isGranted) this.#freeBytes -= bytes;
    this.#lent.set(to, (this.#lent.get(to) ?? 0) + (isGranted ? bytes : 0));
    return isGranted;
  }

  takeBack(from: Borrower): void {
    const bytes = this.#lent.get(from);
    if (bytes === undefined) return;
    this.#lent.delete(from);
    this.#freeBytes += bytes;
    for (const borrower of this.#lent.keys()) borrower.wake();
  }
}
