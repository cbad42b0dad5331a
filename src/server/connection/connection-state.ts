/** The two states of a connection, and their legal changes. The tables in connection.ts say what each state means. */
import { assert } from "../../base/assert.ts";

const NEXT_PHASES = {
  open: ["leaving", "finishing", "draining", "orphaned", "destroyed"],
  leaving: ["finishing", "draining", "orphaned", "destroyed"],
  finishing: ["draining", "orphaned", "destroyed"],
  draining: ["ended", "settling", "destroyed"],
  ended: ["destroyed", "closed"],
  orphaned: ["settling", "closed"],
  settling: ["closed"],
  destroyed: ["closed"],
  closed: [],
} as const;
const INPUTS = ["reading", "deferred", "waiting", "limited"] as const;

export type Phase = keyof typeof NEXT_PHASES;
export type Input = (typeof INPUTS)[number];
export const CONNECTION_STATES: readonly string[] = [...Object.keys(NEXT_PHASES), ...INPUTS];

export class ConnectionState {
  #phase: Phase = "open";
  #input: Input = "reading";

  get phase(): Phase {
    return this.#phase;
  }

  get input(): Input {
    return this.#input;
  }

  get takesInput(): boolean {
    return this.#phase === "open" || this.#phase === "leaving";
  }

  get beginsCommands(): boolean {
    return this.takesInput || this.#phase === "finishing" || this.#phase === "orphaned";
  }

  /** It still has commands or replies to deal with. */
  get isActive(): boolean {
    return this.beginsCommands || this.#phase === "draining" || this.#phase === "settling";
  }

  get isClientGone(): boolean {
    return this.#phase === "orphaned" || this.#phase === "settling" || this.#phase === "closed";
  }

  get isStopped(): boolean {
    return this.#input === "waiting" || this.#input === "limited";
  }

  /** The next command may be tried now. */
  get mayContinue(): boolean {
    return this.beginsCommands && this.#input !== "deferred";
  }

  enter(phase: Phase): void {
    const legal: readonly Phase[] = NEXT_PHASES[this.#phase];
    assert(legal.includes(phase), `a connection that is ${this.#phase} does not become ${phase}`);
    this.#phase = phase;
    if (!this.beginsCommands) this.#input = "reading";
  }

  setInput(input: Input): void {
    if (input !== "reading") {
      assert(this.beginsCommands, "only a command that may begin waits");
      assert(this.#input !== "deferred", "deferred input is not looked at");
      assert(input !== "deferred" || this.#input === "reading", "only new input is deferred");
    }
    this.#input = input;
  }
}
