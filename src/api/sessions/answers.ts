/** What a node does for one client that has logged in: it checks the form and the rights of each request, and answers it. */
import { z } from "zod";
import { PlogError } from "../../base/plog-error.ts";
import type { ClientRights } from "../../services/hosted-node.ts";
import type { RunRequests } from "../calls/backend.ts";
import { keyShape, keysOf, operationOf, type RequestName, RULES, ruleOf } from "../calls/rules.ts";
import { structureCall } from "../calls/structures/structures.ts";
import { MOST_OPEN, type Preface } from "../client/protocol.ts";
import { Decoder } from "../calls/values.ts";
import type { NodeBackend } from "../node/node-backend.ts";
import { Drafts } from "./drafts.ts";
import { FollowedPrefixes, type Follower, refusalOf } from "./prefixes.ts";
import { SessionTransaction } from "./transaction.ts";

const IN_TRANSACTIONS = [
  "get",
  "getMany",
  "range",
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
  "logs.append",
  "batch",
] as const satisfies readonly (keyof RunRequests)[];

const timeout = z.union([z.number().min(0), z.literal(Infinity), z.undefined()]);
const preface = z.tuple([z.tuple([timeout]).nullable(), z.array(z.instanceof(Uint8Array)), z.int()]).optional();

const SHAPES = {
  prefix: z.tuple([keyShape]),
  begin: z.tuple([z.int(), timeout]),
  call: z.tuple([z.int(), z.enum(IN_TRANSACTIONS), z.array(z.unknown()), preface]),
  write: z.tuple([z.enum(["set", "batch"]), z.array(z.unknown())]),
  end: z.tuple([z.int(), z.boolean(), preface]),
  cancel: z.tuple([z.int()]),
};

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
  readonly #rights: ClientRights;
  readonly #transactions = new Map<number, SessionTransaction>();
  readonly #drafts = new Drafts();
  readonly #prefixes: FollowedPrefixes;
  /** Counts how often a wait was checked while the node could not confirm the user. */
  #doubts = 0;

  constructor(backend: NodeBackend, rights: ClientRights, follower: Follower) {
    this.#backend = backend;
    this.#rights = rights;
    this.#prefixes = new FollowedPrefixes(rights, follower);
  }

  /**
   * The arguments of a request of the table `RULES` have its shape. `bytes` is its length. With `tooOld`, its client may have given it
   * up, so it must not write (P12). It can throw.
   */
  answer(
    name: string,
    values: readonly unknown[],
    bytes: number,
    tooOld: PlogError | null,
  ): Promise<unknown> | undefined {
    if (isRequest(name)) return this.#ask(name, values, tooOld);
    if (name === "follow") this.#prefixes.add(...checked(SHAPES.prefix, values));
    else if (name === "unfollow") this.#prefixes.delete(...checked(SHAPES.prefix, values));
    else if (name === "tx.begin") this.#begin(...checked(SHAPES.begin, values));
    else if (name === "tx.call") return this.#call(checked(SHAPES.call, values), bytes);
    else if (name === "tx.end") return this.#end(checked(SHAPES.end, values), tooOld);
    else if (name === "tx.cancel") this.#transactions.get(checked(SHAPES.cancel, values)[0])?.cancel();
    else throw new TypeError(`this node has no call ${JSON.stringify(name.slice(0, 60))}; it may run an older release`);
    return undefined;
  }

  #permit(name: RequestName, values: readonly unknown[]): void {
    if (!this.#rights.isFree())
      for (const [command, on] of ruleOf(name).needs(values)) this.#rights.permit(command, on);
  }

  #count(name: RequestName, values: readonly unknown[]): void {
    if (name === "structure") structureCall(String(values[1])); // throws for an unknown name, which no operator must see
    this.#rights.count(operationOf(name, values), () => keysOf(name, values));
  }

  #ask(name: RequestName, values: readonly unknown[], tooOld: PlogError | null): Promise<unknown> {
    this.#permit(name, values);
    if (tooOld !== null && ruleOf(name).writes(values)) throw tooOld;
    this.#count(name, values);
    const answer = Reflect.apply(this.#backend.ask, undefined, [name, ...values]) as Promise<unknown>; // they have its shape
    return ruleOf(name).waits?.(values) === true ? this.#afterWait(name, values, answer) : answer;
  }

  /** The right may have been revoked during the wait. What a wait has taken is kept back only if the node has missed that (C53). */
  async #afterWait(name: RequestName, values: readonly unknown[], answer: Promise<unknown>): Promise<unknown> {
    const rights = this.#rights;
    const [doubts, writes] = [this.#doubts, ruleOf(name).writes(values)];
    const result = await answer;
    if (writes && doubts === this.#doubts && rights.doubt() === null) return result;
    await rights.confirm();
    const refusal = refusalOf(() => this.#permit(name, values));
    if (refusal === null || (writes && refusal.code !== "DENIED" && rights.areRulesCertain())) return result;
    throw writes ? new PlogError("UNKNOWN", `the result is kept back: ${refusal.message}`, "unknown") : refusal;
  }

  /** Why a wait must end, or null. It goes on while the node asks for the user, and during a pause. */
  refusalOfWait(name: string, values: readonly unknown[]): PlogError | null {
    if (!isRequest(name)) return null;
    const doubt = this.#rights.doubt();
    if (doubt !== null) this.#doubts++;
    const refusal = refusalOf(() => this.#permit(name, values));
    if (refusal?.code === "DENIED") return new PlogError("DENIED", "the user has lost the right", "not-applied");
    return doubt === "refused" ? refusal : null;
  }

  mayReport(): boolean {
    return this.#prefixes.mayReport();
  }

  #begin(id: number, timeoutMs: number | undefined): void {
    if (this.#transactions.size >= MOST_OPEN)
      throw new PlogError("BUSY", `a client has at most ${MOST_OPEN} transactions at a node`, "not-applied");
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

  /** The transaction, after the preface of a request. */
  #prepared(id: number, given: Preface | undefined): SessionTransaction {
    if (given === undefined) return this.#transactionOf(id);
    const [begin, writes, earlier] = given;
    if (begin !== null) this.#begin(id, ...begin);
    const transaction = this.#transactionOf(id);
    transaction.takeWrites(writes, earlier, ({ buffer, byteOffset, length }) => {
      const [name, values] = checked(
        SHAPES.write,
        new Decoder(Buffer.from(buffer, byteOffset, length), 0, "request").decode(),
      );
      return this.#askWithin(transaction, name, values, length);
    });
    return transaction;
  }

  #call([id, name, values, given]: z.infer<typeof SHAPES.call>, bytes: number): Promise<unknown> {
    const writtenBytes = given?.[1].reduce((sum, { length }) => sum + length, 0) ?? 0;
    return this.#askWithin(this.#prepared(id, given), name, values, bytes - writtenBytes);
  }

  #askWithin(
    transaction: SessionTransaction,
    name: keyof RunRequests,
    values: readonly unknown[],
    bytes: number,
  ): Promise<unknown> {
    checked(ruleOf(name).shape, values);
    this.#permit(name, values);
    this.#count(name, values);
    transaction.noteNeeds(ruleOf(name).needs(values));
    return transaction.ask(name, values, bytes);
  }

  async #end([id, commits, given]: z.infer<typeof SHAPES.end>, tooOld: PlogError | null): Promise<unknown> {
    const transaction = this.#prepared(id, given);
    let goesOn = false;
    try {
      // As at EXEC, a right that was revoked meanwhile refuses the commit.
      if (!this.#rights.isFree()) {
        this.#rights.permit("multi", null);
        for (const [command, on] of commits ? transaction.needs() : []) this.#rights.permit(command, on);
      }
      if (commits && tooOld !== null) throw tooOld;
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
    this.#prefixes.clear();
  }
}
