/** Shows how far a long command is: one changing line on a terminal, an event every few seconds with --json. */
import { formatSize } from "../../../config/index.ts";
import { counted, type Output, visible } from "../../common/output.ts";

const LINE_MS = 500;
const EVENT_MS = 5000;

export interface Done {
  /** From 0 to 1. */
  readonly share: number;
  readonly keys: number;
  readonly bytes: number;
}

export class Progress {
  readonly #output: Output;
  #startedMs = performance.now();
  #problem = "";

  constructor(output: Output) {
    this.#output = output;
  }

  /** Why nothing moves at present; "" when that is over. */
  readonly onProblem = (problem: string): void => {
    this.#problem = problem;
  };

  /** Runs a part of the command, and shows how far it is. */
  async during<T>(what: string, read: () => Done, run: () => Promise<T>): Promise<T> {
    const { json } = this.#output;
    this.#startedMs = performance.now();
    this.#problem = "";
    const isShown = json || process.stderr.isTTY;
    const timer = isShown ? setInterval(() => this.#show(what, read()), json ? EVENT_MS : LINE_MS) : undefined;
    try {
      return await run();
    } finally {
      clearInterval(timer);
      if (isShown && !json) process.stderr.write("\r\u001b[K");
    }
  }

  /** Seconds since the latest call of `during` began. */
  get seconds(): number {
    return (performance.now() - this.#startedMs) / 1000;
  }

  #show(what: string, { share, keys, bytes }: Done): void {
    if (this.#output.json) {
      this.#output.event("progress", { what, percent: Math.floor(share * 100), keys, bytes });
      return;
    }
    const left = share > 0.01 ? `, ${Math.ceil((this.seconds / share) * (1 - share))} s left` : "";
    const text = `${what}: ${Math.floor(share * 100)} %, ${counted(keys, "key")}, ${formatSize(bytes)}${left}`;
    const line = this.#problem === "" ? text : `${text} (${visible(this.#problem)})`;
    process.stderr.write(`\r\u001b[K${line.slice(0, Math.max(20, process.stderr.columns - 1))}`);
  }
}
