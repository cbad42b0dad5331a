/** A client that pipelines writes of one key. Each write appends a digit, so the value shows their order. */
import { type Key, userKey } from "../../src/base/key.ts";
import { IGNORE_REPLIES } from "../../src/values/keys.ts";
import type { Service } from "../verification/group/cluster-options.ts";

export const KEY = userKey("k");

export class Pipelined {
  /** By call: its status, or the code of its refusal. */
  readonly outcomes: string[] = [];
  readonly #service: Service;
  readonly #key: Key;

  constructor(service: Service, key = KEY) {
    this.#key = key;
    this.#service = service;
  }

  get isAnswered(): boolean {
    return !this.outcomes.includes("waits");
  }

  /** Appends 1 with the first call, 2 with the second, and so on. */
  append(): void {
    const at = this.outcomes.push("waits") - 1;
    const value = new TextEncoder().encode(String(at + 1));
    this.#service.write(
      this.#key,
      { kind: "append", value, maxBytes: 100 },
      {
        ...IGNORE_REPLIES,
        onWrite: (tag, outcome) => {
          this.outcomes[tag] = outcome.status === "not-applied" ? outcome.code : outcome.status;
        },
      },
      at,
    );
  }
}
