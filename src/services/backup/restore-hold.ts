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
import type { Clock } from "../../base/clock.ts";
import { clientBytes, type Key, rawKey } from "../../base/key.ts";
import { runTask } from "../../base/task.ts";
import { type Lease, LEASE_MS } from "../common/lease.ts";
import { readSetting, type SettingHost, SharedSetting } from "../common/shared-setting.ts";
import { sleep } from "../common/timers.ts";

const RETRY_MS = 250;
const ASK_POLL_MS = 10;
const SETTING = "restore";

const stateShape = z.object({
  isHeld: z.boolean(),
  only: selectionShape.optional(),
  admitsScripts: z.boolean().optional(),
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

export interface UsedKeys {
  readonly keys: readonly Key[];
  /** The bounds of a listing, which names no keys. */
  readonly span?: { readonly low: string; readonly high: string };
}

export class KeyHold {
  /** Null: no key is held. */
  keys: Selection | null = null;
  /** Scripts may run beside a hold of some keys. */
  admitsScripts = false;
  /** Until it resolves, the node may lack the state that it has stored. */
  opening: Promise<void> | null = null;
  onChange: () => void = () => undefined;
  /** Called when `isAsking` may have become false. */
  onAnswer: () => void = () => undefined;
  /** Null unless it is open. */
  #clock: Clock | null = null;
  readonly #awaitsRestore: boolean;
  #isStored = false;
  #importing: string | undefined;
  #isUnmarking = false;
  #lease: Lease | null = null;
  #setting: SharedSetting<State> | null = null;

  /** `awaitsRestore`: the configuration keeps clients out of a new cluster before its restore has begun. */
  constructor(awaitsRestore = false) {
    this.#awaitsRestore = awaitsRestore;
  }

  async open(host: SettingHost): Promise<void> {
    this.#clock = host.clock;
    this.#setting = new SharedSetting(SETTING, stateShape, host, (state) => {
      this.#importing = state.importing;
      this.keys = heldKeysOf(state);
      this.admitsScripts = state.admitsScripts === true;
      this.#isStored = true;
      this.onChange();
    });
    this.opening = this.#setting.open();
    await this.opening;
    this.opening = null;
    if (this.#clock === null) return;
    this.#lease = this.#setting.newLease(LEASE_MS, () => this.onAnswer());
    this.#lease.keep(true);
  }

  /**
   * True while the node may have missed a hold, and asks for it (C53). Calls on keys must wait then. If no answer comes, its
   * copy counts: each peer updates that on contact, and the loss of one group must not stop the keys of the others.
   */
  get isAsking(): boolean {
    return this.#lease?.doubt === "asking";
  }

  /** Waits while `isAsking`. */
  async confirm(): Promise<void> {
    while (this.#clock !== null && this.isAsking) await sleep(this.#clock, ASK_POLL_MS);
  }

  close(): void {
    this.#clock = null;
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

  /** Resolves with null or an error. */
  mark(importing: string | undefined): Promise<string | null> {
    assert(this.#setting !== null, "only an open node takes an import");
    return this.#setting.update((state) => ({ isHeld: false, ...state, importing }));
  }

  /** Call it before each write that is not one of an import. */
  onOtherWrite(): void {
    if (this.importing === undefined) return;
    this.#isUnmarking = true;
    void this.#unmark();
  }

  async #unmark(): Promise<void> {
    while (this.#clock !== null && this.#importing !== undefined && (await this.mark(undefined)) !== null)
      if (this.#clock !== null) await sleep(this.#clock, RETRY_MS);
    this.#isUnmarking = false;
  }

  /** Without `only`, it concerns all keys. Resolves when no node lets a client in unasked, with null, or with an error. */
  async begin({ only, admitsScripts }: Pick<RestoreRequest, "only" | "admitsScripts">): Promise<string | null> {
    const [setting, clock] = [this.#setting, this.#clock];
    assert(setting !== null, "only an open node keeps clients out");
    const problem = await setting.update((state) =>
      isOfOtherKeys(state, only)
        ? "ERR a restore of other keys has begun meanwhile"
        : { isHeld: true, only, admitsScripts },
    );
    if (problem === null && clock !== null)
      await new Promise((resolve) => runTask(clock, setting.outlastLeases(), resolve));
    return problem;
  }

  /** With `only`, a hold of other keys stays. Resolves with null or an error. */
  end({ only }: Pick<RestoreRequest, "only">): Promise<string | null> {
    assert(this.#setting !== null, "only an open node lets clients in");
    return this.#setting.update((state) =>
      state !== undefined && isOfOtherKeys(state, only) ? state : { isHeld: false },
    );
  }
}

function isOfOtherKeys(state: State | undefined, only: RestoreRequest["only"]): boolean {
  return only !== undefined && heldKeysOf(state)?.equals(only) === false;
}
