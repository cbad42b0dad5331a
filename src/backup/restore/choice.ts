/** Which backup of a folder a restore takes. After an accident the newest one can be the wrong one, so there is no default. */
import { basename, join } from "node:path";
import { BackupError } from "../backup-error.ts";
import { type Entry, manifestOf, ownerOf, present, readList } from "../backup-list.ts";
import { readManifest } from "../manifest.ts";
import { type Before, msOf, nameAt, timeText } from "../times.ts";

/** A time of another machine may lie so far ahead. */
const AHEAD_MS = 2000;

export interface ChoosingCluster {
  /** Undefined: it has none yet. */
  readonly lineage: string | undefined;
  /** 0: it does not know the time. */
  readonly nowMs: number;
}

const usage = (message: string): BackupError => new BackupError("usage", message);

/**
 * The backup `from` itself, or with `before` the last one of that folder that was finished by then. `cluster` is the target,
 * unless that is a store. Throws a BackupError.
 */
export function chooseBackup(from: string, before: Before | undefined, cluster?: ChoosingCluster): string {
  const listed = present(from, readList(from)?.backups ?? []);
  const newest = listed.at(-1);
  if (before === undefined) {
    if (newest === undefined) return from;
    throw usage(
      `${from} is a folder of backups: give a time, or name one, such as the newest, ${join(from, newest.name)}`,
    );
  }
  if (typeof before !== "number") {
    if (listed.some(({ name }) => name === before.name)) return join(from, before.name);
    if (basename(from) === before.name) return from;
    throw usage(`${from} has no backup named ${before.name}`);
  }
  if (cluster !== undefined && cluster.nowMs > 0 && before > cluster.nowMs + AHEAD_MS)
    throw usage(`${timeText(before)} has not come yet: the clock of the cluster shows ${timeText(cluster.nowMs)}`);
  const none = `${from} has no backup from before ${timeText(before)}`;
  if (newest === undefined) {
    if (msOf(readManifest(from).finishedAt) <= before) return from;
    throw usage(none);
  }
  const all = listed.map((entry) => completed(from, entry));
  const isInTime = ({ name, finishedAt }: Entry): boolean =>
    finishedAt === undefined ? name <= nameAt(before) : msOf(finishedAt) <= before;
  const last = all.findLast(isInTime);
  if (last === undefined) {
    const { name, finishedAt } = all[0] ?? newest;
    throw usage(
      `${none}; the first one is ${join(from, name)}${finishedAt === undefined ? "" : `, finished at ${finishedAt}`}`,
    );
  }
  const chosen = cluster === undefined ? last : candidatesOf(all, cluster).findLast(isInTime);
  if (chosen !== undefined) return join(from, chosen.name);
  const other = `To take that of another cluster, or one of an unknown cluster, name it, such as ${join(from, last.name)}`;
  throw usage(`${none} that this cluster has made. ${other}`);
}

/** Only an entry whose manifest is damaged stays without `finishedAt`. */
function completed(folder: string, entry: Entry): Entry {
  const manifest = entry.finishedAt === undefined ? manifestOf(folder, entry) : null;
  return manifest === null ? entry : { ...entry, finishedAt: manifest.finishedAt, owner: ownerOf(manifest) };
}

/** A new cluster has no backups of its own. So all count in a folder that only one cluster has filled. */
function candidatesOf(all: readonly Entry[], { lineage }: ChoosingCluster): readonly Entry[] {
  const owners = new Set(all.flatMap(({ owner }) => owner ?? []));
  if (owners.size === 0 || (owners.size === 1 && !owners.has(lineage ?? ""))) return all;
  // A damaged backup may be its own. Taking it ends in an error, and not in an older state.
  return all.filter(({ owner, finishedAt }) => finishedAt === undefined || (owner !== undefined && owner === lineage));
}
