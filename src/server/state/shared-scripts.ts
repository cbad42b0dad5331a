/**
 * Makes the caches of scripts of all nodes look like one. A node sends each new script to the others, copies theirs after its
 * start, and asks them before it says NOSCRIPT. As in Redis, scripts are not stored: they end when all nodes stop at once.
 */
import { z } from "zod";
import type { TimerHandle } from "../../base/clock.ts";
import { type ScriptCache, shaOf } from "../../redis/scripts/script-cache.ts";
import { decodeMessage, encodeMessage } from "../../services/common/node-message.ts";
import type { Services } from "../../services/services.ts";

const SILENCE_MS = 1000;
/** For a node that was silent last time. */
const SHORT_SILENCE_MS = 50;
/** Pauses between the tries to copy the scripts of a node. */
const [FIRST_RETRY_MS, LAST_RETRY_MS] = [25, 2000];
/** A message takes no further script beyond these. */
const MESSAGE_BYTES = 256 << 10;
const MESSAGE_SHAS = 4096;

const scriptShape = z.object({ base64: z.string(), isLoaded: z.boolean() });
const requestShape = z.discriminatedUnion("call", [
  z.object({ call: z.literal("add"), scripts: z.array(scriptShape) }),
  z.object({ call: z.literal("get"), shas: z.array(z.string()) }),
  z.object({ call: z.literal("list"), after: z.string() }),
  z.object({ call: z.literal("flush") }),
]);
/** `shas`: a page of the list, or the scripts that the node has and that did not fit. */
const answerShape = z.object({ scripts: z.array(scriptShape), shas: z.array(z.string()) });
type Request = z.infer<typeof requestShape>;
type Answer = z.infer<typeof answerShape>;

const NOTHING: Answer = { scripts: [], shas: [] };

export interface Lookup {
  /** By SHA-1. */
  readonly texts: ReadonlyMap<string, Uint8Array>;
  /** "certain": most nodes have answered. "unanswered": they run, but did not. "cut-off": they cannot be reached. */
  readonly absence: "certain" | "unanswered" | "cut-off";
}

type Peers = Pick<Services, "calls" | "clock" | "others" | "service">;

export class SharedScripts {
  readonly #cache: ScriptCache;
  #peers: Peers | null = null;
  readonly #silent = new Set<string>();
  /** The nodes whose scripts are copied, or being copied. */
  readonly #copied = new Set<string>();
  #timer: TimerHandle | null = null;
  /** An answer from before a SCRIPT FLUSH must not bring scripts back. */
  #flushes = 0;

  constructor(cache: ScriptCache) {
    this.#cache = cache;
  }

  attach(peers: Peers): void {
    this.#peers = peers;
    peers.calls.handle("scripts", (bytes, { answer }) => {
      const request = decodeMessage(requestShape, bytes);
      if (request !== null) answer(encodeMessage(this.#serve(request)));
    });
    this.#copyAll(peers, FIRST_RETRY_MS);
  }

  close(): void {
    this.#timer?.cancel();
    this.#peers = null;
  }

  /** Sends scripts of the cache to the other nodes. Here and below, `done` may be called at once. */
  share(shas: readonly string[], done: () => void): void {
    const { scripts, shas: rest } = this.#pack(shas);
    this.#askAll({ call: "add", scripts }, () => (rest.length > 0 ? this.share(rest, done) : done()));
  }

  flush(done: () => void): void {
    this.#serve({ call: "flush" });
    this.#askAll({ call: "flush" }, done);
  }

  /** Asks the other nodes for scripts, and adds them to the cache. */
  lookUp(shas: ReadonlySet<string>, done: (lookup: Lookup) => void): void {
    const others = this.#peers?.others() ?? [];
    const reachable = this.#reachable();
    const asked = this.#awaited();
    const isMajority = (count: number): boolean => 2 * (count + 1) > others.length + 1;
    const texts = new Map<string, Uint8Array>();
    let [left, answered, isDone] = [asked.length + 1, 0, false];
    const end = (hasAnswered: boolean): void => {
      if (hasAnswered) answered++;
      if (isDone || (--left > 0 && texts.size < shas.size)) return;
      isDone = true;
      done({
        texts,
        absence: isMajority(answered) ? "certain" : isMajority(reachable.length) ? "unanswered" : "cut-off",
      });
    };
    for (const node of asked)
      this.#fetch(
        node,
        [...shas].filter((sha) => sha.length === 40),
        texts,
        end,
      );
    end(false);
  }

  #serve(request: Request): Answer {
    switch (request.call) {
      case "get":
        return this.#pack(request.shas);
      case "list":
        return {
          scripts: [],
          shas: this.#cache.shas
            .filter((sha) => sha > request.after)
            .sort()
            .slice(0, MESSAGE_SHAS),
        };
      case "add":
        this.#unpack(request.scripts, new Map());
        return NOTHING;
      case "flush":
        this.#flushes++;
        this.#cache.clear();
        return NOTHING;
    }
  }

  #pack(shas: readonly string[]): Answer {
    const answer: Answer = { scripts: [], shas: [] };
    let bytes = 0;
    for (const { sha, text, isLoaded } of shas.flatMap((one) => this.#cache.find(one) ?? [])) {
      if (bytes > MESSAGE_BYTES) answer.shas.push(sha);
      else answer.scripts.push({ base64: Buffer.from(text).toString("base64"), isLoaded });
      bytes += text.length;
    }
    return answer;
  }

  #unpack(scripts: Answer["scripts"], texts: Map<string, Uint8Array>): void {
    for (const { base64, isLoaded } of scripts) {
      const text = Buffer.from(base64, "base64");
      const sha = shaOf(text);
      texts.set(sha, this.#cache.add({ sha, text, isLoaded, isShared: true }));
    }
  }

  #fetch(node: string, shas: string[], texts: Map<string, Uint8Array>, done: (hasAnswered: boolean) => void): void {
    const flushes = this.#flushes;
    this.#ask(node, { call: "get", shas }, (answer) => {
      if (answer !== null && flushes === this.#flushes) this.#unpack(answer.scripts, texts);
      if (answer === null || answer.shas.length === 0 || answer.shas.length >= shas.length) done(answer !== null);
      else this.#fetch(node, answer.shas, texts, done);
    });
  }

  /** A node that was out of reach may have got scripts meanwhile, so it is asked again. */
  #copyAll(peers: Peers, pauseMs: number): void {
    const reachable = new Set(this.#reachable());
    for (const node of this.#copied) if (!reachable.has(node)) this.#copied.delete(node);
    for (const node of reachable) if (!this.#copied.has(node)) this.#copy(node, "");
    this.#timer = peers.clock.after(pauseMs, () =>
      this.#copyAll(peers, Math.min(pauseMs + FIRST_RETRY_MS, LAST_RETRY_MS)),
    );
  }

  #copy(node: string, after: string): void {
    this.#copied.add(node);
    this.#ask(node, { call: "list", after }, (page) => {
      const missing = page?.shas.filter((sha) => this.#cache.find(sha) === undefined) ?? [];
      const next = (hasAnswered: boolean): void => {
        const last = page?.shas[MESSAGE_SHAS - 1];
        if (hasAnswered && last !== undefined) this.#copy(node, last);
      };
      if (missing.length === 0) next(page !== null);
      else this.#fetch(node, missing, new Map(), next);
    });
  }

  #reachable(): readonly string[] {
    const peers = this.#peers;
    return peers?.others().filter((node) => peers.service.isReachable(node)) ?? [];
  }

  /** A node that seems to be down is awaited once, because it may only be slow. */
  #awaited(): readonly string[] {
    const peers = this.#peers;
    return peers?.others().filter((node) => !this.#silent.has(node) || peers.service.isReachable(node)) ?? [];
  }

  #askAll(request: Request, done: () => void): void {
    const awaited = new Set(this.#awaited());
    if (awaited.size === 0) done();
    for (const node of this.#peers?.others() ?? []) {
      this.#ask(node, request, () => {
        if (awaited.delete(node) && awaited.size === 0) done();
      });
    }
  }

  /** A node inside a program has no scripts, and answers with no bytes. */
  #ask(node: string, request: Request, done: (answer: Answer | null) => void): void {
    const isDoubted = this.#silent.has(node) && request.call !== "list";
    if (this.#peers === null) done(null);
    this.#peers?.calls.ask(
      "scripts",
      [node],
      encodeMessage(request),
      isDoubted ? SHORT_SILENCE_MS : SILENCE_MS,
      (answers) => {
        const bytes = answers.get(node);
        if (bytes !== undefined) this.#silent.delete(node);
        else {
          this.#silent.add(node);
          this.#copied.delete(node);
        }
        done(bytes === undefined ? null : (decodeMessage(answerShape, bytes) ?? NOTHING));
      },
    );
  }
}
