/** A progress bar with the remaining time, on stderr. Without a terminal it shows nothing. */
import { visible } from "../common/output.js";

const BAR_COLUMNS = 24;
const ERASE_LINE = "\r\u001b[K";

export class Progress {
  readonly #total: number;
  readonly #begun = performance.now();
  readonly #isShown = process.stderr.isTTY && process.env.TERM !== "dumb";

  constructor(total: number) {
    this.#total = total;
  }

  /** `done`: in the unit of the total. Without `secondsLeft`, the speed so far gives the remaining time. */
  show(what: string, done: number, secondsLeft?: number): void {
    if (!this.#isShown) return;
    const share = Math.min(1, done / this.#total);
    const left = Math.ceil(secondsLeft ?? (((performance.now() - this.#begun) / 1000) * (1 - share)) / share);
    const time = Number.isFinite(left) ? `${Math.floor(left / 60)}:${String(left % 60).padStart(2, "0")} left` : "";
    const bar = "█".repeat(Math.round(share * BAR_COLUMNS)).padEnd(BAR_COLUMNS, "░");
    const line = `${bar} ${String(Math.floor(share * 100)).padStart(3)} %  ${time}  ${visible(what)}`;
    process.stderr.write(ERASE_LINE + line.slice(0, (process.stderr.columns || 80) - 1));
  }

  clear(): void {
    if (this.#isShown) process.stderr.write(ERASE_LINE);
  }
}
