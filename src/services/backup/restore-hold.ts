/**
 * Which keys clients must stay away from until a restore has ended. They would see a part of it, and what they write would
 * be in the way of the backup's keys. The state belongs to the cluster, and outlasts restarts.
 */
import { z } from "zod";
import { Selection, type SelectionOptions, selectionShape } from "../../backup/restore/selection.js";
import { assert } from "../../base/assert.js";
import { clientBytes, type Key } from "../../base/key.js";
import { type SettingHost, SharedSetting } from "../common/shared-setting.js";

/** A node of 0.9.0 does not know `only`, and holds all keys. */
const stateShape = z.object({ isHeld: z.boolean(), only: selectionShape.optional() });

export class KeyHold {
  /** Null: no key is held. */
  keys: Selection | null = null;
  /** False until the cluster has stored a state. */
  isStored = false;
  /** Until it resolves, the node may lack the state that it has stored. */
  opening: Promise<void> | null = null;
  onChange: () => void = () => undefined;
  #setting: SharedSetting<z.infer<typeof stateShape>> | null = null;

  async open(host: SettingHost): Promise<void> {
    this.#setting = new SharedSetting("restore", stateShape, host, ({ isHeld, only = { prefix: "" } }) => {
      this.keys = isHeld ? new Selection(only) : null;
      this.isStored = true;
      this.onChange();
    });
    this.opening = this.#setting.open();
    await this.opening;
    this.opening = null;
  }

  close(): void {
    this.#setting?.close();
  }

  /** For a call of the library, which names no key if it lists them. It uses database 0. */
  stops(keys: readonly Key[]): boolean {
    const held = this.keys;
    if (held === null || !held.hasDatabase(0)) return false;
    return keys.length === 0 || keys.some((key) => held.hasName(clientBytes(key)));
  }

  /** Without `only`, it concerns all keys. Resolves with null or an error. */
  set(isHeld: boolean, only?: SelectionOptions): Promise<string | null> {
    assert(this.#setting !== null, "only an open node keeps clients out");
    return this.#setting.update(() => ({ isHeld, ...(only === undefined ? {} : { only }) }));
  }
}
