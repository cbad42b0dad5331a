/**
 * Which keys clients must stay away from until a restore has ended. They would see a part of it, and what they write would
 * be in the way of the backup's keys. The state belongs to the cluster, and outlasts restarts.
 *
 * It also has the mark of an unfinished import, which lasts only while nobody else writes.
 */
import { z } from "zod";
import { Selection, selectionShape, type StoredSelection } from "../../backup/restore/selection.ts";
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { clientBytes, type Key, rawKey } from "../../base/key.ts";
import { readSetting, type SettingHost, SharedSetting } from "../common/shared-setting.ts";
import { sleep } from "../common/timers.ts";

const RETRY_MS = 250;
const SETTING = "restore";

const stateShape = z.object({ isHeld: z.boolean(), only: selectionShape.optional(), importing: z.string().optional() });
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
  /** Until it resolves, the node may lack the state that it has stored. */
  opening: Promise<void> | null = null;
  onChange: () => void = () => undefined;
  /** Null unless it is open. */
  #clock: Clock | null = null;
  readonly #awaitsRestore: boolean;
  #isStored = false;
  #importing: string | undefined;
  #isUnmarking = false;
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
      this.#isStored = true;
      this.onChange();
    });
    this.opening = this.#setting.open();
    await this.opening;
    this.opening = null;
  }

  close(): void {
    this.#clock = null;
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

  /** Without `only`, it concerns all keys. Resolves with null or an error. */
  set(isHeld: boolean, only?: StoredSelection): Promise<string | null> {
    assert(this.#setting !== null, "only an open node keeps clients out");
    return this.#setting.update(() => ({ isHeld, ...(only === undefined ? {} : { only }) }));
  }
}
