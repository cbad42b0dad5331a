/**
 * The public API: a replica in your process (`openNode`), a client (`connect`), a node behind a Redis port (`openServer`),
 * and their errors. Everything else is internal.
 *
 * @module plogdb
 */
export { type OpenErrorCode, PlogError, type PlogErrorCode, type WriteDoubt } from "./base/plog-error.ts";
export { PlogNode } from "./api/node.ts";
export { type ClientOptions, connect, PlogClient } from "./api/client/client.ts";
export { PlogDatabase, type PrefixUsage, type UsageOptions } from "./api/database.ts";
export type { DeletePrefixOptions } from "./api/calls/delete-prefix.ts";
export type { KeyCalls } from "./api/calls/key-calls.ts";
export type { CallTrace } from "./api/calls/caller.ts";
export type { Bytes } from "./callers/bytes.ts";
export type { Versioned } from "./api/calls/versioned.ts";
export { loadConfig } from "./api/config.ts";
export type { BatchResult, BatchResults } from "./api/calls/batches.ts";
export type { TransactionLogs } from "./api/calls/logs/transaction-logs.ts";
export type { Logs } from "./api/logs/logs.ts";
export type * from "./api/calls/logs/types.ts";
export type { KeyList, KeysOptions } from "./api/calls/keys.ts";
export type { MemberStatus, NodeStatus, Problem } from "./api/calls/status.ts";
export type { NodeHash } from "./api/calls/structures/hash.ts";
export type { NodeList } from "./api/calls/structures/list.ts";
export type { NodeSet } from "./api/calls/structures/set.ts";
export type { BetweenOptions, NodeSortedSet, ScoreBounds, ScoredMember } from "./api/calls/structures/sorted-set.ts";
export type {
  Delivery,
  NodeStream,
  NodeStreamEntry,
  StreamRangeOptions,
  StreamReadOptions,
} from "./api/calls/structures/stream.ts";
export type { Fields, WaitOptions } from "./api/calls/structures/common.ts";
export { type ExpiresAt, MAX_KEY_BYTES, type NodeExpiry, type SetOptions } from "./api/calls/arguments.ts";
export type { Listing } from "./callers/listing.ts";
export type { ReadArgument, ReadOptions } from "./api/calls/signals.ts";
export type { NodeTransaction, NodeTransactionOptions } from "./api/calls/transaction.ts";
export type { ShownKind as Kind } from "./values/content.ts";
export type { Leader, NodeElection } from "./api/locks/election.ts";
export type { NodeLock } from "./api/locks/lock.ts";
export type { LockOptions, LockWaitOptions } from "./api/locks/locks.ts";
export type { Fence, KeyOperation, NodeBatchOperation, PartOperation } from "./api/calls/batch.ts";
export type { Encoding } from "./api/calls/encodings.ts";
export type { NodeEntry, NodeRange, NodeRangeOptions } from "./api/calls/range.ts";
export type { NodeView, ViewOptions, ViewState } from "./api/view.ts";
export type { ViewCalls, ViewOperation, ViewTransaction, WholeOperation } from "./api/calls/view-calls.ts";
export type { KeyState, KeysWatch, Watch, WatchOptions } from "./api/calls/watch.ts";
export type { NodeBackupOptions, NodeBackupResult } from "./api/node/backup.ts";
export type { MoveOptions } from "./api/node/members.ts";
export type { NodeAddress, NodeOptions } from "./api/options.ts";
export { ConfigError, type ConfigProblem, type ServerConfig } from "./config/index.ts";
export type { NodeStats, PeerView, PLogView } from "./node/index.ts";
export type { NodeRestoreOptions, NodeRestorePlan } from "./api/node/restore.ts";
export { openNode, openServer, type RunningServer } from "./open.ts";
export { OpenError } from "./services/common/open-error.ts";
