/** Writes down what the executor of n1 asks of the layers below it, and lets a test act between two of these steps. */
import { clientBytes, type Key, userKey, isPageKey } from "../../src/base/key.ts";
import type { Call, CallOutcome } from "../../src/executor/call.ts";
import type { CommitOutcome } from "../../src/executor/transactions/commits.ts";
import type { Keyspace } from "../../src/values/keyspace.ts";
import { Scene } from "./transactions/scene.ts";
import { INTENTS } from "../verification/nodes/transactions/tuning.ts";

type Step = "answer of load" | "commit" | "load pages";
export type Body = (keyspace: Keyspace, ...keys: [Key, Key]) => unknown;

const KEYS = [userKey("a"), userKey("b")] as const;
const TINY_PAGES = { sizes: { rootBytes: 100, pageBytes: 128, maxChildren: 4 }, cacheBytes: 0, freeDelayMs: 0 };
const names = (keys: readonly Key[]): string => keys.map(clientBytes).join(" ");

export class Transcript extends Scene {
  /** The next commit is carried out, but its answer is lost. */
  losesAnswer = false;
  readonly #lines: string[] = [];
  #stop: Step | null = null;
  #held: (() => void) | null = null;
  #open = 0;

  constructor() {
    super({ tuning: { pages: TINY_PAGES, commits: INTENTS } });
    this.#tapKeys();
    this.#tapPages();
  }

  /** Begins a call at n1. */
  call(name: string, access: "read" | "write", keyCount: 1 | 2, body: Body, wait?: Call["wait"]): void {
    const run = (keyspace: Keyspace): unknown => {
      const result = body(keyspace, ...KEYS);
      this.#note(`run ${name}: ${String(result)}`);
      return result;
    };
    this.#open++;
    this.node(1).executor.submit({ keys: KEYS.slice(0, keyCount), access, run, wait }, (outcome) => {
      this.#open--;
      this.#note(`reply to ${name}: ${outcome.status === "ok" ? String(outcome.result) : outcome.status}`);
    });
  }

  /** Completes a call at n2, and lets all nodes learn of it. */
  elsewhere(what: string, body: Body): void {
    const call = { keys: [KEYS[0]], access: "write", run: (keyspace: Keyspace) => body(keyspace, ...KEYS) } as const;
    const { status } = this.answer<CallOutcome>((done) => this.node(2).executor.submit(call, done));
    this.#note(`  n2: ${what}: ${status}`);
    this.run(50);
  }

  /** Runs n1 up to this step, which waits until `meanwhile` has returned. */
  before(step: Step, meanwhile: () => void): void {
    this.#stop = step;
    this.until(() => this.#stop === null);
    meanwhile();
    this.#held?.();
  }

  /** Runs until all calls have their replies. */
  finish(): string {
    this.until(() => this.#open === 0);
    return this.#lines.join("\n");
  }

  /** The levels of a tree are loaded one after the other, and make one line. */
  #note(line: string): void {
    if (line !== "load pages" || this.#lines.at(-1) !== line) this.#lines.push(line);
  }

  #pass(step: Step, run: () => void): void {
    if (this.#stop === step) [this.#stop, this.#held] = [null, run];
    else run();
  }

  #tapKeys(): void {
    const { commits } = this.node(1);
    const [load, claim, commit] = [
      commits.load.bind(commits),
      commits.claim.bind(commits),
      commits.commit.bind(commits),
    ];
    commits.load = (keys, how, done) =>
      load(keys, how, (all, areJoint) => {
        if (keys.some(isPageKey)) return done(all, areJoint);
        this.#note(
          `load ${how} ${names(keys)}: stamp ${all.map((one) => (one.status === "ok" ? one.stamp : one.code)).join(" ")}`,
        );
        this.#pass("answer of load", () => done(all, areJoint));
      });
    commits.claim = (keys, ...rest) => {
      this.#note(`claim ${names(keys)}`);
      claim(keys, ...rest);
    };
    commits.commit = (branches, ageMs, deadlineTick, done, ...rest) => {
      const parts = branches.map(
        ({ key, base, next }) => `${next === "unchanged" ? "check" : "change"} ${names([key])} at ${base.stamp}`,
      );
      const end = (real: CommitOutcome): void => {
        const outcome: CommitOutcome = this.losesAnswer ? { status: "unknown", message: "lost" } : real;
        this.losesAnswer = false;
        this.#note(`commit ${parts.join(", ")}: ${outcome.status}`);
        done(outcome);
      };
      this.#pass("commit", () => commit(branches, ageMs, deadlineTick, end, ...rest));
    };
  }

  #tapPages(): void {
    const { pages } = this.node(1);
    const [load, write, discard] = [pages.load.bind(pages), pages.write.bind(pages), pages.discard.bind(pages)];
    pages.load = (wanted, done, ...rest) => {
      const end: typeof done = (all) => {
        this.#note(all.includes(null) ? "load pages: absent" : "load pages");
        done(all);
      };
      this.#pass("load pages", () => load(wanted, end, ...rest));
    };
    pages.write = (written, done) =>
      write(written, (refusal) => {
        this.#note(`write pages: ${refusal?.code ?? "ok"}`);
        done(refusal);
      });
    pages.discard = (written) => {
      this.#note("discard pages");
      discard(written);
    };
  }
}
