/** Scripted joint commits in one group. The scene sees each of their messages between nodes, and can stop it. */
import { type Key, userKey } from "../../../../src/base/key.ts";
import { Random } from "../../../../src/base/random.ts";
import type { JointMessage } from "../../../../src/codec/joint.ts";
import { type Branch, NO_TERMS } from "../../../../src/executor/transactions/commits.ts";
import { isJoint } from "../../../../src/executor/transactions/way.ts";
import { TurnLoop } from "../../../../src/replica/loop/turn.ts";
import type { NodesOptions } from "../../../../src/sim/nodes.ts";
import { MemoryDisk } from "../../../../src/sim/store/memory-disk.ts";
import { loadKey } from "../../../../src/storage/loaded-key.ts";
import { IGNORE_REPLIES } from "../../../../src/values/keys.ts";
import type { Condition } from "../../../../src/values/operation.ts";
import type { RespValue } from "../../../support/reply.ts";
import { RespFailure } from "../../../support/resp.mjs";
import { bytes, text } from "../../model/value-model.ts";
import { all, around } from "../../swarm/mutants/replaced.ts";
import { attachServers, type SimulatedServer, type Words } from "../connections/server.ts";
import { NodesScene } from "../scene.ts";
import { checkVerdicts } from "./probes.ts";

export const [A, B, C, D] = [userKey("a"), userKey("b"), userKey("c"), userKey("d")];
const UNWRITTEN = { content: null, stamp: 0, position: 0 };
const PLAIN = { pages: [], hasLists: false, hasGuests: false, isDeclined: false };
/** Any request that nothing prevents ends within this time. */
export const AMPLE_MS = 300;

/** For a key that was never written. */
export function writes(key: Key, value = "new"): Branch {
  return { key, base: UNWRITTEN, next: { kind: "string", value: bytes(value), expiryMs: 0 } };
}

export function overwrites(key: Key, value = "new"): Branch {
  return { ...writes(key, value), isBlind: true };
}

export function reads(key: Key): Branch {
  return { key, base: UNWRITTEN, next: "unchanged" };
}

/** Commas separate the items of a list. */
export function textOf(reply: RespValue): string {
  if (reply instanceof RespFailure) return reply.message;
  if (Array.isArray(reply)) return reply.map(textOf).join();
  return typeof reply === "string" ? reply : JSON.stringify(reply);
}

export interface Letter {
  readonly from: string;
  readonly to: string;
  readonly message: JointMessage;
  /** Such as "n1>n2 hold", or "n2>n1 vote unfit". */
  readonly name: string;
}

/** The answer to a request, as soon as there is one. */
export interface Answer {
  text: string | null;
}

export class JointScene extends NodesScene {
  /** All messages that have arrived, also those that were stopped. */
  readonly letters: Letter[] = [];
  readonly stopped: Letter[] = [];
  readonly violations: string[] = [];
  /** Messages with such a name do not reach their replica. */
  stops: RegExp | null = null;
  readonly #loops = new Set<TurnLoop>();
  readonly #unpatch: () => void;
  #servers: SimulatedServer[] = [];
  #isDelivering = false;

  constructor(nodes = 3, options: Partial<NodesOptions> = {}) {
    super(nodes, options);
    const ignore = (): void => undefined;
    this.#unpatch = all(
      ...checkVerdicts({ report: (_checker, what) => this.violations.push(what), count: ignore, log: ignore }),
      around(TurnLoop, "noteStore", (noteStore, given, turns) => {
        this.#loops.add(turns);
        noteStore(...given);
      }),
      around(TurnLoop, "enqueueJoint", (enqueue, [from, message], turns) => {
        this.#loops.add(turns);
        if (this.#isDelivering || this.#passes(`n${from + 1}`, this.#nodeOf(turns), message)) enqueue(from, message);
      }),
    )();
    this.run(20); // right after its start, a single node declines joint commits
  }

  #nodeOf({ changing }: TurnLoop): string {
    return this.hosts.find(({ process }) => process?.opened?.node.groupKeys(0)?.changing === changing)?.id ?? "none";
  }

  #passes(from: string, to: string, message: JointMessage): boolean {
    const detail = "vote" in message ? ` ${message.vote}` : "testimony" in message ? ` ${message.testimony}` : "";
    const letter = { from, to, message, name: `${from}>${to} ${message.type}${detail}` };
    this.letters.push(letter);
    if (this.stops?.test(letter.name) !== true) return true;
    this.stopped.push(letter);
    return false;
  }

  /** That of the node's present process, for which it waits. */
  loopOf(id: string): TurnLoop {
    const find = (): TurnLoop | undefined => [...this.#loops].find((turns) => this.#nodeOf(turns) === id);
    if (find() === undefined) this.until(`${id} serves`, () => find() !== undefined);
    return find() as TurnLoop; // `until` throws otherwise
  }

  /** The replica gets the message, also if it has restarted since. */
  hand({ from, to, message }: Omit<Letter, "name">): void {
    const loop = this.loopOf(to);
    this.#isDelivering = true;
    this.enter(this.host(to), () => loop.enqueueJoint(Number(from.slice(1)) - 1, message));
    this.#isDelivering = false;
  }

  /** The stopped messages with such a name arrive late. */
  deliver(names: RegExp): void {
    for (const letter of this.stopped.filter(({ name }) => names.test(name))) this.hand(letter);
  }

  /** The name of the first such message, for which it waits. */
  arrival(names: RegExp): string {
    const find = (): Letter | undefined => this.letters.find(({ name }) => names.test(name));
    this.until(`${names.source} arrives`, () => find() !== undefined);
    return find()?.name ?? "";
  }

  #begin(id: string, ask: (node: ReturnType<NodesScene["node"]>, end: (text: string) => void) => void): Answer {
    const answer: Answer = { text: null };
    this.enter(this.host(id), (node) => ask(node, (given) => (answer.text = given)));
    return answer;
  }

  /** No intents follow if the commit is "declined". */
  commit(id: string, branches: readonly Branch[] = [writes(A), writes(B)], deadlineTick = Infinity, ageMs = 0): Answer {
    return this.#begin(id, ({ commits }, end) => {
      const chosen = commits.chooseWay({ ...PLAIN, branches });
      const choice = isJoint(chosen) ? chosen : { ...chosen, way: "joint" as const };
      commits.commit(branches, ageMs, deadlineTick, ({ status }) => end(status), { ...NO_TERMS, choice });
    });
  }

  /** Like `get`, but does not wait. */
  read(id: string, key: Key): Answer {
    return this.#begin(id, (node, end) => {
      const onRead: typeof IGNORE_REPLIES.onRead = (_tag, outcome) =>
        end(outcome.status !== "ok" ? outcome.status : outcome.found ? text(outcome.value) : "absent");
      node.read(key, { ...IGNORE_REPLIES, onRead }, 0);
    });
  }

  /** Like `set`, but does not wait. */
  write(id: string, key: Key, condition: Condition = { kind: "none" }): Answer {
    const operation = { kind: "set", value: bytes("plain"), expiryMs: 0, condition, returnOld: false } as const;
    return this.#begin(id, (node, end) =>
      node.write(key, operation, { ...IGNORE_REPLIES, onWrite: (_tag, { status }) => end(status) }, 0),
    );
  }

  /** Gives each node a Redis server, for `command`. */
  serve(): void {
    this.#servers = attachServers(this, new Random(1));
  }

  server(id: string): SimulatedServer {
    const server = this.#servers.find(({ nodeId }) => nodeId === id);
    if (server === undefined) throw new Error(`${id} has no server`);
    return server;
  }

  command(id: string, ...words: Words): Answer {
    return this.#begin(id, (_node, end) => this.server(id).talk([[words]], ([reply = null]) => end(textOf(reply))));
  }

  answerOf(answer: Answer): string {
    this.until("a request is answered", () => answer.text !== null);
    return answer.text ?? "";
  }

  /** Answers with "waited, " first if that needs the messages that are stopped now. From then on, all pass. */
  afterWait(answer: Answer, ms = AMPLE_MS): string {
    this.run(ms);
    const hasWaited = answer.text === null;
    this.stops = null;
    return `${hasWaited ? "waited, " : ""}${this.answerOf(answer)}`;
  }

  restart(id: string): void {
    this.kill(this.host(id));
    this.#reopen(id);
  }

  loseDisk(id: string): void {
    this.wipe(this.host(id));
    this.#reopen(id);
  }

  /** Closes the node in good order, and ends its process. */
  stop(id: string): void {
    const host = this.host(id);
    let isClosed = false;
    this.enter(host, (node) => node.close(() => (isClosed = true)));
    this.until(`${id} is closed`, () => isClosed);
    this.kill(host);
  }

  /** Copies the files of a node. Returns a function that starts the node on that copy, which it recognizes as one. */
  copyFiles(id: string): () => void {
    const host = this.host(id);
    const copy = host.disk.copy();
    if (!(copy instanceof MemoryDisk)) throw new Error("only a disk in memory counts its copies");
    copy.timesCopied++;
    return () => {
      this.kill(host);
      host.disk = copy;
      this.#reopen(id);
    };
  }

  #reopen(id: string): void {
    const host = this.host(id);
    this.start(host);
    this.until(`${id} serves`, () => host.process?.opened?.node.stats().state === "serving");
  }

  hasRecord(id: string, key: Key): boolean {
    const store = this.host(id).process?.store ?? null;
    return store !== null && loadKey(store, key).slots > 0;
  }

  /** The number of commits that the node remembers. */
  remembered(id: string): number {
    return this.node(id).stats().jointRemembered;
  }

  override end(): void {
    this.#unpatch();
    super.end();
  }
}

/** Plays a scene, and ends it. */
export function playScene<Scene extends JointScene, T>(scene: Scene, play: (scene: Scene) => T): T {
  try {
    const result = play(scene);
    if (scene.violations.length > 0) throw new Error(scene.violations.join());
    return result;
  } finally {
    scene.end();
  }
}

export function inScene<T>(play: (scene: JointScene) => T, nodes?: number, options?: Partial<NodesOptions>): T {
  return playScene(new JointScene(nodes, options), play);
}
