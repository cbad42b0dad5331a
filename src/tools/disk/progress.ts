/** The progress of long work, with the remaining time, on stderr: a bar on a terminal, and a line after each SIGUSR1. */
import { visible } from "../common/output.ts";

const BAR_COLUMNS = 24;
const ERASE_LINE = "\r\u001b[K";
const DRAW_EVERY_MS = 100;
const FIRST_LINE_MS = 2000;
const LINE_EVERY_MS = 10_000;

export class Progress {
  readonly #total: number;
  readonly #begun = performance.now();
  readonly #hasBar = process.stderr.isTTY && process.env.TERM !== "dumb";
  #nextLineMs: number;
  #nextDrawMs = 0;
  #text = "";

  /** `withoutTerminal`: what takes the place of the bar in a pipe or a file. */
  constructor(total: number, withoutTerminal: "nothing" | "lines" = "nothing") {
    this.#total = total;
    this.#nextLineMs = withoutTerminal === "lines" ? this.#begun + FIRST_LINE_MS : Infinity;
    process.on("SIGUSR1", this.#printLine);
  }

  /** `done`: in the unit of the total. Without `secondsLeft`, the speed so far gives the remaining time. */
  show(what: string, done: number, secondsLeft?: number): void {
    const now = performance.now();
    const share = Math.min(1, done / this.#total);
    const left = Math.ceil(secondsLeft ?? (((now - this.#begun) / 1000) * (1 - share)) / share);
    const time = Number.isFinite(left) ? `${Math.floor(left / 60)}:${String(left % 60).padStart(2, "0")} left` : "";
    this.#text = `${String(Math.floor(share * 100)).padStart(3)} %  ${time}  ${visible(what)}`;
    if (now < this.#nextDrawMs) return;
    this.#nextDrawMs = now + DRAW_EVERY_MS;
    if (this.#hasBar) {
      const bar = "█".repeat(Math.round(share * BAR_COLUMNS)).padEnd(BAR_COLUMNS, "░");
      process.stderr.write(ERASE_LINE + `${bar} ${this.#text}`.slice(0, (process.stderr.columns || 80) - 1));
    } else if (now >= this.#nextLineMs) {
      this.#nextLineMs = now + LINE_EVERY_MS;
      this.#printLine();
    }
  }

  /** Removes the bar until the next `show`. */
  clear(): void {
    if (this.#hasBar) process.stderr.write(ERASE_LINE);
  }

  end(): void {
    this.clear();
    process.off("SIGUSR1", this.#printLine);
  }

  readonly #printLine = (): void => {
    this.clear();
    if (this.#text !== "") process.stderr.write(`plogdb: ${this.#text.trimStart()}\n`);
  };
}
