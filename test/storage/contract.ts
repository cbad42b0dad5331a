/**
 * The tests that every implementation of `Store` must pass. They open stores through a `Place`, a disk that outlives
 * them, and use only the Store interface.
 */
import { beforeEach, describe } from "vitest";
import { bulkContract } from "./contract-bulk.ts";
import { lifeContract } from "./contract-life.ts";
import { keysContract } from "./contract-keys.ts";
import { recordsContract } from "./contract-records.ts";
import { type Contract, Scene } from "./contract-tools.ts";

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
