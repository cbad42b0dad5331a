/**
 * The configuration of one node: read once at the start from a file, variables and flags, checked completely, then
 * passed on as one plain value. Layers below never see a configuration.
 */
export { CONFIG_NAMES } from "./config-names.js";
export { loadConfig, parseConfig } from "./config.js";
export { ConfigError, type ConfigProblem } from "./config-error.js";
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
} from "./server-config.js";
export { extentBytesOf, largestValueIn } from "./schema.js";
export { hashPassword, verifyPassword } from "./password.js";
export { type Environment, type FlagValues, type Setting, SETTINGS } from "./settings.js";
export { formatSize, parseSize } from "./units.js";
