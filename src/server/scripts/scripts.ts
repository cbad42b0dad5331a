/** Runs the scripts of one server. It owns their texts, their thread, and a queue for each key in use. */
import { type Key, nodeKey } from "../../base/key.js";
import type { KeyService } from "../../replica/service.js";
import { type LiveValue, NO_EXPIRY } from "../../values/operation.js";
import { failure, failureOf, KeyQueue, LOST, type OperationCount } from "./key-queue.js";
import type { Run, ScriptCall, ScriptLine, ScriptReply, WorkerSettings } from "./protocol.js";
import { ScriptCache } from "./script-cache.js";
import { type RunAnswer, ScriptThread } from "./script-thread.js";

export interface ScriptRequest {
  readonly call: ScriptCall;
  /** The key that the script uses, if the caller knows it. */
  readonly key: Key | null;
  /** The script may use another key instead. */
  readonly mayUseOthers: boolean;
}

const UNDECLARED = failure(
  "CROSSKEY the script uses a key that it was not called with, and nothing was changed; name the key it uses as its only one",
);
/** Used for scripts without a key. No client can name it. */
const NO_KEY = nodeKey("script");
const ABSENT: LiveValue = { exists: false, kind: "string", value: new Uint8Array(0), version: 0, expiryMs: NO_EXPIRY };
/** A script that uses an unexpected key starts again on that key, at most this many times. */
const MAX_MOVES = 3;

export class Scripts {
  readonly cache = new ScriptCache();
  /** Called for each redis.log; the server sets it. */
  onLine: (line: ScriptLine) => void = () => undefined;
  readonly #thread: ScriptThread;
  readonly #operations: OperationCount;
  readonly #queues = new Map<Key, KeyQueue>();

  constructor(settings: () => WorkerSettings, requestMs: number, operations: OperationCount) {
    this.#operations = operations;
    this.#thread = new ScriptThread(settings, requestMs);
  }

  run(request: ScriptRequest, service: KeyService, done: (reply: ScriptReply) => void): void {
    this.#begin(request, service, performance.now(), 0, done);
  }

  #begin(
    request: ScriptRequest,
    service: KeyService,
    sinceMs: number,
    moves: number,
    done: (reply: ScriptReply) => void,
  ): void {
    const { call, key, mayUseOthers } = request;
    const finish = (reply: ScriptReply): void => {
      if (reply.kind !== "other-key") done(reply);
      else if (!mayUseOthers || moves === MAX_MOVES) done(UNDECLARED);
      else this.#begin({ ...request, key: reply.key }, service, sinceMs, moves + 1, done);
    };
    if (key === null) this.runWithoutKey(call, service, finish);
    else this.#queueOf(key, service).add({ call, sinceMs, done: finish });
  }

  #queueOf(key: Key, service: KeyService): KeyQueue {
    const present = this.#queues.get(key);
    if (present !== undefined) return present;
    const queue = new KeyQueue(key, {
      service,
      isLate: (sinceMs) => this.#thread.isLate(sinceMs),
      operations: this.#operations,
      run: (run) => new Promise((resolve) => this.#run(run, resolve)),
      onIdle: () => this.#queues.delete(key),
    });
    this.#queues.set(key, queue);
    return queue;
  }

  #run(run: Run, done: (answer: RunAnswer) => void): void {
    this.#thread.run(run, (answer) => {
      if ("lines" in answer) for (const line of answer.lines) this.onLine(line);
      done(answer);
    });
  }

  /** Runs a script that uses no key, or only compiles it. */
  runWithoutKey(call: ScriptCall, service: Pick<KeyService, "now">, done: (reply: ScriptReply) => void): void {
    this.#run({ key: NO_KEY, live: ABSENT, now: service.now(), calls: [call] }, (answer) =>
      done("replies" in answer ? (answer.replies[0] ?? LOST) : failureOf(answer)),
    );
  }

  close(): Promise<void> {
    return this.#thread.close();
  }
}
