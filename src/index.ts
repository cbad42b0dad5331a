/**
 * The public API: a replica in your process (`openNode`), a node behind a Redis port (`openServer`), and the errors of
 * both. Everything else is internal.
 */
export { type OpenErrorCode, PlogError, type PlogErrorCode, type WriteDoubt } from "./base/plog-error.js";
export { type Bytes, MAX_KEY_BYTES, openNode, PlogNode, type SetOptions, type Versioned } from "./api/node.js";
export { loadConfig } from "./api/config.js";
export type { NodeOptions } from "./api/options.js";
export { ConfigError, type ConfigProblem, type ServerConfig } from "./config/index.js";
export type { NodeStats, PeerView, PLogView } from "./node/index.js";
export { OpenError, openServer, type RunningServer } from "./server/index.js";
