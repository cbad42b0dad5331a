/** `loadConfig` for programs. Unlike the command line, they can pass flags that do not exist. */
import { type FlagValues, loadConfig as load, type ServerConfig, SETTINGS } from "../config/index.ts";
import { refuseUnknownOptions, warnOnce } from "../config/known-options.ts";
import type { Environment } from "../config/settings.ts";

const FLAG_NAMES = Object.fromEntries(SETTINGS.map(({ option }) => [option, true] as const));

/**
 * Reads and checks the file at `path`. Variables override the file, and flags override both. Throws ConfigError.
 *
 * @example
 * ```js
 * import { loadConfig } from "plogdb";
 *
 * loadConfig("n1.yaml", process.env, {}).nodeId; // => "n1"
 * ```
 */
export function loadConfig(path: string, environment: Environment, flags: FlagValues): ServerConfig {
  refuseUnknownOptions("loadConfig", flags, FLAG_NAMES);
  const config = load(path, environment, flags);
  for (const warning of config.warnings ?? []) warnOnce(warning);
  return config;
}
