/**
 * The configuration of one node: read once at the start from a file, variables and flags, checked completely, then
 * passed on as one plain value. Layers below never see a configuration.
 */
export { CONFIG_NAMES } from "./config-names.ts";
export { loadConfig, parseConfig } from "./config.ts";
export { ConfigError, type ConfigProblem } from "./config-error.ts";
export {
  type Address,
  type Durability,
  formatAddress,
  hasClientPort,
  type LogLevel,
  type NodeEntry,
  type PeerTlsFiles,
  type Role,
  type ServerConfig,
  type TlsFiles,
  type UserEntry,
} from "./server-config.ts";
export { extentBytesOf, largestValueIn } from "./schema.ts";
export { hashPassword, verifyPassword } from "./password.ts";
export { type Environment, type FlagValues, type Setting, SETTINGS } from "./settings.ts";
export { formatSize, parseSize } from "./units.ts";
