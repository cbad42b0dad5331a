/** Passes a commit whose keys all lie in one group to this node's replica, which needs one round for it (J1 to J9). */
import type { Key } from "../../base/key.ts";
import type { KeyState } from "../../values/content.ts";
import {
  JOINT_DECLINED,
  type JointBranch,
  type JointOutcome,
  type JointRecord,
  type JointRequest,
} from "../../values/joint-request.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import type { NewPage } from "../../values/structures/tree.ts";
import { packKeys } from "../../values/transaction-fields.ts";
import { type Branch, DECLINED, WITHDRAWN } from "./commits.ts";
import { issueReceipt, type CommitRequest } from "./request.ts";
import type { FinishedRecords } from "./finished-records.ts";
import { witnessOf } from "./hidden-keys.ts";
import type { TransactionHost } from "./host.ts";
import type { Resolutions } from "./intents/resolutions.ts";

export class JointRequests {
  readonly #host: TransactionHost;
  readonly #resolutions: Resolutions;
  readonly #finished: FinishedRecords;
  #last = 0;

  constructor(host: TransactionHost, resolutions: Resolutions, finished: FinishedRecords) {
    this.#host = host;
    this.#resolutions = resolutions;
    this.#finished = finished;
  }

  begin(request: CommitRequest, pages: readonly NewPage[]): void {
    const record = request.terms.receipt === undefined ? null : this.#recordOf(request);
    if (record !== null) issueReceipt(this.#host, record.transaction, request.terms);
    request.terms.whenReady(() => this.#commit(request, pages, record));
  }

  /** The origins of calls find the outcome at the primary key, as for a transaction without intents (H3 to H5). */
  #recordOf({ primary: { key, base } }: CommitRequest): JointRecord {
    const id = `${this.#host.name}-${(++this.#last).toString(36)}`;
    const transaction = { id, primary: key, stamp: base.stamp, position: base.position, graceMs: 0 };
    return { transaction, keys: packKeys([witnessOf(transaction)]) };
  }

  #commit(request: CommitRequest, pages: readonly NewPage[], record: JointRecord | null): void {
    const { branches, writer, deadlineTick, terms } = request;
    this.send(this.#host.localGroupOf(branches.map(({ key }) => key)), {
      branches: pages.length === 0 ? branches : [...branches, ...pages.map(branchOf)],
      writer,
      deadlineTick,
      record,
      shareOf: null,
      mayWait: true,
      mayDecide: () => terms.mayDecide(),
      done: (outcome) => this.#onOutcome(request, record, outcome),
    });
  }

  /** Gives the request to a member of the group, with what this node has left to do at its keys. */
  send(group: number, request: Omit<JointRequest, "finished">): void {
    const { branches, writer, deadlineTick, record, shareOf, mayWait, mayDecide } = request;
    const commit = this.#host.jointCommitterOf(group);
    if (commit === null) {
      this.#host.clock.defer(() => request.done(JOINT_DECLINED));
      return;
    }
    const finished = new Map<Key, readonly string[]>();
    for (const { key, next } of branches) {
      this.#resolutions.release(key); // an earlier transaction of this node may have left an intent there (T24)
      const ids = next === "unchanged" ? [] : this.#finished.take(key);
      if (ids.length > 0) finished.set(key, ids);
    }
    this.#resolutions.flush();
    const done = (outcome: JointOutcome): void => {
      if (outcome.status !== "ok") for (const [key, ids] of finished) for (const id of ids) this.#finished.add(key, id);
      request.done(outcome);
    };
    commit({ branches, writer, record, shareOf, mayWait, finished, deadlineTick, mayDecide, done });
  }

  #onOutcome({ branches, terms, done }: CommitRequest, record: JointRecord | null, outcome: JointOutcome): void {
    if (outcome.status === "ok") {
      const { id, primary } = record?.transaction ?? {};
      if (id !== undefined && primary !== undefined) terms.receipt?.whenReceived(() => this.#finished.add(primary, id));
      const { stamps, positions, seen } = outcome;
      done({
        status: "ok",
        states: branches.map((branch, at) => stateOf(branch, stamps[at] ?? 0, positions[at] ?? 0)),
        seen,
      });
    } else if (outcome.status === "declined") done(DECLINED);
    else done(outcome.status === "lost" && outcome.keys.length === 0 ? WITHDRAWN : outcome);
  }
}

/** The name of a page is new, so the key is absent (C15). */
function branchOf({ name, bytes }: NewPage): JointBranch {
  const next = { kind: "string", value: bytes, expiryMs: NO_EXPIRY } as const;
  return { key: name, base: { stamp: 0 }, next, needsOnlyAbsence: true };
}

export function stateOf({ base, next }: Branch, stamp: number, position: number): KeyState {
  if (next !== "unchanged") return { content: next, stamp, position };
  return position === base.position ? base : { content: base.content, stamp, position };
}
