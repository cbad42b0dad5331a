/** What a node does for one client that has logged in: it checks the form and the rights of each request, and answers it. */
import { z } from "zod";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { ClientRights } from "../../services/hosted-node.ts";
import { spanOfPrefix } from "../../services/keys/ranges.ts";
import type { KeyRequests } from "../calls/backend.ts";
import { keyShape, type RequestName, RULES, ruleOf } from "../calls/rules.ts";
import { MOST_OPEN } from "../client/protocol.ts";
import type { NodeBackend } from "../node/node-backend.ts";
import { Drafts } from "./drafts.ts";
import { SessionTransaction } from "./transaction.ts";

const IN_TRANSACTIONS = [
  "get",
  "getMany",
  "has",
  "type",
  "version",
  "token",
  "expiresAt",
  "set",
  "compareAndSet",
  "delete",
  "increment",
  "append",
  "expire",
  "structure",
] as const satisfies readonly (keyof KeyRequests)[];

const SHAPES = {
  prefix: z.tuple([keyShape]),
  begin: z.tuple([z.int(), z.union([z.number().min(0), z.literal(Infinity), z.undefined()])]),
  call: z.tuple([z.int(), z.enum(IN_TRANSACTIONS), z.array(z.unknown())]),
  end: z.tuple([z.int(), z.boolean()]),
};

export interface Follower {
  follow(prefix: Key): void;
  unfollow(prefix: Key, isLast: boolean): void;
}

export function isRequest(name: string): name is RequestName {
  return Object.hasOwn(RULES, name);
}

/** Throws a TypeError. */
export function checked<T>(shape: z.ZodType<T>, values: unknown): T {
  const { data, success } = shape.safeParse(values);
  if (success) return data;
  throw new TypeError("the node does not understand the arguments of this request");
}

export class ClientAnswers {
  readonly #backend: NodeBackend;
  /** Null: the client has all rights. */
  readonly #rights: ClientRights | null;
  readonly #follower: Follower;
  readonly #transactions = new Map<number, SessionTransaction>();
  readonly #drafts = new Drafts();
  readonly #prefixes = new Set<Key>();
  /** Counts how often a wait was checked while the node could not confirm the user. */
  #doubts = 0;

  constructor(backend: NodeBackend, rights: ClientRights | null, follower: Follower) {
    this.#backend = backend;
    this.#rights = rights;
    this.#follower = follower;
  }

  /** The arguments of a request of the table `RULES` have its shape. `bytes` is its length. It can throw. */
  answer(name: string, values: readonly unknown[], bytes: number): Promise<unknown> | undefined {
    if (isRequest(name)) return this.#ask(name, values);
    if (name === "follow") this.#follow(...checked(SHAPES.prefix, values));
    else if (name === "unfollow") this.#unfollow(...checked(SHAPES.prefix, values));
    else if (name === "tx.begin") this.#begin(...checked(SHAPES.begin, values));
    else if (name === "tx.call") return this.#askWithin(checked(SHAPES.call, values), bytes);
    else if (name === "tx.end") return this.#end(...checked(SHAPES.end, values));
    else throw new TypeError(`this node has no call ${JSON.stringify(name.slice(0, 60))}; it may run an older release`);
    return undefined;
  }

  /** Throws a PlogError if the login has ended. */
  checkLogin(): void {
    this.#rights?.checkLogin();
  }

  #permit(name: RequestName, values: readonly unknown[]): void {
    const rights = this.#rights;
    if (rights === null) return;
    rights.checkLogin();
    for (const [command, on] of ruleOf(name).needs(values)) rights.permit(command, on);
  }

  #ask(name: RequestName, values: readonly unknown[]): Promise<unknown> {
    this.#permit(name, values);
    const answer = Reflect.apply(this.#backend.ask, undefined, [name, ...values]) as Promise<unknown>; // they have its shape
    if (this.#rights === null || ruleOf(name).waits?.(values) !== true) return answer;
    return this.#afterWait(this.#rights, name, values, answer);
  }

  /** The right may have been revoked during the wait. What a wait has taken is kept back only if the node has missed that (C53). */
  async #afterWait(
    rights: ClientRights,
    name: RequestName,
    values: readonly unknown[],
    answer: Promise<unknown>,
  ): Promise<unknown> {
    const [doubts, writes] = [this.#doubts, ruleOf(name).writes(values)];
    const result = await answer;
    if (writes && doubts === this.#doubts && rights.doubt() === null) return result;
    await rights.confirm();
    const refusal = refusalOf(() => this.#permit(name, values));
    if (refusal === null || (writes && refusal.code !== "DENIED" && rights.doubt() === null)) return result;
    throw writes ? new PlogError("UNKNOWN", `the result is kept back: ${refusal.message}`, "unknown") : refusal;
  }

  /** Why a wait must end, or null. It goes on while the node asks for the user, and during a pause. */
  refusalOfWait(name: string, values: readonly unknown[]): PlogError | null {
    if (this.#rights === null || !isRequest(name)) return null;
    const doubt = this.#rights.doubt();
    if (doubt !== null) this.#doubts++;
    const refusal = refusalOf(() => this.#permit(name, values));
    if (refusal?.code === "DENIED") return new PlogError("DENIED", "the user has lost the right", "not-applied");
    return doubt === "refused" ? refusal : null;
  }

  #checkRoom(): void {
    if (this.#transactions.size + this.#prefixes.size >= MOST_OPEN)
      throw new PlogError(
        "BUSY",
        `a client has at most ${MOST_OPEN} transactions and watched prefixes at a node`,
        "not-applied",
      );
  }

  #follow(prefix: Key): void {
    this.checkLogin();
    this.#permitReports(prefix);
    if (this.#prefixes.has(prefix)) return;
    this.#checkRoom();
    this.#prefixes.add(prefix);
    this.#follower.follow(prefix);
  }

  /** Reports name the keys of the prefix, so they need the rights of its range. */
  #permitReports(prefix: Key): void {
    for (const command of ["scan", "get"]) this.#rights?.permit(command, spanOfPrefix(prefix));
  }

  #unfollow(prefix: Key): void {
    if (this.#prefixes.delete(prefix)) this.#follower.unfollow(prefix, this.#prefixes.size === 0);
  }

  mayReport(): boolean {
    const rights = this.#rights;
    if (rights === null) return true;
    const check = (): void => {
      rights.checkLogin();
      for (const prefix of this.#prefixes) this.#permitReports(prefix);
    };
    return refusalOf(check) === null;
  }

  #begin(id: number, timeoutMs: number | undefined): void {
    this.#checkRoom();
    this.#transactions.get(id)?.abandon();
    this.#transactions.set(id, new SessionTransaction(this.#backend, this.#drafts, timeoutMs));
  }

  #transactionOf(id: number): SessionTransaction {
    const transaction = this.#transactions.get(id);
    if (transaction !== undefined) return transaction;
    throw new PlogError(
      "BUSY",
      "the node has not begun the transaction, because the client has too many",
      "not-applied",
    );
  }

  #askWithin([id, name, values]: z.infer<typeof SHAPES.call>, bytes: number): Promise<unknown> {
    checked(ruleOf(name).shape, values);
    this.#permit(name, values);
    const transaction = this.#transactionOf(id);
    if (this.#rights !== null) transaction.noteNeeds(ruleOf(name).needs(values));
    return transaction.ask(name, values, bytes);
  }

  async #end(id: number, commits: boolean): Promise<unknown> {
    const transaction = this.#transactionOf(id);
    let goesOn = false;
    try {
      this.checkLogin();
      this.#rights?.permit("multi", null);
      // As at EXEC, a right that was revoked meanwhile refuses the commit.
      for (const [command, on] of commits ? transaction.needs() : []) this.#rights?.permit(command, on);
      const end = await transaction.end(commits);
      goesOn = end === "again";
      return end;
    } finally {
      if (!goesOn && this.#transactions.delete(id)) transaction.abandon();
    }
  }

  /** Ends what lasts. */
  close(): void {
    for (const transaction of this.#transactions.values()) transaction.abandon();
    for (const prefix of this.#prefixes) this.#unfollow(prefix);
  }
}

function refusalOf(check: () => void): PlogError | null {
  try {
    check();
    return null;
  } catch (error) {
    if (error instanceof PlogError) return error;
    throw error;
  }
}
