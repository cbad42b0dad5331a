/** Simulated nodes for scripted tests of transactions. Each call runs the virtual time until its answer is there. */
import { expect, onTestFinished } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { Branch, CommitOutcome, Loaded } from "../../../src/executor/transactions/commits.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Content, KeyState } from "../../../src/values/content.ts";
import { IGNORE_REPLIES } from "../../../src/values/keys.ts";
import type { AnyOperation, ReadOutcome, WriteOutcome } from "../../../src/values/operation.ts";
import type { NodesOptions } from "../../../src/sim/nodes.ts";
import { pinnedKeys } from "../../verification/nodes/transactions/workload.ts";
import { NodesScene } from "../../verification/nodes/scene.ts";

export function text(value: string, expiryMs = 0): Content {
  return { kind: "string", value: Buffer.from(value), expiryMs };
}

export class Scene {
  readonly cluster: NodesScene;

  /** Unless the options say otherwise, transactions are not staged. */
  constructor(options: Partial<NodesOptions> = {}) {
    const commits = { stagedBytes: 0, ...options.tuning?.commits };
    this.cluster = new NodesScene(3, { ...options, tuning: { ...options.tuning, commits } });
    onTestFinished(() => this.cluster.end());
  }

  get nowMs(): number {
    return this.cluster.time.nowUs / 1000;
  }

  /** From 1. */
  node(number: number): Node {
    return this.cluster.node(`n${number}`);
  }

  kill(number: number): void {
    this.cluster.kill(this.cluster.host(`n${number}`));
  }

  run(ms: number): void {
    this.cluster.run(ms);
  }

  until(holds: () => boolean, stepMs = 0.1): void {
    expect(this.cluster.runUntil(holds, 60_000, stepMs), String(holds)).toBe(true);
  }

  untilFinished(): void {
    this.until(() => pinnedKeys(this.cluster).length === 0, 200);
  }

  answer<T>(begin: (done: (result: T) => void) => void): T {
    const results: T[] = [];
    begin((result) => results.push(result));
    this.until(() => results.length > 0);
    return results[0] as T;
  }

  load(at: number, names: readonly string[]): KeyState[] {
    const all = this.answer<readonly Loaded[]>((done) =>
      this.node(at).commits.load(names.map(userKey), "strong", done),
    );
    const first = all.map((loaded) => (loaded.status === "ok" ? loaded : expect.fail(loaded.message)));
    return first.length === names.length ? first : [...first, ...this.load(at, names.slice(first.length))];
  }

  branches(at: number, changes: Record<string, Branch["next"]>): Branch[] {
    const bases = this.load(at, Object.keys(changes));
    return Object.entries(changes).map(([name, next], place) => ({
      key: userKey(name),
      base: bases[place] as KeyState,
      next,
    }));
  }

  commit(at: number, branches: readonly Branch[]): CommitOutcome {
    return this.answer((done) => this.node(at).commits.commit(branches, 0, Infinity, done));
  }

  change(at: number, changes: Record<string, Branch["next"]>): CommitOutcome {
    return this.commit(at, this.branches(at, changes));
  }

  /** Runs a transaction up to its first step of this kind. Returns a function that lets it continue. */
  stopBefore(
    kind: AnyOperation["kind"],
    at: number,
    changes: Record<string, Branch["next"]>,
  ): () => CommitOutcome | undefined {
    const node = this.node(at);
    const write = node.write.bind(node);
    const held: Parameters<Node["write"]>[] = [];
    const outcomes: CommitOutcome[] = [];
    node.write = (...all) => (all[1].kind === kind ? void held.push(all) : write(...all));
    node.commits.commit(this.branches(at, changes), 0, Infinity, (outcome) => outcomes.push(outcome));
    this.until(() => held.length > 0);
    node.write = write;
    return () => {
      for (const all of held) write(...all);
      this.until(() => outcomes.length > 0);
      return outcomes[0];
    };
  }

  get(at: number, name: string): string | null {
    const read = this.answer<ReadOutcome>((done) =>
      this.node(at).read(userKey(name), { ...IGNORE_REPLIES, onRead: (_tag, outcome) => done(outcome) }, 0),
    );
    if (read.status !== "ok") return read.code;
    return read.found ? Buffer.from(read.value).toString() : null;
  }

  send(at: number, name: string, operation: AnyOperation, done: (outcome: WriteOutcome) => void): void {
    this.node(at).write(userKey(name), operation, { ...IGNORE_REPLIES, onWrite: (_tag, outcome) => done(outcome) }, 0);
  }

  write(at: number, name: string, operation: AnyOperation): WriteOutcome {
    return this.answer((done) => this.send(at, name, operation, done));
  }
}
