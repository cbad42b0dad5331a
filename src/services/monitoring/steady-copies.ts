/**
 * Evidence for WAIT that all replicas have writes whose keys nobody remembers. A replica is sent every change while no member
 * of its group loses a message, and stores it while it has space. After an interruption, a pass of anti-entropy at every
 * node brings what was lost.
 */
import { z } from "zod";
import type { Clock } from "../../base/clock.ts";
import { runTask, type Task, waitFor, waitForAll } from "../../base/task.ts";
import type { KnownMap } from "../../node/index.ts";
import type { KeyService } from "../../replica/service.ts";
import type { Answers, NodeCalls } from "../common/node-calls.ts";
import { decodeMessage, encodeMessage } from "../common/node-message.ts";

const SILENCE_MS = 1000;

/** "compare": the node answers after a pass of anti-entropy. */
const requestShape = z.enum(["report", "compare"]);
type Request = z.infer<typeof requestShape>;

interface Host {
  readonly calls: NodeCalls;
  readonly clock: Clock;
  readonly layout: KnownMap;
  readonly nodeId: string;
  readonly service: Pick<KeyService, "verifyNow" | "stats">;
  /** For how long this node has exchanged all messages with all members of its groups. Null: it does not now. */
  readonly steadyMs: () => number | null;
}

export class SteadyCopies {
  readonly #host: Host;
  /** When the last comparison began that all nodes have completed. */
  #comparedTick = 0;
  #isComparing = false;
  /** The count of entries for which this node had no space, and when it was last seen to rise. */
  #notStored = { count: 0, tick: -Infinity };

  constructor(host: Host) {
    this.#host = host;
    host.calls.serveTask("steadiness", requestShape, (request) => this.#serve(request));
  }

  /** True if every replica has been sent all writes from that tick until now. After false, a later call can succeed. */
  *haveAllSince(tick: number): Task<boolean> {
    const steadyTick = yield* this.#ask("report");
    if (steadyTick === null) return false;
    if (steadyTick <= Math.max(tick, this.#comparedTick)) return true;
    if (!this.#isComparing) runTask(this.#host.clock, this.#compare());
    this.#isComparing = true;
    return false;
  }

  *#compare(): Task<void> {
    const tick = this.#host.clock.tick();
    if ((yield* this.#ask("compare")) !== null) this.#comparedTick = tick;
    this.#isComparing = false;
  }

  /** A tick since which all nodes are steady, or null. */
  *#ask(request: Request): Task<number | null> {
    const { calls, clock, layout, nodeId } = this.#host;
    const times = yield* waitForAll<number | null>(
      layout.memberIds.map((node) => (done) => {
        const onAnswers = (answers: Answers): void =>
          done(decodeMessage(z.number(), answers.get(node) ?? new Uint8Array(0)));
        if (node === nodeId) runTask(clock, this.#serve(request), done);
        else calls.ask("steadiness", [node], encodeMessage(request), SILENCE_MS, onAnswers);
      }),
    );
    return times.includes(null) ? null : clock.tick() - Math.min(...times.map(Number));
  }

  *#serve(request: Request): Task<number | null> {
    const { service, steadyMs } = this.#host;
    const isWhole =
      request === "report" || (yield* waitFor<boolean>((done) => service.verifyNow((_, all) => done(all))));
    const [linkedMs, storingMs] = [steadyMs(), this.storingMs()];
    return isWhole && linkedMs !== null && storingMs !== null ? Math.min(linkedMs, storingMs) : null;
  }

  /** For how long this node has had space for every entry, at least. Null: a comparison would not help yet. */
  storingMs(): number | null {
    const { service, clock } = this.#host;
    const { entriesNotStored: count, spaceLevel, memoryLevel } = service.stats();
    if (count !== this.#notStored.count) this.#notStored = { count, tick: clock.tick() };
    const lacksSpace = spaceLevel === "hard" || spaceLevel === "full" || memoryLevel === "full";
    return count > 0 && lacksSpace ? null : clock.tick() - this.#notStored.tick;
  }
}
