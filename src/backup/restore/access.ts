/**
 * Who may use a cluster during and after a restore. It keeps clients away from the keys that are being written, never
 * leaves a closed cluster open, and lets no old version match again.
 */
import { BackupError } from "../backup-error.ts";
import type { RestoreAnswer, RestoreRequest, StoredSelection } from "../cluster/restore-calls.ts";
import type { Manifest } from "../manifest.ts";
import type { SavedVersions } from "../saved-versions.ts";
import { ALL_KEYS, type JobRight, NEEDS_UPGRADE, scopeOf } from "./job-right.ts";
import type { Policy } from "./key-writer.ts";
import { Selection } from "./selection.ts";

const LOGGED_CHARACTERS = 500;
export const NO_REQUEST: RestoreRequest = { step: "check", users: [], policy: "missing", releases: false };

export interface AccessOptions {
  readonly policy: Policy;
  /** With the policy "replace": also deletes the selected keys that the backup lacks. */
  readonly exact?: boolean | undefined;
  /** By default, clients are kept from the selected keys. True: from all, until a restore succeeds. False: from none. */
  readonly exclusive?: boolean | undefined;
  /** False leaves the users of the backup out. */
  readonly users?: boolean | undefined;
  /** The cluster may need no login, although the saved one did. */
  readonly allowOpen?: boolean | undefined;
  /** Versions and tokens of the saved cluster may match again. */
  readonly allowOldVersions?: boolean | undefined;
}

interface Options extends AccessOptions {
  readonly right: JobRight;
  /** True if the cluster has made the backup, although its nodes cannot tell. */
  isOwn(): Promise<boolean>;
}

/** What the texts of refusals name. */
export type Way =
  | "allowOpen"
  | "allowOldVersions"
  | "allowOtherCluster"
  | "allowMissing"
  | "noUsers"
  | "notExclusive"
  | "exact"
  | "keepExtra"
  | "end";

export interface AccessTarget {
  /** Asks each node that can be reached, because each has its own configuration. */
  survey(request: RestoreRequest): Promise<readonly RestoreAnswer[]>;
  /** Lets one node carry the request out. */
  order(request: RestoreRequest): Promise<RestoreAnswer>;
  /** False: a hold would keep this restore out too. */
  readonly passesHolds: boolean;
  /** As the user writes them. */
  readonly ways: Readonly<Record<Way, string>>;
}

/** None, an earlier restore's or that of `awaitRestore`, or this restore's own one. */
type Hold = "none" | "found" | "own";

/** These databases have keys, and versions of the saved cluster could match there again. */
export class OldVersions extends BackupError {
  readonly databases: readonly number[];

  constructor(databases: readonly number[], message: string) {
    super("refused", message);
    this.databases = databases;
  }
}

export function refusal(why: string): BackupError {
  return new BackupError("refused", `nothing was restored: ${why}`);
}

export class RestoreAccess {
  readonly #target: AccessTarget;
  readonly #manifest: Manifest;
  readonly #options: Options;
  readonly #selection: Selection;
  readonly #request: RestoreRequest;
  #hold: Hold = "none";
  /** Undefined: the hold concerns all keys. */
  #only: StoredSelection | undefined;
  /** It writes all keys, or may let clients use all. */
  #coversAll = false;
  /** Only a complete restore ends the hold. Otherwise one that has tried all its keys does. */
  #needsSuccess = false;
  /** False: clients stay out whatever the result. */
  mayRelease = true;
  isOpen = false;
  /** The cluster has the mark of an unfinished import. */
  #isMarked = false;

  constructor(target: AccessTarget, manifest: Manifest, selection: Selection, options: Options) {
    this.#target = target;
    this.#manifest = manifest;
    this.#options = options;
    this.#selection = selection;
    const users = options.users !== false && selection.isAll ? (manifest.users ?? []) : [];
    this.#request = { ...NO_REQUEST, users, policy: options.policy };
  }

  get userCount(): number {
    return this.#request.users.length;
  }

  get isHeld(): boolean {
    return this.#hold !== "none";
  }

  /** Changes nothing. Throws a BackupError if the restore is refused. Returns the request for a hold, if it needs one. */
  async check(versions: SavedVersions): Promise<RestoreRequest | null> {
    const [target, { exclusive, allowOpen = false }] = [this.#target, this.#options];
    const { ways } = target;
    const answers = await target.survey(this.#request);
    const staysOpen = answers.some((one) => one.staysOpen);
    this.isOpen = answers.some((one) => one.isOpen);
    this.#isMarked = answers.some((one) => one.importing !== undefined);
    if (answers.some((one) => one.checksJobs !== true)) throw refusal(NEEDS_UPGRADE);
    if (this.#manifest.needsLogin === true && staysOpen && !allowOpen) {
      const fix = `name users in the configuration of its nodes, or pass ${ways.allowOpen}`;
      throw refusal(`the saved cluster needed a login, and this one would let anyone in; ${fix}`);
    }
    if (staysOpen && !this.isOpen && !allowOpen)
      throw refusal(
        `the saved user default would let anyone into this cluster; pass ${ways.noUsers} or ${ways.allowOpen}`,
      );
    // If only the backup's users close the cluster, its keys must not be served before these are there.
    const holdsAll = exclusive === true || (this.isOpen && !staysOpen);
    const hold = this.#planHold(answers, holdsAll);
    if ((hold !== null || this.isHeld) && !target.passesHolds) {
      const fix = `allow +client|setname for this user${this.isHeld || holdsAll ? "" : `, or pass ${ways.notExclusive}`}`;
      throw refusal(`clients are kept out, and the nodes know a restore by its name; ${fix}`);
    }
    await this.#checkVersions({ ...NO_REQUEST, step: "versions", versions, isDry: true });
    return hold;
  }

  #planHold(answers: readonly RestoreAnswer[], holdsAll: boolean): RestoreRequest | null {
    const selection = this.#selection;
    const heldFor = answers.find((one) => one.heldFor !== undefined)?.heldFor;
    const isAllHeld = answers.some((one) => one.isHeld);
    const coversAll = selection.isAll || holdsAll;
    this.#hold = isAllHeld || heldFor !== undefined ? "found" : "none";
    this.#coversAll = coversAll;
    this.#needsSuccess = holdsAll || isAllHeld;
    this.mayRelease = coversAll || !isAllHeld;
    // The nodes delete only under a stored hold, and that of `awaitRestore` is none.
    if (isAllHeld) return this.#options.exact === true ? { ...NO_REQUEST, step: "hold" } : null;
    if (heldFor !== undefined && !coversAll && !selection.equals(heldFor)) {
      const fix = `repeat it for the keys${Selection.of(heldFor).text}, or end it with ${this.#target.ways.end}`;
      throw refusal(`a restore of other keys has not ended; ${fix}`);
    }
    this.#only = coversAll ? undefined : selection.stored;
    if (this.#options.exclusive === false && !holdsAll) return null;
    return { ...NO_REQUEST, step: "hold", only: this.#only };
  }

  /** Comes before the first write, with the result of `check`. `checkHeld` can still refuse. If it throws, no key has changed. */
  async begin(hold: RestoreRequest | null, versions: SavedVersions, checkHeld: () => Promise<void>): Promise<void> {
    const target = this.#target;
    const { exact, policy, right } = this.#options;
    const how = exact === true ? ", with --exact" : policy === "replace" ? ", with --replace" : "";
    const begins = `all keys${this.#selection.text.slice(0, LOGGED_CHARACTERS)} from the backup of ${this.#manifest.finishedAt}${how}`;
    await right.begin(this.#coversAll ? ALL_KEYS : scopeOf(this.#selection));
    await target.survey({ ...NO_REQUEST, begins });
    try {
      if (hold !== null && this.#hold === "none") this.#hold = "own";
      // A hold also removes the mark.
      if (hold !== null) await target.order({ ...hold, job: right.id });
      else if (this.#isMarked) await target.order({ ...NO_REQUEST, importing: null, job: right.id });
      await checkHeld();
      await this.#checkVersions({ ...NO_REQUEST, step: "versions", versions });
    } catch (error) {
      // If this fails too, the caller reports that clients are kept out.
      if (this.#hold === "own") await this.#end({ ...NO_REQUEST, releases: true }).catch(() => undefined);
      throw error;
    }
  }

  /** E10 can raise only the versions of empty databases. */
  async #checkVersions(request: RestoreRequest): Promise<void> {
    const { lowDatabases = [] } = await this.#target.order(request);
    if (lowDatabases.length === 0 || this.#options.allowOldVersions === true || (await this.#options.isOwn())) return;
    throw new OldVersions(
      lowDatabases,
      `nothing was restored: database ${lowDatabases.join(", ")} has keys, and the backup is from another cluster. So versions and fencing tokens that clients know could match again. ` +
        `Empty the database first, or pass ${this.#target.ways.allowOldVersions}`,
    );
  }

  /** Stores the users, gives up the right, and lets clients in if it may. */
  finish(areKeysComplete: boolean): Promise<RestoreAnswer> {
    const releases = this.isHeld && this.mayRelease && (areKeysComplete || !this.#needsSuccess);
    return this.#end({ ...this.#request, releases, isLenient: !this.#needsSuccess });
  }

  async #end(request: RestoreRequest): Promise<RestoreAnswer> {
    const answer = await this.#target.order({
      ...request,
      step: "finish",
      only: this.#only,
      job: this.#options.right.id,
    });
    if (!answer.isHeld && (answer.heldFor === undefined || !this.#selection.equals(answer.heldFor)))
      this.#hold = "none";
    return answer;
  }
}
