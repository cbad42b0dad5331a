/**
 * The public API: a replica in your process (`openNode`), a client (`connect`), a node behind a Redis port (`openServer`),
 * and their errors. Everything else is internal.
 *
 * @module plogdb
 */
export { type OpenErrorCode, PlogError, type PlogErrorCode, type WriteDoubt } from "./base/plog-error.js";
export { PlogNode } from "./api/node.js";
export { type ClientOptions, connect, PlogClient } from "./api/client/client.js";
export { PlogDatabase, type PrefixUsage, type UsageOptions } from "./api/database.js";
export type { KeyCalls } from "./api/calls/key-calls.js";
export type { CallTrace } from "./api/calls/caller.js";
export type { Bytes } from "./kv/bytes.js";
export type { Versioned } from "./api/node/versioned.js";
export { loadConfig } from "./api/config.js";
export type { Logs } from "./api/logs/logs.js";
export type * from "./api/logs/types.js";
export type { KeyList, KeysOptions } from "./api/node/keys.js";
export type { MemberStatus, NodeStatus, Problem } from "./api/node/status.js";
export type { NodeHash } from "./api/node/structures/hash.js";
export type { NodeList } from "./api/node/structures/list.js";
export type { NodeSet } from "./api/node/structures/set.js";
export type { BetweenOptions, NodeSortedSet, ScoreBounds, ScoredMember } from "./api/node/structures/sorted-set.js";
export type {
  Delivery,
  NodeStream,
  NodeStreamEntry,
  StreamRangeOptions,
  StreamReadOptions,
} from "./api/node/structures/stream.js";
export type { Fields, WaitOptions } from "./api/node/structures/common.js";
export { type ExpiresAt, MAX_KEY_BYTES, type NodeExpiry, type SetOptions } from "./api/node/arguments.js";
export type { Listing } from "./kv/listing.js";
export type { NodeTransaction, NodeTransactionOptions } from "./api/calls/transaction.js";
export type { ShownKind as Kind } from "./values/content.js";
export type { Leader, NodeElection } from "./api/locks/election.js";
export type { NodeLock } from "./api/locks/lock.js";
export type { LockOptions, LockWaitOptions } from "./api/locks/locks.js";
export type { Fence, KeyOperation, NodeBatchOperation, PartOperation } from "./api/node/batch.js";
export type { Encoding } from "./api/calls/encodings.js";
export type { NodeEntry, NodeRange, NodeRangeOptions } from "./api/node/range.js";
export type { NodeView, ViewOperation, ViewOptions, ViewState } from "./api/node/view.js";
export type { ViewCalls, ViewTransaction } from "./api/calls/view-calls.js";
export type { KeyState, KeysWatch, Watch, WatchOptions } from "./api/calls/watch.js";
export type { NodeBackupOptions, NodeBackupResult } from "./api/node/backup.js";
export type { MoveOptions } from "./api/node/members.js";
export type { NodeAddress, NodeOptions } from "./api/options.js";
export { ConfigError, type ConfigProblem, type ServerConfig } from "./config/index.js";
export type { NodeStats, PeerView, PLogView } from "./node/index.js";
export type { NodeRestoreOptions, NodeRestorePlan } from "./api/node/restore.js";
export { openNode, openServer, type RunningServer } from "./open.js";
export { OpenError } from "./services/common/open-error.js";
