/** Computes the rates per second for INFO, from the growth of counters since the last call. */

/** The counters with a rate. */
interface RateCounters {
  readonly commands: number;
  readonly inputBytes: number;
  readonly outputBytes: number;
}

export class Rates {
  commandsPerSecond = 0;
  inputBytesPerSecond = 0;
  outputBytesPerSecond = 0;
  #atMs = 0;
  #commands = 0;
  #inputBytes = 0;
  #outputBytes = 0;

  update(counters: RateCounters, nowMs: number): void {
    const seconds = (nowMs - this.#atMs) / 1000;
    if (seconds <= 0) return;
    const { commands, inputBytes, outputBytes } = counters;
    // CONFIG RESETSTAT can lower a counter.
    this.commandsPerSecond = Math.max(0, Math.round((commands - this.#commands) / seconds));
    this.inputBytesPerSecond = Math.max(0, (inputBytes - this.#inputBytes) / seconds);
    this.outputBytesPerSecond = Math.max(0, (outputBytes - this.#outputBytes) / seconds);
    this.#atMs = nowMs;
    this.#commands = commands;
    this.#inputBytes = inputBytes;
    this.#outputBytes = outputBytes;
  }
}
