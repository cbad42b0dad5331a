/** The transaction of a client at its node. It is an ordinary one, whose function waits for the requests of the client (R3). */
import { PlogError } from "../../base/plog-error.ts";
import type { Ask, Backend, RunRequests } from "../calls/backend.ts";
import type { Need } from "../calls/rules.ts";
import type { RunEnd } from "../client/protocol.ts";
import type { Drafts, DraftShare } from "./drafts.ts";

/** The error of the client's function stays with the client. */
const FAILED = new Error("the function of the client has failed");

interface Run {
  readonly ask: Ask<RunRequests>;
  readonly commit: () => void;
  readonly fail: (error: unknown) => void;
  /** Its requests that have no answer. */
  readonly pending: Set<Promise<unknown>>;
  /** The rights that its requests have needed, each once. */
  readonly needs: Map<string, Need>;
  readonly share: DraftShare;
  /** The number of its writes that have come in a preface. */
  writes: number;
  /** One of them has failed, and the function of the client could not notice that. */
  refusal: { readonly error: unknown } | null;
}

export class SessionTransaction {
  readonly #ended: Promise<RunEnd>;
  /** Null between two runs, and after the last one. */
  #run: Run | null = null;
  #onRun: (() => void) | null = null;
  #isAbandoned = false;
  readonly #cancelled = new AbortController();

  constructor(backend: Backend, drafts: Drafts, timeoutMs: number | undefined) {
    let share: DraftShare | undefined;
    const body = (ask: Ask<RunRequests>, loadedBytes: () => number): Promise<void> =>
      new Promise((resolve, reject) => {
        share?.release();
        share = drafts.share(loadedBytes);
        this.#run = {
          ask,
          commit: resolve,
          fail: reject,
          pending: new Set(),
          needs: new Map(),
          share,
          writes: 0,
          refusal: null,
        };
        if (this.#isAbandoned) this.abandon();
        this.#onRun?.();
      });
    const limits = { timeoutMs, signal: this.#cancelled.signal };
    const run = async (): Promise<RunEnd> => ({ strings: (await backend.transaction(body, limits)).strings });
    this.#ended = run().catch((error: unknown) => {
      if (error === FAILED) return "failed";
      throw error;
    });
    const release = (): void => share?.release();
    this.#ended.then(release, release); // the next request reports an error
  }

  noteNeeds(needs: readonly Need[]): void {
    for (const need of needs) {
      const [command, on] = need;
      this.#run?.needs.set(typeof on === "string" ? `${command} ${on}` : JSON.stringify(need), need);
    }
  }

  /** Those of the present run. */
  needs(): Iterable<Need> {
    return this.#run?.needs.values() ?? [];
  }

  async ask(name: keyof RunRequests, values: readonly unknown[], bytes: number): Promise<unknown> {
    const run = this.#run;
    if (run === null) return this.#ended.then(outOfOrder);
    run.share.admit(bytes);
    const answer = Reflect.apply(run.ask, undefined, [name, ...values]) as Promise<unknown>; // the session has checked their shape
    run.pending.add(answer);
    return answer.finally(() => {
      run.pending.delete(answer);
      run.share.update();
    });
  }

  /** Takes the writes of a preface. `ask` makes the request of one, and can throw. */
  takeWrites(writes: readonly Uint8Array[], earlier: number, ask: (write: Uint8Array) => Promise<unknown>): void {
    const run = this.#run;
    if (run === null) return;
    const refuse = (error: unknown): void => void (run.refusal ??= { error });
    if (earlier !== run.writes)
      refuse(new PlogError("INVALID", "a write of the transaction has not arrived", "not-applied"));
    run.writes += writes.length;
    for (const write of writes) {
      const taken: Promise<unknown> = Promise.try(ask, write).then(() => run.pending.delete(taken), refuse);
      run.pending.add(taken);
    }
  }

  /** Ends its waits. A commit that is under way continues. */
  cancel(): void {
    this.#cancelled.abort();
  }

  async end(commits: boolean): Promise<RunEnd> {
    const run = this.#run;
    if (run === null) return this.#ended.then(outOfOrder);
    this.#run = null;
    const again = new Promise<RunEnd>((resolve) => (this.#onRun = () => resolve("again")));
    await Promise.allSettled(run.pending);
    if (!commits) run.fail(FAILED);
    else if (run.refusal === null) run.commit();
    else run.fail(run.refusal.error);
    return Promise.race([this.#ended, again]);
  }

  /** Its client is gone. A commit that it has asked for still happens. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#run?.fail(FAILED);
    this.#run = null;
  }
}

function outOfOrder(): never {
  throw new PlogError("INVALID", "the transaction has ended", "not-applied");
}
