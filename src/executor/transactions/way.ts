/**
 * Chooses the way of each commit, and names the reason. ARCHITECTURE.md has the tree. Each way is safe for each commit that
 * it gets here, so the choice is a matter of cost. Nothing in this file has a state or an effect.
 */
import type { Key } from "../../base/key.ts";
import type { NewPage } from "../../values/structures/tree.ts";
import { BYTES_PER_KEY, MOST_BYTES_BY_SHARES, PAGE_BYTES_BESIDE, READ_IN_CHANGES, SLOW_FACTOR } from "../tuning.ts";
import type { Branch, Change, Choice, CommitFacts, Obstacle, Reason, Way } from "./commits.ts";
import type { Conditions } from "./conditions.ts";
import { LENGTH_BYTES } from "./hidden-keys.ts";
import type { TransactionHost } from "./host.ts";
import { ALL_READS, type Checks, NOTHING, STAGING } from "./intents/checks.ts";
import { choosePrimary, intentBytesOf, isChange, newBytesOf, sumOf } from "./limits.ts";

/** The usual size of a base in a roster. */
const BASE_BYTES = 8;

export type NodeFacts = Pick<
  TransactionHost,
  | "options"
  | "maxEntryBytes"
  | "hasSeveralGroups"
  | "allowsShares"
  | "isDistant"
  | "localGroupOf"
  | "groupOf"
  | "jointCommitterOf"
> &
  Pick<Conditions, "hasSlowDisk" | "isBusy">;

/** A way without intents. */
interface JointWay {
  readonly way: "joint" | "shares";
  readonly reason: Reason;
  /** In rising order. */
  readonly groups: readonly number[];
}

export function chooseWay(commit: CommitFacts, node: NodeFacts): Choice {
  const { branches, hasLists, hasGuests } = commit;
  const primary = choosePrimary(branches, node, hasLists);
  const joint = obstacleIn(commit) ?? jointWayOf(keysOf(branches), node, commit, changesIn(commit));
  if (typeof joint !== "string") return { way: joint.way, reason: joint.reason, primary };
  if (branches.length === 1 && !hasGuests && !hasLists) return { way: "replace", reason: "one-key", primary };
  return { way: typeof primary === "string" ? "decided" : intentWayOf(commit, primary, node), reason: joint, primary };
}

/**
 * A forecast before the run: the groups of these keys in rising order, if their commit would need no intents. `changes`: the
 * keys that this commit is expected to change, with those of other calls.
 */
export function jointGroupsOf(keys: readonly Key[], node: NodeFacts, changes: number): readonly number[] | null {
  const joint = jointWayOf(keys, node, null, changes);
  return typeof joint === "string" ? null : joint.groups;
}

export function isJoint({ way }: Choice): boolean {
  return way === "joint" || way === "shares";
}

/**
 * True if a declined overwrite takes intents after its load and run, without a second try by shares. The usual cause is an old
 * value that is only on disk (G1). Both reasons imply slow writes, and a second try would add to the work of the disks.
 */
export function isDeclineFinal({ reason }: Choice): boolean {
  return reason === "busy" || reason === "large";
}

/** Otherwise a commit with intents begins when its pages are written (C16). */
export function hasPagesBeside({ branches, pages }: Pick<CommitFacts, "branches" | "pages">): boolean {
  return pages.length > 0 && branches.length > 1 && bytesOfPages(pages) <= PAGE_BYTES_BESIDE;
}

export function bytesOfPages(pages: readonly NewPage[]): number {
  return pages.reduce((sum, { bytes }) => sum + bytes.length, 0);
}

function keysOf(branches: readonly Branch[]): Key[] {
  return branches.map(({ key }) => key);
}

/** The cost of its intents, in changed keys. */
function changesIn({ branches, isGathered, needsShares }: CommitFacts): number {
  return isGathered === true || needsShares === true
    ? Infinity
    : sumOf(branches, (one) => (isChange(one) ? 1 : READ_IN_CHANGES));
}

function obstacleIn({ branches, pages, hasLists, isDeclined }: CommitFacts): Obstacle | null {
  if (hasLists) return "lists";
  if (branches.length + pages.length === 1) return "one-key";
  if (isDeclined) return "declined";
  return bytesOfPages(pages) > PAGE_BYTES_BESIDE ? "size" : null;
}

/** Without `commit`, only the keys are known. */
function jointWayOf(
  keys: readonly Key[],
  node: NodeFacts,
  commit: CommitFacts | null,
  changes: number,
): JointWay | Obstacle {
  if (!node.options.jointCommits) return "unavailable";
  if (keys.length >= node.options.largeKeys) return "size";
  const local = node.localGroupOf(keys);
  if (local < 0) return sharesOf(keys, node, commit, changes);
  return node.jointCommitterOf(local) === null ? "unavailable" : { way: "joint", reason: "one-group", groups: [local] };
}

/** True if even small commits on several groups take shares. */
export function takesShares(node: NodeFacts): boolean {
  return node.hasSeveralGroups() && node.allowsShares() && reasonForShares(0, node) !== null;
}

function sharesOf(
  keys: readonly Key[],
  node: NodeFacts,
  commit: CommitFacts | null,
  changes: number,
): JointWay | Obstacle {
  if (commit !== null && commit.pages.length > 0) return "pages";
  if (commit !== null && sumOf(commit.branches, bytesInShareOf) > MOST_BYTES_BY_SHARES) return "size";
  if (!node.hasSeveralGroups() || !node.allowsShares() || keys.length === 0) return "unavailable";
  const groups: number[] = [];
  let nameBytes = 0;
  for (const key of keys) {
    const group = node.groupOf(key);
    if (!groups.includes(group)) groups.push(group);
    nameBytes += key.length + LENGTH_BYTES;
  }
  if (groups.some((group) => node.jointCommitterOf(group) === null)) return "unavailable";
  if (nameBytes > node.options.recordBytes) return "size";
  const reason = groups.length === 1 ? "one-group" : reasonForShares(changes, node);
  return reason === null ? "slow-writes" : { way: "shares", reason, groups: groups.sort((a, b) => a - b) };
}

/** Shares cost less CPU time than a staged commit, and one fsync and one round trip more (G9). */
function reasonForShares(changes: number, node: NodeFacts): Reason | null {
  if (!node.hasSlowDisk() && !node.isDistant()) return "quick-writes";
  if (node.isBusy()) return "busy";
  return changes >= node.options.sharedKeys ? "large" : null;
}

/** A share has both the intent of a key and its new entry (G1). */
function bytesInShareOf(branch: Branch): number {
  return intentBytesOf(branch) + newBytesOf(branch);
}

function intentWayOf(commit: CommitFacts, primary: Change, node: NodeFacts): Way {
  if (commit.hasLists) return commit.allowsChecks === true ? "checked" : "decided";
  if (mayStage(commit, primary, node)) return "staged";
  const saved = savedByChecks(commit.branches, NOTHING);
  const cost = node.options.checkedKeys + Math.floor(intentBytesOf(primary) / BYTES_PER_KEY);
  if (saved < cost || (saved < SLOW_FACTOR * cost && node.isDistant())) return "decided";
  return intentBytesOf(primary) + primary.key.length <= node.maxEntryBytes() ? "checked" : "decided";
}

/** What T18 would save in comparison with `other`, in read intents. */
function savedByChecks(branches: readonly Branch[], other: Checks): number {
  return sumOf(branches, (one) =>
    ALL_READS.isChecked(one) && !other.isChecked(one) ? 1 + intentBytesOf(one) / BYTES_PER_KEY : 0,
  );
}

/** The keys that a change depends on need intents. Where writes are quick, many of them cost more than a second fsync. */
function mayStage(commit: CommitFacts, primary: Change, node: NodeFacts): boolean {
  const { branches, hasGuests } = commit;
  const { checkedKeys, recordBytes, largeKeys, stagedBytes } = node.options;
  if (hasPagesBeside(commit) || branches.length >= largeKeys) return false;
  const needed = branches.filter((one) => !STAGING.isChecked(one));
  if (needed.length < 2) return false;
  // The reply of a guest is offered before any check, and could not be taken back (H3).
  if (hasGuests && needed.length < branches.length) return false;
  const rosterBytes = sumOf(needed, ({ key }) => key.length + LENGTH_BYTES + BASE_BYTES);
  const primaryBytes = intentBytesOf(primary) + rosterBytes;
  if (rosterBytes > recordBytes || primaryBytes > Math.min(stagedBytes, node.maxEntryBytes())) return false;
  const saved = savedByChecks(branches, STAGING);
  return saved < checkedKeys || (saved < SLOW_FACTOR * checkedKeys && (node.hasSlowDisk() || node.isDistant()));
}
