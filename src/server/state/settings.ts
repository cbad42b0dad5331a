/** The present parameters of a server. They begin as in its configuration, and CONFIG SET changes them. */
import { DEFAULT_PARAMETERS, type ServerParameters } from "../../config/parameters.ts";
import type { ServerLimits } from "../../redis/limits.ts";

export class Settings {
  parameters: ServerParameters;

  constructor(limits: ServerLimits, configured: Partial<ServerParameters> = {}) {
    this.parameters = { ...DEFAULT_PARAMETERS, timeout: Math.floor(limits.idleMs / 1000), ...configured };
  }

  /** Infinity: no command counts as slow. */
  get slowerThanUs(): number {
    const limitUs = this.parameters["slowlog-log-slower-than"];
    return limitUs < 0 ? Number.POSITIVE_INFINITY : limitUs;
  }

  get slowLogEntries(): number {
    return this.parameters["slowlog-max-len"];
  }

  get latencyThresholdMs(): number {
    return this.parameters["latency-monitor-threshold"];
  }

  get idleSeconds(): number {
    return this.parameters.timeout;
  }
}
