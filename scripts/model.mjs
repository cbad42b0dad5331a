// `npm run model`: Spin searches the models of the protocol (test/verification/spin) in small scopes, each to its end.
// The last line of standard output is one JSON object. Exit code 1: an assertion broke, a search was cut short, or a mutant
// survived; 3: Spin or gcc is missing.
// @ts-check
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { npmScript, printer } from "./options.mjs";
import { hasCommand, root, secondsSince } from "./steps.mjs";

const command = npmScript("model", "Searches the Spin models of the protocol.")
  .option("--sample", "search only the first scope of each model")
  .option("--only <models...>", "search only these models, such as joint")
  .option("--scope <name>", "search only this scope or mutant")
  .option("--list", "print the names of the scopes or mutants")
  .option("--hashes", "print for each name a hash of its model and of this script, as JSON")
  .option("--large", "also search scopes of some million states")
  .option("--mutants", "search the mutants of the models; each must break an assertion");
const options = command.parse().opts();
const print = printer(options.json);

/** @typedef {Record<string, [model: string, defines: string]>} Searches */

/** @type {Searches} */
const SCOPES = {
  "fast ballot and two phases": ["plogdb", "POSITIONS=1 CRASHES=0 WRITES=3 READER=3"],
  "two positions": ["plogdb", "POSITIONS=2 CRASHES=0 WRITES=3 READER=3 PREPAREOF=2"],
  "a read beside two writes": ["plogdb", "POSITIONS=1 CRASHES=0 WRITES=3 READER=2 PREPAREOF=2"],
  "a crash of any replica": ["plogdb", "POSITIONS=1 CRASHES=1 WRITES=3 READER=3 PREPAREOF=2"],
  "a disk is lost": ["repair", "KIND=1"],
  "a disk is lost, and a process dies": ["repair", "KIND=1 CRASHES=1"],
  "an old copy of a disk comes back": ["repair", "KIND=2"],
  "a record is damaged": ["repair", "KIND=3"],
  "an empty disk that may be the first": ["repair", "KIND=4"],
  "a disk is lost twice": ["repair", "KIND=1 LOSSES=2"],
  "two disks are lost": ["repair", "KIND=1 LOSSES=2 SECOND"],
  "writes race with a collection": ["forgetting", "WRITES=2"],
  "a write, a collection and two crashes": ["forgetting", "WRITES=1 CRASHES=2"],
  "a deleted key is written again, and two crashes": ["forgetting", "DELETED=1 WRITES=1 CRASHES=2"],
  "two attempts to flush, a damaged note and a lost disk": ["flush", "ATTEMPTS=2 CRASHES=1 LOSSES=1"],
  "a flush beside a move": ["flush", "ATTEMPTS=2 CRASHES=1 MOVES=1"],
  "slots move beside a write, and a process dies": ["moving", "WRITES=1 CRASHES=1"],
  "slots move beside a write, and a disk is lost": ["moving", "WRITES=1 LOSSES=1"],
  "a checked transaction while its keys come and go": ["checks", "RIVAL=0 CHANGES=4"],
  "a checked transaction, a rival of either kind, and a read": ["checks", "CHANGES=0"],
  "a staged transaction with a check, its recovery, a write and a read": ["staged", "TRANSACTIONS=1"],
  "a staged transaction with a read intent": ["staged", "CONDITION=1"],
  "a staged transaction follows another one before its decision": ["staged", "TRANSACTIONS=2"],
  "a read of two keys beside three writes and a fault": ["many", "WRITES=3"],
  "a list passes an expired value beside its renewal": ["expired", "BALLOTS=2"],
  "a backup beside two writes and a transaction": ["backup", "CHANGES=3"],
  "two runs of a restore beside a client": ["jobs", "RUNS=2"],
  "KEYS beside a write and a restart": ["lists", "WRITES=1"],
  "the list of a script beside a write and a restart": ["lists", "WRITES=1 SCRIPT=1"],
  "the range of a transaction beside a write and a restart": ["lists", "WRITES=1 SCRIPT=1 RANGE=1"],
  "a call travels, and its host makes two attempts": ["hosts", "ATTEMPTS=2"],
  "two transactions, their resolvers, a write and a read": ["transactions", "CHANGES=1"],
  "a joint commit, its recovery, a write and a read": ["joint", "PLAIN=1 READ=1 FORGETS=1"],
  "a joint commit that one replica never gets": ["joint", "PLAIN=1 READ=1 FORGETS=1 UNASKED=1"],
  "a joint commit of two keys": ["joint", "WRITES0=3 PLAIN=2 READ=1 FORGETS=1"],
  "a joint commit that only reads a key": ["joint", "READS0=2 PLAIN=2 READ=2 FORGETS=1"],
  "a joint commit at a holder without its base": ["joint", "WRITES0=4 PLAIN=1 READ=4 FORGETS=1"],
  "a joint commit is held again below a later write": ["joint", "PLAIN=4 READ=4 FORGETS=1"],
  "a joint commit builds on another one": ["joint", "WRITES1=4 READ=4 FORGETS=1 RECOVERS=0"],
  "two joint commits that read each other's key": ["joint", "READS0=2 WRITES1=2 READS1=1"],
  "a joint commit, a lost disk, and forgetting": ["joint", "PLAIN=1 READ=1 LOSSES=1 FORGETS=1"],
  "a joint commit, and a copy of the files": ["joint", "READ=1 COPIES=1 LOSSES=1 FORGETS=1"],
  "a joint commit of two members, and a lost disk": ["joint", "PLAIN=1 READ=1 LOSSES=1 UNASKED=1"],
  "joint commits before and after a lost disk": ["joint", "WRITES1=1 READ=1 LOSSES=1"],
  "a joint commit at five replicas": ["joint", "N=5 PLAIN=1 FORGETS=1"],
  "a joint commit at five replicas, and a lost disk": ["joint", "N=5 PLAIN=1 LOSSES=1"],
  "a joint commit is held again amid a collection": ["resumed", "ATTEMPTS=3"],
  "a joint commit in two groups": ["joint", "GROUPS=2 WRITES0=3 PLAIN=2 FORGETS=1"],
  "a share and a decision with keys that are only read": ["shares", "READS0=B+E CHANGES=1 READER=1"],
  "a share, collections, and a primary key that is only read": ["shares", "WRITES0=A READS0=B+D CHANGES=1 FREEZES=2"],
  "shares in two groups, and a third one decides": ["shares", "WRITES0=A+C+D CHANGES=1"],
  "shares of two transactions that read each other's key": ["shares", "WRITES0=D READS0=A WRITES1=A READS1=D"],
  "shares of two transactions that overwrite the same keys": ["shares", "WRITES1=A+D BLIND=A+D"],
  "a share, and a copy of the files": ["shares", "CHANGES=1 COPIES=1"],
  "a share, a read, a lost disk and restarts": ["shares", "READS0=B CHANGES=1 READER=1 LOSSES=1 RESTARTS=1"],
  "a share of a call that has travelled": ["shares", "GUEST=1 CHANGES=1 FREEZES=1"],
  "the cluster map moves, and a process dies": ["home", "MAPS=3 CRASHES=1"],
  "the cluster map moves and returns, and a disk is lost": ["home", "MAPS=4 CRASHES=0 LOSSES=1"],
  "leftovers send maps, and a machine gets other disks": ["trust", "LOSSES=1"],
  "a leftover sends a map that equals a vote": ["trust", "LOSSES=1 TWIN=1"],
};

/** @type {Searches} */
const LARGE = {
  "KEYS beside two writes and a restart": ["lists", "WRITES=2"],
  "the list of a script beside two writes and a restart": ["lists", "WRITES=2 SCRIPT=1"],
  "the range of a transaction beside two writes and a restart": ["lists", "WRITES=2 SCRIPT=1 RANGE=1"],
  "two positions and a crash of the leader": [
    "plogdb",
    "POSITIONS=2 CRASHES=1 CRASHOF=1 WRITES=3 READER=3 PREPAREOF=2",
  ],
  "two proposers of two phases and a crash": ["plogdb", "POSITIONS=1 CRASHES=1 WRITES=3 READER=3"],
  "two transactions and two writes": ["transactions", "CHANGES=2"],
  "two transactions with one primary key": ["transactions", "CHANGES=2 PRIMARY2=0"],
  "a checked transaction, a rival, a read and a write": ["checks", "CHANGES=1"],
  "three transactions": ["transactions", "TRANSACTIONS=3 CHANGES=0"],
  "shares of two transactions, a write and a read": ["shares", "WRITES1=A+D BLIND=A CHANGES=1 READER=1"],
  "two shares that only read the same key, and a write": ["shares", "WRITES0=D READS0=A WRITES1=E READS1=A CHANGES=1"],
  "a share in the deciding group of another transaction": ["shares", "WRITES0=A+C+D WRITES1=A READS1=C"],
  "shares in two groups, with all faults": ["shares", "WRITES0=A+C READS0=D CHANGES=1 FREEZES=1 LOSSES=1 RESTARTS=1"],
  "a share beside two writes, collections and a read": [
    "shares",
    "WRITES0=A+D+E READS0=B CHANGES=2 FREEZES=2 READER=1",
  ],
  "a record is damaged twice": ["repair", "KIND=3 LOSSES=2"],
  "slots move beside two writes": ["moving", "WRITES=2"],
  "the cluster map moves and returns, and a process dies": ["home", "MAPS=4 CRASHES=1"],
  "slots move in a second attempt": ["moving", "WRITES=1 ATTEMPTS=2"],
};

/**
 * Each in the smallest scope known to show it.
 * @type {Searches}
 */
const MUTANTS = {
  GRANT_TWICE: ["plogdb", "POSITIONS=1 CRASHES=0 WRITES=3 READER=3"],
  FAST_WITHOUT_LEADER: ["plogdb", "POSITIONS=1 CRASHES=0 WRITES=3 READER=3"],
  ACCEPTED_NOT_TOLD: ["plogdb", "POSITIONS=1 CRASHES=0 WRITES=3 READER=3"],
  ACCEPT_NOT_DURABLE: ["plogdb", "POSITIONS=1 CRASHES=1 WRITES=3 READER=3 PREPAREOF=2"],
  PROMISE_NOT_DURABLE: ["plogdb", "POSITIONS=1 CRASHES=1 WRITES=3 READER=3 PREPAREOF=2"],
  INCARNATION_KEPT: ["plogdb", "POSITIONS=1 CRASHES=1 WRITES=3 READER=3 PREPAREOF=2"],
  READ_FAST_WITHOUT_LEADER: ["plogdb", "POSITIONS=1 CRASHES=0 WRITES=3 READER=2 PREPAREOF=2"],
  READ_IGNORES_ACCEPTED: ["plogdb", "POSITIONS=1 CRASHES=0 WRITES=1 READER=2 PREPAREOF=0"],
  NO_FENCE: ["repair", "KIND=1"],
  ONE_ROUND: ["repair", "KIND=1"],
  FENCE_KEEPS_VOTES: ["repair", "KIND=1"],
  FENCE_VOLATILE: ["repair", "KIND=1 CRASHES=1"],
  POLL_MAJORITY: ["repair", "KIND=1"],
  POLL_CHOSEN_ONLY: ["repair", "KIND=1"],
  POLL_STALE: ["repair", "KIND=1 LOSSES=2"],
  RESTORE_VOLATILE: ["repair", "KIND=1"],
  SECOND_LOSS: ["repair", "KIND=1 LOSSES=2 SECOND"],
  WATERMARK_IGNORED: ["repair", "KIND=2"],
  BOOTSTRAP_BY_MAJORITY: ["repair", "KIND=4"],
  COUNTER_KEPT: ["repair", "KIND=3"],
  SURVEY_MAJORITY: ["forgetting", "WRITES=1"],
  SURVEY_DEAD_ONLY: ["forgetting", "WRITES=1"],
  UNDECIDED_IGNORED: ["forgetting", "WRITES=1 CRASHES=1"],
  FROZEN_ACCEPTS: ["forgetting", "DELETED=1 WRITES=1"],
  FROZEN_IN_MEMORY: ["forgetting", "DELETED=1 WRITES=1 CRASHES=2"],
  HORIZON_KEPT: ["forgetting", "DELETED=1 WRITES=1"],
  FLUSH_FROZEN_ACCEPTS: ["flush", "ATTEMPTS=1"],
  FLUSH_IGNORES_INTENT: ["flush", "ATTEMPTS=1"],
  FLUSH_BY_MINORITY: ["flush", "ATTEMPTS=1"],
  FLUSH_HORIZON_LOW: ["flush", "ATTEMPTS=1"],
  FLUSH_UNCONDITIONAL: ["flush", "ATTEMPTS=1"],
  FLUSH_THAWS_BY_TIME: ["flush", "ATTEMPTS=1"],
  FLUSH_KEEPS_REPORTS: ["flush", "ATTEMPTS=2"],
  FLUSH_NOTE_FORGOTTEN: ["flush", "CRASHES=1"],
  FLUSH_COUNTS_VOID_REPORT: ["flush", "LOSSES=1"],
  FLUSH_LOSS_FORGETS_FREEZE: ["flush", "LOSSES=1"],
  FLUSH_LOSS_FORGETS_HORIZON: ["flush", "LOSSES=1"],
  FLUSH_BESIDE_MOVE: ["flush", "MOVES=1"],
  CLOSED_ACCEPTS: ["moving", "WRITES=1"],
  CLOSED_IN_MEMORY: ["moving", "WRITES=1 CRASHES=1"],
  CLOSED_UNDECIDED_IGNORED: ["moving", "WRITES=1"],
  OLD_REPORTS: ["moving", "WRITES=1 ATTEMPTS=2"],
  ONE_REPORT: ["moving", "WRITES=1"],
  LIVELY_REPORT: ["moving", "WRITES=1"],
  ONE_ROUND_OF_REPORTS: ["moving", "WRITES=1 LOSSES=1"],
  TAKE_REVERTED: ["moving", "WRITES=1"],
  POLL_FROZEN: ["moving", "WRITES=1 LOSSES=1"],
  OTHER_STAMP_IS_OVER: ["transactions", "CHANGES=1"],
  BARRIER_ENDS_AT_CHANGE: ["transactions", "CHANGES=1"],
  NO_READ_INTENT: ["transactions", "CHANGES=1"],
  NO_BARRIER: ["transactions", "CHANGES=1"],
  OVER_PROVES_ABORT: ["transactions", "CHANGES=1"],
  RECORD_DROPPED_FIRST: ["transactions", "CHANGES=1"],
  WRITE_PASSES_INTENT: ["transactions", "CHANGES=1"],
  RECORD_FORGOTTEN: ["transactions", "CHANGES=1"],
  READ_NOT_REPEATED: ["transactions", "CHANGES=1"],
  BARRIER_WITHOUT_STAMP: ["transactions", "TRANSACTIONS=3 CHANGES=0"],
  ONE_LOOK: ["checks", "RIVAL=0 CHANGES=4"],
  CHECK_PASSES_HOLDER: ["checks", "CHANGES=0"],
  PRIMARY_WITHOUT_INTENT: ["checks", "CHANGES=0"],
  READ_PASSES_HOLDER: ["checks", "CHANGES=0"],
  READ_PASSES_STAGED: ["staged", "TRANSACTIONS=1"],
  CONDITION_WITHOUT_INTENT: ["staged", "CONDITION=1"],
  STAGED_UNCONFIRMED: ["staged", "TRANSACTIONS=1"],
  BARRIER_HITS_STAGED: ["staged", "TRANSACTIONS=1"],
  EARLY_WITHOUT_RECORD: ["staged", "TRANSACTIONS=2"],
  EARLY_RECORD_FORGOTTEN: ["staged", "TRANSACTIONS=2"],
  RESOLVES_UNDECIDED: ["staged", "TRANSACTIONS=1"],
  RECOVERY_ALWAYS_ABORTS: ["staged", "TRANSACTIONS=1"],
  STAGE_PASSES_BARRIER: ["staged", "TRANSACTIONS=1"],
  FULL_STORE_TAKES_NO_BARRIER: ["staged", "TRANSACTIONS=1"],
  GIVES_UP_WITHOUT_REVOKE: ["staged", "TRANSACTIONS=1"],
  LOOK_STAYS_UNCHECKED: ["staged", "TRANSACTIONS=1"],
  OWN_ACCEPT_IGNORED: ["many", "WRITES=2"],
  PEER_ACCEPT_IGNORED: ["many", "WRITES=2"],
  LEARNER_COUNTS: ["many", "WRITES=2"],
  FROZEN_COUNTS: ["many", "WRITES=2"],
  EXPIRED_RETURNED: ["many", "WRITES=2"],
  HORIZON_IGNORED_BY_MANY: ["many", "WRITES=2"],
  TWO_MOMENTS: ["many", "WRITES=2"],
  LATE_SUBMIT_GRANTED: ["expired", "BALLOTS=2"],
  LATE_FAST_ACCEPTED: ["expired", "BALLOTS=2"],
  TIME_PROMISE_IN_MEMORY: ["expired", "BALLOTS=2"],
  EARLIER_VOTES_NOT_DURABLE: ["expired", "BALLOTS=2"],
  BARE_PROMISE_PASSED: ["expired", "BALLOTS=2"],
  ONE_ROUND_OF_QUESTIONS: ["expired", "BALLOTS=2"],
  MAJORITY_PASSES: ["expired", "BALLOTS=2"],
  MAJORITY_PROMISES_TIME: ["expired", "BALLOTS=2"],
  SINGLE_WRITES_UNNOTED: ["backup", "CHANGES=3"],
  UNDECIDED_NOT_LISTED: ["backup", "CHANGES=3"],
  INHERITED_NOT_LISTED: ["backup", "CHANGES=3"],
  COPY_BEFORE_NOTES: ["backup", "CHANGES=3"],
  ONE_REPORT_COUNTS: ["backup", "CHANGES=3"],
  ONE_ROUND_OF_CORRECTIONS: ["backup", "CHANGES=3"],
  OLDER_RUN_BEGINS: ["jobs", "RUNS=2"],
  EARLIER_RIGHT_STAYS: ["jobs", "RUNS=2"],
  RIGHT_OUTLASTS_RUN: ["jobs", "RUNS=2"],
  CHECK_BEFORE_LOAD: ["jobs", "RUNS=2"],
  COMMIT_WITHOUT_CONDITION: ["jobs", "RUNS=2"],
  LIST_BEFORE_EARLIER_RECORDS: ["lists", "WRITES=1 SCRIPT=1"],
  LOST_NOTES_ARE_EMPTY: ["lists", "WRITES=1 SCRIPT=1"],
  NOTES_OF_ONE_MEMBER: ["lists", "WRITES=1 SCRIPT=1"],
  DOUBTFUL_KEYS_READ_ONCE: ["lists", "WRITES=1 SCRIPT=1"],
  RANGE_KEYS_UNCHECKED: ["lists", "WRITES=1 SCRIPT=1 RANGE=1"],
  DECIDES_UNCONFIRMED: ["hosts", "ATTEMPTS=2"],
  NO_RECORD_FOR_ONE_KEY: ["hosts", "ATTEMPTS=2"],
  DROPS_UNRECEIVED: ["hosts", "ATTEMPTS=2"],
  CONFIRMS_OLDER_OFFER: ["hosts", "ATTEMPTS=2"],
  ASKS_WITHOUT_ABORT: ["hosts", "ATTEMPTS=2"],
  WITNESS_IGNORED: ["hosts", "ATTEMPTS=2"],
  CONFIRMS_AFTER_RECALL: ["hosts", "ATTEMPTS=2"],
  DROPS_WITHOUT_WITNESS: ["hosts", "ATTEMPTS=2"],
  RESUMED_WRITES_IN_FREEZE: ["resumed", "ATTEMPTS=1"],
  RESUMED_SKIPS_FROZEN_KEY: ["resumed", "ATTEMPTS=1"],
  RESUMED_FREEZES_BESIDE_HOLD: ["resumed", "ATTEMPTS=1"],
  JOINT_HOLDS_TOUCHED_KEY: ["joint", "PLAIN=1"],
  JOINT_HOLDS_TWO: ["joint", "WRITES1=1 RECOVERS=0"],
  JOINT_HOLDS_SOME_KEYS: ["joint", "WRITES0=3 PLAIN=2"],
  JOINT_VOTES_BEFORE_FLUSH: ["joint", "READ=1 RECOVERS=0"],
  JOINT_START_FORGETS_HOLDS: ["joint", "READ=1 FORGETS=1"],
  JOINT_READ_KEY_UNCHECKED: ["joint", "READS0=2 PLAIN=2"],
  JOINT_READ_KEY_NOT_HELD: ["joint", "READS0=2 PLAIN=2"],
  JOINT_READ_HOLD_IN_MEMORY: ["joint", "READS0=2 PLAIN=2"],
  JOINT_WRITE_PASSES_READ_HOLD: ["joint", "READS0=2 WRITES1=2 RECOVERS=0"],
  JOINT_WRITES_PASS: ["joint", "PLAIN=1"],
  JOINT_READS_PASS: ["joint", "READ=1"],
  JOINT_MAJORITY_NEEDS_NO_REGISTER: ["joint", "RECOVERS=1"],
  JOINT_ALL_BUT_ONE_NEED_NO_REGISTER: ["joint", "N=5"],
  JOINT_UNANIMOUS_AFTER_ABORT: ["joint", "RECOVERS=0"],
  JOINT_COMMITS_BY_MINORITY: ["joint", "N=5 PLAIN=1 RECOVERS=0"],
  JOINT_ABORT_NEEDS_NO_REGISTER: ["joint", "RECOVERS=1"],
  JOINT_LAST_VERDICT_COUNTS: ["joint", "RECOVERS=1"],
  JOINT_RECOVERY_ABORTS: ["joint", "RECOVERS=1"],
  JOINT_RECOVERY_COMMITS: ["joint", "PLAIN=1"],
  JOINT_HOLDS_AFTER_INQUIRY: ["joint", "RECOVERS=1"],
  JOINT_TESTIFIES_BEFORE_FLUSH: ["joint", "RECOVERS=1"],
  JOINT_RELEASES_BY_TIME: ["joint", "PLAIN=1"],
  JOINT_BEHIND_HOLDER_SKIPS_ENTRY: ["joint", "WRITES0=4 PLAIN=1 READ=4"],
  JOINT_APPLIES_BELOW_CHOSEN: ["joint", "PLAIN=4 READ=4 FORGETS=1"],
  JOINT_FINISHES_AT_MAJORITY: ["joint", "FORGETS=1"],
  JOINT_SETTLES_WHILE_HOLDING: ["joint", "FORGETS=1"],
  JOINT_SETTLES_BEFORE_FLUSH: ["joint", "READ=1 FORGETS=1"],
  JOINT_DROPS_WITHOUT_MARK: ["joint", "FORGETS=1"],
  JOINT_PRUNES_UNFINISHED: ["joint", "RECOVERS=1"],
  JOINT_FILLS_UNDECIDED: ["joint", "PLAIN=1"],
  JOINT_FILLS_ABORTED: ["joint", "FORGETS=1"],
  JOINT_LOST_DISK_TESTIFIES: ["joint", "LOSSES=1"],
  JOINT_COPY_TESTIFIES: ["joint", "COPIES=1"],
  JOINT_COPY_RECOVERS: ["joint", "COPIES=1 FORGETS=1"],
  JOINT_LEARNER_HOLDS: ["joint", "WRITES1=1 RECOVERS=0 LOSSES=1"],
  JOINT_HOLDS_BEHIND_FENCE: ["joint", "PLAIN=1 RECOVERS=0 LOSSES=1"],
  JOINT_POLL_PASSES_HOLD: ["joint", "PLAIN=1 RECOVERS=0 LOSSES=1"],
  JOINT_POLL_PASSES_UNFLUSHED: ["joint", "READ=1 RECOVERS=0 LOSSES=1 FORGETS=1"],
  JOINT_COMMITS_BY_ONE_GROUP: ["joint", "GROUPS=2 WRITES0=3 PLAIN=2 RECOVERS=0"],
  JOINT_ONE_GROUP_IS_UNANIMOUS: ["joint", "GROUPS=2 WRITES0=3"],
  JOINT_ONE_GROUP_ABORTS: ["joint", "GROUPS=2 WRITES0=3"],
  JOINT_ONE_GROUP_COMMITS: ["joint", "GROUPS=2 WRITES0=3 PLAIN=2"],
  JOINT_FINISHES_IN_ONE_GROUP: ["joint", "GROUPS=2 WRITES0=3 FORGETS=1"],
  SHARE_READ_KEY_NOT_HELD: ["shares", "READS0=B CHANGES=1"],
  SHARE_READ_KEY_NOT_EXCLUSIVE: ["shares", "WRITES0=D READS0=A WRITES1=E READS1=A CHANGES=1"],
  SHARE_NO_READ_INTENT: ["shares", "READS0=B CHANGES=1"],
  SHARE_SENT_TWICE: ["shares", "BLIND=A"],
  SHARE_RESTART_FORGETS_HOLD: ["shares", "CHANGES=0"],
  SHARE_PLAIN_WITHOUT_REGISTER: ["shares", "RESTARTS=1"],
  SHARE_PLAIN_REPLACES_INTENTS: ["shares", "RESTARTS=1"],
  SHARE_ABORT_OVERRULES_SURE: ["shares", "CHANGES=0"],
  SHARE_WAITS_AT_SURE: ["shares", "CHANGES=0"],
  SHARE_PROPOSES_AFTER_FINISH: ["shares", "RESTARTS=1"],
  SHARE_PLACED_AT_MAJORITY: ["shares", "CHANGES=0"],
  SHARE_PLACED_AFTER_ABORT: ["shares", "RESTARTS=1"],
  SHARE_SURE_AT_MINORITY: ["shares", "CHANGES=0"],
  SHARE_ABORTS_AFTER_PLACED: ["shares", "CHANGES=0"],
  SHARE_RECOVERY_WRITES_PLAIN: ["shares", "CHANGES=0"],
  SHARE_RECOVERY_ABORTS: ["shares", "CHANGES=0"],
  SHARE_DECIDES_BEFORE_PLACED: ["shares", "CHANGES=0"],
  SHARE_DECISION_SKIPS_READ_KEY: ["shares", "READS0=E CHANGES=1"],
  SHARE_DECISION_PASSES_BARRIER: ["shares", "CHANGES=0"],
  SHARE_PRIMARY_TAKES_ANY_BASE: ["shares", "BLIND=D CHANGES=1"],
  SHARE_READ_PRIMARY_KEEPS_STAMP: ["shares", "WRITES0=A READS0=D"],
  SHARE_OVER_PROVES_ABORT: ["shares", "CHANGES=0"],
  SHARE_READ_KEY_PROVES_ABORT: ["shares", "READS0=B"],
  SHARE_PLAIN_BEFORE_DECISION: ["shares", "CHANGES=0"],
  SHARE_RESOLVES_WITHOUT_BARRIER: ["shares", "CHANGES=0"],
  SHARE_READ_NOT_REPEATED: ["shares", "READER=1"],
  SHARE_DROPS_WHILE_HELD: ["shares", "CHANGES=0"],
  SHARE_DROPS_AT_INTENTS: ["shares", "CHANGES=0"],
  SHARE_FINISHER_PASSES_HOLD: ["shares", "CHANGES=0"],
  SHARE_DROPS_BEFORE_GUEST: ["shares", "GUEST=1"],
  SHARE_LOST_DISK_TESTIFIES: ["shares", "LOSSES=1"],
  SHARE_COPY_TESTIFIES: ["shares", "COPIES=1"],
  SHARE_LOST_DISK_VOTES: ["shares", "LOSSES=1"],
  SHARE_FREEZE_BESIDE_HOLD: ["shares", "FREEZES=1"],
  SHARE_FORGETS_PINNED_KEY: ["shares", "FREEZES=1"],
  HOME_UNCHECKED: ["home", "MAPS=4 CRASHES=0"],
  VERSION_OF_ANOTHER_GROUP: ["home", "MAPS=5 CRASHES=0"],
  FIRST_UNCONDITIONAL: ["home", "MAPS=4 CRASHES=0"],
  UNDECIDED_KNOWN: ["home", "MAPS=4 CRASHES=0"],
  STARTS_ALONE: ["home", "MAPS=4 CRASHES=0 LOSSES=1"],
  VOTE_FOR_ANY_MAP: ["trust", "LOSSES=1"],
  VOTE_FOR_ANY_LINEAGE: ["trust", "LOSSES=1"],
  VOTE_FOR_SAME_VERSION: ["trust", "LOSSES=1"],
  VOTE_FOR_REFUSED_PEER: ["trust", "LOSSES=1"],
  UNCHOSEN_SENT: ["trust", "LOSSES=1"],
  EMPTY_FOLDER: ["trust", "LOSSES=1"],
  LINEAGE_IGNORED: ["trust", "LOSSES=1"],
  DISK_NOT_COMPARED: ["trust", "LOSSES=1"],
  REFUSED_PEER_HEARD: ["trust", "LOSSES=1"],
  OTHER_CONNECTION: ["trust", "LOSSES=1"],
  CUT_OFF_MEETS_LEFTOVER: ["trust", "LOSSES=1"],
  MACHINE_JOINS_BOTH: ["trust", "LOSSES=1"],
  FOREIGN_FOLDER: ["trust", "LOSSES=1"],
  SAME_ADDRESS: ["trust", "LOSSES=1"],
  EQUAL_MAP: ["trust", "LOSSES=1"],
};

const directory = join(root, "build", "model");
const fileOf = (/** @type {string} */ model) => join(root, "test/verification/spin", `${model}.pml`);

/**
 * @param {string} program
 * @param {readonly string[]} args
 */
function run(program, args) {
  const child = spawnSync(program, args, { cwd: directory, encoding: "utf8", maxBuffer: 2 ** 26 });
  return { status: child.status, output: `${child.stdout ?? ""}${child.stderr ?? ""}` };
}

/**
 * @param {string} program
 * @param {readonly string[]} args
 */
function build(program, args) {
  const { status, output } = run(program, args);
  if (status === 0) return;
  console.error(`${output}\nmodel: ${program} failed`);
  process.exit(1);
}

/**
 * One search, to its end or to the first broken assertion.
 * @param {string} model
 * @param {readonly string[]} defines
 */
function search(model, defines) {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  build("spin", ["-a", ...defines.map((define) => `-D${define}`), fileOf(model)]);
  build("gcc", ["-O1", "-w", "-DSAFETY", "-DNOREDUCE", "-DVECTORSZ=2048", "-o", "pan", "pan.c"]);
  const { output } = run(join(directory, "pan"), ["-m1000000", "-w22", "-E"]);
  writeFileSync(join(directory, "pan.out"), output);
  const states = Number(/(\d+) states, stored/.exec(output)?.[1] ?? Number.NaN);
  const errors = Number(/errors: (\d+)/.exec(output)?.[1] ?? Number.NaN);
  const cut = /max search depth too small|out of memory|Search not completed|resize|hash-table full/i.test(output);
  const exhausted = !cut && errors === 0 && Number.isFinite(states);
  return { states, errors, exhausted, broken: /assertion violated (.*)/.exec(output)?.[1] ?? "" };
}

const searches = options.mutants ? MUTANTS : options.large ? { ...SCOPES, ...LARGE } : SCOPES;
if (options.hashes) {
  const runner = createHash("sha256").update(readFileSync(import.meta.filename));
  const hashOf = (/** @type {string} */ model) =>
    runner
      .copy()
      .update(readFileSync(fileOf(model)))
      .digest("hex");
  const hashes = Object.entries(searches).map(([name, [model]]) => [name, hashOf(model).slice(0, 12)]);
  console.log(JSON.stringify(Object.fromEntries(hashes)));
  process.exit(0);
}
if (options.list) {
  console.log(options.json ? JSON.stringify(Object.keys(searches)) : Object.keys(searches).join("\n"));
  process.exit(0);
}
if (options.scope !== undefined && !Object.hasOwn(searches, options.scope))
  command.error(`error: there is no scope ${options.scope}; --list names them`);
const missing = ["spin", "gcc"].filter((tool) => !hasCommand(tool));
if (missing.length > 0) {
  console.error(`model: ${missing.join(" and ")} not installed (sudo apt-get install -y spin gcc)`);
  process.exit(3);
}

const started = performance.now();
const results = [];
const searched = new Set();
for (const [name, [model, defines]] of Object.entries(searches)) {
  if (options.sample && searched.has(model)) continue;
  if (options.only?.includes(model) === false) continue;
  if ((options.scope ?? name) !== name) continue;
  searched.add(model);
  const result = search(model, [...defines.split(" "), ...(options.mutants ? [name] : [])]);
  results.push({ name, ...result });
  const end = result.errors === 0 ? (result.exhausted ? "exhausted" : "CUT") : `broken: ${result.broken.slice(0, 90)}`;
  print(`${secondsSince(started).toFixed(1).padStart(6)} s  ${name}: ${result.states} states, ${end}`);
}

if (options.mutants) {
  const statesUntilCaught = results.map(({ name, errors, states }) => [name, errors > 0 ? states : null]);
  console.log(JSON.stringify(Object.fromEntries(statesUntilCaught)));
  process.exitCode = results.every(({ errors }) => errors > 0) ? 0 : 1;
} else {
  const states = results.reduce((sum, one) => sum + one.states, 0);
  const errors = results.reduce((sum, one) => sum + one.errors, 0);
  const exhausted = results.every((one) => one.exhausted);
  console.log(JSON.stringify({ states, errors, exhausted }));
  process.exitCode = errors === 0 && exhausted ? 0 : 1;
}
