/** The requests of a flush's coordinator to all nodes, and the wait for enough answers. */
import { z } from "zod";
import type { TimerHandle } from "../../base/clock.ts";
import { DATABASES } from "../../base/key.ts";
import { runTask, type Task } from "../../base/task.ts";
import type { NodeFlushes } from "../../node/index.ts";
import { decodeMessage, encodeMessage } from "../common/node-message.ts";
import { countShape, type KeysHost, questionShape } from "./questions.ts";

/** A node that works on a request reports its progress more often. */
const SILENCE_MS = 1500;

const databases = z.array(countShape.lt(DATABASES)).readonly();
const stateShape = z.object({ attempts: countShape, horizons: z.array(countShape).length(DATABASES).readonly() });
const common = { name: z.string(), databases, patienceMs: countShape };

const requestShape = z.discriminatedUnion("step", [
  z.object({ step: z.literal("hold"), ...common }),
  z.object({ step: z.literal("mark"), ...common }),
  questionShape.pick({ group: true, slots: true }).extend({ step: z.literal("freeze"), ...common, base: stateShape }),
  z.object({ step: z.literal("end"), ...common, state: stateShape.nullable() }),
]);
export type FlushRequest = z.infer<typeof requestShape>;

const answerShape = z.union([
  z.enum(["done", "wait", "outdated", "unfit"]),
  z.object({ mark: z.string().nullable() }),
  z.object({
    highest: countShape,
    filled: databases,
    replica: countShape,
    losses: z.array(countShape).readonly(),
    isDamaged: z.boolean(),
  }),
]);
export type FlushAnswer = z.infer<typeof answerShape>;

export interface Asked {
  readonly node: string;
  readonly request: FlushRequest;
  /** Undefined: it has not come yet. Null: it will not come. */
  answer?: FlushAnswer | null;
}

/** After "enough", the other nodes that seem healthy get a little more time. */
export type Judgement = "more" | "enough" | "over";

export class FlushCalls {
  readonly #host: KeysHost;
  readonly #flushes: NodeFlushes;

  constructor(host: KeysHost, flushes: NodeFlushes) {
    this.#host = host;
    this.#flushes = flushes;
    host.calls.serveTask("flush-step", requestShape, (request) => this.#serve(request));
  }

  *#serve(request: FlushRequest): Task<FlushAnswer> {
    const flushes = this.#flushes;
    const { name, databases, patienceMs } = request;
    if (request.step === "hold") return (yield* flushes.hold(name, databases, patienceMs)) ? "done" : "wait";
    if (request.step === "mark") return { mark: yield* flushes.mark(name, databases, patienceMs) };
    if (request.step === "freeze") return yield* flushes.freeze(name, request.group, request);
    if (request.state !== null) flushes.learn(request.state);
    flushes.release(name);
    return request.state === null || (yield* flushes.awaitCleared(request.state, databases, patienceMs))
      ? "done"
      : "wait";
  }

  /** Fills in the answers. */
  *ask(all: readonly Asked[], judge: () => Judgement, graceMs: number): Task<void> {
    yield (resume) => this.begin(all, judge, graceMs, resume);
  }

  begin(all: readonly Asked[], judge: () => Judgement, graceMs: number, done: () => void): void {
    const { clock, service, nodeId } = this.#host;
    let grace: TimerHandle | null = null;
    let isOver = false;
    const end = (): void => {
      isOver = true;
      grace?.cancel();
      done();
    };
    const isHealthy = ({ node }: Asked): boolean =>
      node === nodeId || (service.isReachable(node) && !service.health.isAside(node));
    for (const one of all) {
      this.#send(one, (answer) => {
        if (isOver) return;
        one.answer = answer;
        const [judgement, open] = [judge(), all.filter((other) => other.answer === undefined)];
        if (open.length === 0 || judgement === "over" || (judgement === "enough" && !open.some(isHealthy))) end();
        else if (judgement === "enough") grace ??= clock.after(graceMs, end);
      });
    }
  }

  #send({ node, request }: Asked, done: (answer: FlushAnswer | null) => void): void {
    const { calls, clock, nodeId } = this.#host;
    if (node === nodeId) runTask(clock, this.#serve(request), done);
    else {
      calls.ask("flush-step", [node], encodeMessage(request), SILENCE_MS, (answers) => {
        const bytes = answers.get(node);
        done(bytes === undefined ? null : decodeMessage(answerShape, bytes));
      });
    }
  }
}
