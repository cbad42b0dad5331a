/**
 * Requests to the services of other nodes, each with one answer per node: their kinds, bytes and handlers. A node that
 * needs longer for its answer reports progress.
 */
import type { z } from "zod";
import { type Clock, every } from "../../base/clock.ts";
import { Calls } from "../../mesh/calls.ts";
import type { Relay } from "../../node/index.ts";
import { decodeMessage, encodeMessage } from "./node-message.ts";
import { runTask, type Task } from "../../base/task.ts";

/** Part of the wire format: append only. */
const KINDS = [
  "publish",
  "flush",
  "report",
  "hot-keys",
  "plog",
  "verify",
  "keys",
  "watch",
  "changes",
  "slot-sizes",
  "largest-entries",
  "subscribers",
  "order",
  "backup",
  "watch-events",
  "events",
  "shard-publish",
  "receivers",
  "scripts",
  "users",
  "pause",
  "clients",
  "change-stream",
  "invalidate",
  "availability",
  "restore",
  "catch-up",
  "steadiness",
  "stopping",
  "addresses",
  "stand-in",
  "flush-step",
  "name-keys",
  "list-notes",
  "usage",
  "load",
  "turns",
] as const;
export type CallKind = (typeof KINDS)[number];

const REQUEST = 0;
const PROGRESS = 1;
const ANSWER = 2;
/**
 * The head of a message: one byte for the form (REQUEST, PROGRESS or ANSWER), one for the kind, and six for the number
 * of the call.
 */
const HEAD_BYTES = 8;

const NOTHING = new Uint8Array(0);

/** Time between two reports of progress. Callers accept a silence of at least a second. */
const PROGRESS_MS = 250;

export interface Answering {
  /** Extends the time for which the caller waits. */
  readonly progress: () => void;
  /** Called once. */
  readonly answer: (bytes: Uint8Array) => void;
}

/** The handler may keep `request` after it returns. It does not answer a malformed request. */
export type CallHandler = (request: Uint8Array, answering: Answering) => void;

/** By node; nodes without an answer are missing. */
export type Answers = ReadonlyMap<string, Uint8Array>;

export class NodeCalls {
  readonly #clock: Clock;
  readonly #relay: Relay;
  readonly #handlers = new Map<CallKind, CallHandler>();
  readonly #calls: Calls<Uint8Array>;

  constructor(relay: Relay, clock: Clock, random: () => number) {
    this.#clock = clock;
    this.#calls = new Calls(clock, Math.floor(random() * 2 ** 40));
    this.#relay = relay;
    relay.listen("servers", (from, bytes) => this.#receive(from, bytes));
  }

  handle(kind: CallKind, handler: CallHandler): void {
    this.#handlers.set(kind, handler);
  }

  /**
   * Asks the nodes in `to`. `done` is called once, perhaps during this call, when each of them has answered, cannot be
   * reached, or was silent for `silenceMs`.
   */
  ask(
    kind: CallKind,
    to: readonly string[],
    request: Uint8Array,
    silenceMs: number,
    done: (answers: Answers) => void,
  ): void {
    const send = (number: number): string[] =>
      to.length === 0 ? [] : this.#relay.send("servers", to, message(REQUEST, kind, number, request));
    this.#calls.ask(to, silenceMs, send, done);
  }

  /** Like `ask`, but decodes the answers from JSON. Answers that do not match `shape` are left out. */
  query<Answer>(
    kind: CallKind,
    to: readonly string[],
    request: Uint8Array,
    shape: z.ZodType<Answer>,
    silenceMs: number,
  ): Promise<ReadonlyMap<string, Answer>> {
    return new Promise((resolve) =>
      this.ask(kind, to, request, silenceMs, (answers) => {
        const decoded = new Map<string, Answer>();
        for (const [node, bytes] of answers) {
          const answer = decodeMessage(shape, bytes);
          if (answer !== null) decoded.set(node, answer);
        }
        resolve(decoded);
      }),
    );
  }

  /**
   * Serves requests that are JSON and match `shape`. Reports progress to the caller until `run` has a result,
   * which is sent as JSON unless it is bytes.
   */
  serve<Request>(kind: CallKind, shape: z.ZodType<Request>, run: (request: Request) => Promise<unknown>): void {
    this.#serveBy(kind, shape, (request, done) => void run(request).then(done));
  }

  /** The same without promises, so that it also runs within a seed of the simulator. */
  serveTask<Request>(kind: CallKind, shape: z.ZodType<Request>, run: (request: Request) => Task<unknown>): void {
    this.#serveBy(kind, shape, (request, done) => runTask(this.#clock, run(request), done));
  }

  #serveBy<Request>(
    kind: CallKind,
    shape: z.ZodType<Request>,
    run: (request: Request, done: (result: unknown) => void) => void,
  ): void {
    this.handle(kind, (bytes, { progress, answer }) => {
      const request = decodeMessage(shape, bytes);
      if (request === null) return;
      const timer = every(this.#clock, PROGRESS_MS, progress);
      run(request, (result) => {
        timer.cancel();
        answer(result instanceof Uint8Array ? result : encodeMessage(result));
      });
    });
  }

  /** Ends all calls with the answers that have come. */
  close(): void {
    this.#calls.close();
    this.#relay.listen("servers", null);
  }

  #receive(from: string, bytes: Uint8Array): void {
    const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const kind = KINDS[view[1] ?? -1];
    if (bytes.length < HEAD_BYTES || kind === undefined) return;
    const number = view.readUIntLE(2, 6);
    const body = bytes.subarray(HEAD_BYTES);
    if (view[0] === REQUEST) this.#serve(from, kind, number, body);
    else if (view[0] === ANSWER) this.#calls.onAnswer(from, number, body);
    else this.#calls.onProgress(from, number);
  }

  #serve(from: string, kind: CallKind, number: number, request: Uint8Array): void {
    const send = (form: number, body: Uint8Array): readonly string[] =>
      this.#relay.send("servers", [from], message(form, kind, number, body));
    const handler = this.#handlers.get(kind);
    if (handler === undefined)
      send(ANSWER, NOTHING); // the caller need not wait
    else {
      handler(request, { progress: () => send(PROGRESS, NOTHING), answer: (bytes) => send(ANSWER, bytes) });
    }
  }
}

function message(form: number, kind: CallKind, number: number, body: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafeSlow(HEAD_BYTES + body.length); // not a part of a larger buffer: it is sent without a copy
  bytes[0] = form;
  bytes[1] = KINDS.indexOf(kind);
  bytes.writeUIntLE(number, 2, 6);
  bytes.set(body, HEAD_BYTES);
  return bytes;
}
