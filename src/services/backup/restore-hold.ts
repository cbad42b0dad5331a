/**
 * Which keys clients must stay away from until a restore has ended. They would see a part of it, and what they write would
 * be in the way of the backup's keys. The state belongs to the cluster, and outlasts restarts.
 *
 * It also has the mark of an unfinished import, which lasts only while nobody else writes.
 */
import { z } from "zod";
import { type RestoreRequest, selectionShape } from "../../backup/cluster/restore-calls.ts";
import { Selection } from "../../backup/restore/selection.ts";
import { assert } from "../../base/assert.ts";
import { clientBytes, type Key, rawKey } from "../../base/key.ts";
import { runTask } from "../../base/task.ts";
import type { KnownMap } from "../../node/index.ts";
import type { JobStage } from "../../values/job-rights.ts";
import { type Lease, LEASE_MS } from "../common/lease.ts";
import { type Precondition, readSetting, type SettingHost, SharedSetting } from "../common/shared-setting.ts";
import { sleep } from "../common/timers.ts";
import { checkJob } from "./job-checks.ts";

const RETRY_MS = 250;
const ASK_POLL_MS = 10;
const SETTING = "restore";
const CLOSED = "FAILED the node is stopping";

const stateShape = z.object({
  isHeld: z.boolean(),
  only: selectionShape.optional(),
  importing: z.string().optional(),
});
type State = z.infer<typeof stateShape>;

/**
 * By a strong read, whether a restore holds any keys, and a version that each start and end of a hold changes. A string
 * is an error.
 */
export async function readHold(
  service: SettingHost["service"],
): Promise<{ readonly isRestoring: boolean; readonly holdVersion: number } | string> {
  const read = await readSetting(service, SETTING, stateShape);
  return typeof read === "string" ? read : { isRestoring: read.value?.isHeld === true, holdVersion: read.generation };
}

/** By a strong read, the keys that a restore holds, or null. A string is an error. */
export async function readHeldKeys(service: SettingHost["service"]): Promise<Selection | null | string> {
  const read = await readSetting(service, SETTING, stateShape);
  return typeof read === "string" ? read : heldKeysOf(read.value);
}

function heldKeysOf(state: State | undefined): Selection | null {
  return state?.isHeld === true ? Selection.of(state.only ?? { prefix: "" }) : null;
}

export interface HoldHost extends SettingHost {
  readonly config: { readonly nodeId: string };
  readonly layout: Pick<KnownMap, "groups" | "ranges" | "membersOf" | "holdsAllKeys">;
}

/** The members of each group with keys. */
function groupsOf(layout: HoldHost["layout"]): (readonly string[])[] {
  return Array.from(new Set(layout.ranges.map(({ group }) => group)), (group) => layout.membersOf(group));
}

/** For each group with keys, whether these nodes are a majority of it. This node counts if it `knows` the state. */
function majoritiesOf({ config, layout }: HoldHost, knows: boolean, others: ReadonlySet<string>): boolean[] {
  const counts = (node: string): boolean => (node === config.nodeId ? knows : others.has(node));
  return groupsOf(layout).map((members) => 2 * members.filter(counts).length > members.length);
}

/** The other members of one group with keys: of this node's, if it has any. */
function usualWitnesses({ config: { nodeId }, layout }: HoldHost): readonly string[] {
  const groups = groupsOf(layout);
  return (groups.find((members) => members.includes(nodeId)) ?? groups[0] ?? []).filter((node) => node !== nodeId);
}

/** True if the node passes no key on to others, and refuses each one at once. */
function refusesAllKeys({ config, layout, service }: HoldHost): boolean {
  if (layout.groups.length === 0) return true;
  return layout.holdsAllKeys(config.nodeId) && (service.isCutOff || (layout.groups.length === 1 && !service.isJoined));
}

export interface UsedKeys {
  readonly keys: readonly Key[];
  /** The bounds of a listing, which names no keys. */
  readonly span?: { readonly low: string; readonly high: string };
}

export class KeyHold {
  /** Null: no key is held. */
  keys: Selection | null = null;
  /** Until it resolves, the node may lack the state that it has stored. */
  opening: Promise<void> | null = null;
  onChange: () => void = () => undefined;
  /** Called when `isAsking` may have become false. */
  onAnswer: () => void = () => undefined;
  /** Null unless it is open. */
  #host: HoldHost | null = null;
  readonly #awaitsRestore: boolean;
  readonly #patienceMs: number;
  #isStored = false;
  #importing: string | undefined;
  #isUnmarking = false;
  #lease: Lease | null = null;
  #setting: SharedSetting<State> | null = null;

  /** `awaitsRestore`: the configuration keeps clients out of a new cluster before its restore has begun. */
  constructor(awaitsRestore = false, requestMs = 0) {
    this.#patienceMs = Math.max(LEASE_MS, requestMs);
    this.#awaitsRestore = awaitsRestore;
  }

  async open(host: HoldHost): Promise<void> {
    this.#host = host;
    const setting = new SharedSetting(SETTING, stateShape, host, (state) => {
      this.#importing = state.importing;
      this.keys = heldKeysOf(state);
      this.#isStored = true;
      this.onChange();
    });
    this.#setting = setting;
    this.opening = setting.open();
    await this.opening;
    this.opening = null;
    if (this.#host === null) return;
    // Any group is enough, so the loss of one does not stop the keys of the others.
    this.#lease = setting.newLease(this.#patienceMs, () => this.onAnswer(), {
      usual: () => usualWitnesses(host),
      areEnough: (answered) => majoritiesOf(host, setting.isKnown, answered).includes(true),
      areAway: () => host.service.isCutOff || !host.service.isJoined,
    });
    this.#lease.keep(true);
  }

  /** True if the node knows of each hold. */
  get isConfirmed(): boolean {
    return this.#lease?.isValid() !== false || this.#setting?.isOnlyCopy === true;
  }

  /** True while the node may have missed a hold, and asks for it (C53). Calls on keys must wait then. */
  get isAsking(): boolean {
    return !this.isConfirmed && this.#lease?.doubt === "asking";
  }

  /** True if it has got no answer. Calls on keys must be refused then, unless its replicas do that, with their own reason. */
  get isUnconfirmed(): boolean {
    return !this.isConfirmed && this.#lease?.doubt === "refused" && this.#host !== null && !refusesAllKeys(this.#host);
  }

  /** Waits while `isAsking`. */
  async confirm(): Promise<void> {
    while (this.#host !== null && this.isAsking) await sleep(this.#host.clock, ASK_POLL_MS);
  }

  close(): void {
    this.#host = null;
    this.#lease?.keep(false);
    this.#lease = null;
    this.#setting?.close();
  }

  /** True if all keys are held. The configuration counts only until the cluster has stored a state. */
  get isHeld(): boolean {
    return this.#isStored ? this.keys?.isAll === true : this.#awaitsRestore;
  }

  /** For a call of the library or of its client. These use database 0. */
  stops({ keys, span }: UsedKeys): boolean {
    const held = this.keys;
    if (held === null) return this.isHeld;
    if (!held.hasDatabase(0)) return false;
    if (span === undefined) return keys.some((key) => held.hasName(clientBytes(key)));
    const [low, high] = [rawKey(span.low), rawKey(span.high)];
    return held.hasNameBetween(clientBytes(low), high[0] === low[0] ? clientBytes(high) : null);
  }

  /** The source of the import that has written all keys. */
  get importing(): string | undefined {
    return this.#isUnmarking ? undefined : this.#importing;
  }

  /** For a change of a shared setting by a job (W2). */
  rightOf(job: string | undefined, stage?: JobStage): Precondition {
    const host = this.#host;
    return () => (host === null ? Promise.resolve(CLOSED) : checkJob(host.service, job, stage));
  }

  /** Resolves with null or an error. */
  mark(importing: string | undefined, job?: string): Promise<string | null> {
    assert(this.#setting !== null, "only an open node takes an import");
    return this.#setting.update((state) => ({ isHeld: false, ...state, importing }), this.rightOf(job));
  }

  /** Call it before each write that is not one of an import. */
  onOtherWrite(): void {
    if (this.importing === undefined) return;
    this.#isUnmarking = true;
    void this.#unmark();
  }

  async #unmark(): Promise<void> {
    while (this.#host !== null && this.#importing !== undefined && (await this.mark(undefined)) !== null)
      if (this.#host !== null) await sleep(this.#host.clock, RETRY_MS);
    this.#isUnmarking = false;
  }

  /** Without `only`, it concerns all keys. Resolves when no node lets a client in unasked, with null, or with an error. */
  async begin({ only, job }: Pick<RestoreRequest, "only" | "job">): Promise<string | null> {
    const [setting, host] = [this.#setting, this.#host];
    assert(setting !== null, "only an open node keeps clients out");
    const problem = await setting.update(
      (state) =>
        isOfOtherKeys(state, only) ? "ERR a restore of other keys has begun meanwhile" : { isHeld: true, only },
      this.rightOf(job),
    );
    if (problem !== null || host === null) return problem;
    // From then on, each group reports the hold to a node that renews its lease there.
    const isInAllGroups = await new Promise((resolve) =>
      setting.compare(
        host.others(),
        (answered) => !majoritiesOf(host, setting.isKnown, answered).includes(false),
        resolve,
      ),
    );
    if (!isInAllGroups) return "NOQUORUM a restore needs a majority of each group";
    await new Promise((resolve) => runTask(host.clock, setting.outlastLeases(), resolve));
    return null;
  }

  /** With `only`, a hold of other keys stays. Resolves with null or an error. */
  end({ only, job }: Pick<RestoreRequest, "only" | "job">): Promise<string | null> {
    assert(this.#setting !== null, "only an open node lets clients in");
    return this.#setting.update(
      (state) => (state !== undefined && isOfOtherKeys(state, only) ? state : { isHeld: false }),
      this.rightOf(job, "finished"),
    );
  }
}

function isOfOtherKeys(state: State | undefined, only: RestoreRequest["only"]): boolean {
  return only !== undefined && heldKeysOf(state)?.equals(only) === false;
}
