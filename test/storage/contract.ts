/**
 * The tests that every implementation of `Store` must pass. They open stores through a `Place`, a disk that outlives
 * them, and use only the Store interface.
 */
import { beforeEach, describe } from "vitest";
import { bulkContract } from "./contract-bulk.js";
import { lifeContract } from "./contract-life.js";
import { keysContract } from "./contract-keys.js";
import { recordsContract } from "./contract-records.js";
import { type Contract, Scene } from "./contract-tools.js";

const PLACE_BYTES = 64 << 20;

export function storeContract(contract: Contract): void {
  describe(`${contract.name} fulfils the store contract`, () => {
    let scene: Scene;

    beforeEach(() => {
      scene = new Scene(contract.makePlace(PLACE_BYTES));
    });

    recordsContract(() => scene);
    keysContract(() => scene);
    bulkContract(() => scene);
    lifeContract(() => scene);
  });
}
