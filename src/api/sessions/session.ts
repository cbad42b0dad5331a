/**
 * The connection of one client at a node. It bounds what the client can make the node hold: requests, their bytes, waits, and
 * replies that it does not read (R5). A client that breaks the protocol loses its connection, and nothing else happens.
 */
import { z } from "zod";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { isOptions } from "../../config/known-options.ts";
import { FrameQueue } from "../../net/frame-queue.ts";
import { FRAME_CLIENT, FRAME_DATA, FrameParser, type FrameReceiver } from "../../net/framing.ts";
import type { Wire, WireSink } from "../../net/sockets.ts";
import type { ClientLine, ClientPort, ClientRights } from "../../services/hosted-node.ts";
import { ruleOf } from "../calls/rules.ts";
import { WAIT_LIMITS } from "../errors.ts";
import {
  CLIENT_PROTOCOL,
  encodeReply,
  Fifo,
  type Flow,
  fits,
  flowOf,
  MOST_OPEN,
  NOTICE,
  type Notice,
  type Reply,
  REQUEST_HEAD,
  sentError,
  WINDOW,
} from "../client/protocol.ts";
import { Decoder, MOST_REQUEST_BYTES } from "../calls/values.ts";
import { NodeBackend } from "../node/node-backend.ts";
import type { OpenNode } from "../node/open-node.ts";
import { checked, ClientAnswers, isRequest } from "./answers.ts";
import { SessionChanges } from "./changes.ts";
import { NodeStates } from "./node-state.ts";
import { OldInput } from "./old-input.ts";

const MOST_HELLO_BYTES = 4096;
/** In beats of a second. A client asks for the state of its node at least that often. */
const [LOGIN_BEATS, SILENT_BEATS] = [10, 60];
/** No further request begins while so many bytes of replies wait. */
const CONGESTED_BYTES = 4 << 20;
/** A client that lets so many wait loses its connection. */
const MOST_UNREAD_BYTES = 256 << 20;
const CONGESTED_MS = 2;
/** So many requests run at first. Small replies raise that number, and large ones lower it. */
const FIRST_RUNNING = 16;
/** A tenth of those that a node takes. */
const MOST_ELEMENT_WAITS = 1000;
/** Waits have no window, and all can end at once. So a client fetches a larger value with `get`. */
const MOST_WAIT_BYTES = 8 << 10;
const LINGER_MS = 500;
const PROGRESS_BYTES = 64 << 10;

const helloShape = z.tuple([
  z.object({
    protocol: z.int(),
    cluster: z.string(),
    user: z.string().optional(),
    password: z.string().optional(),
    patienceMs: z.number().min(1).optional(),
  }),
]);

export interface SessionOwner {
  readonly open: OpenNode;
  isReady(): boolean;
  onLogin(session: Session): void;
  follow(session: Session, prefix: Key): void;
  unfollow(session: Session, prefix: Key, isLast: boolean): void;
  onGone(session: Session): void;
}

interface Request {
  readonly id: number;
  /** Counts the frames of the connection. */
  readonly number: number;
  readonly name: string;
  readonly values: readonly unknown[];
  readonly bytes: number;
  readonly flow: Flow;
  readonly abort: AbortController | undefined;
}

interface Window {
  requests: number;
  bytes: number;
  running: number;
  readonly waiting: Fifo<Request>;
}

const newWindow = (): Window => ({ requests: 0, bytes: 0, running: 0, waiting: new Fifo() });

export class Session implements WireSink, FrameReceiver {
  readonly changes: SessionChanges;
  readonly #wire: Wire;
  readonly #port: ClientPort;
  readonly #owner: SessionOwner;
  readonly #clock: Clock;
  readonly #parser = new FrameParser(this, MOST_HELLO_BYTES);
  readonly #frames: FrameQueue;
  readonly #states: NodeStates;
  readonly #windows = { calls: newWindow(), transactions: newWindow(), free: newWindow() };
  /** The requests that a signal can end. */
  readonly #waits = new Map<number, Request>();
  #elementWaits = 0;
  #state: "new" | "logging-in" | "open" | "ended" = "new";
  #client: { readonly backend: NodeBackend; readonly answers: ClientAnswers; readonly rights: ClientRights } | null =
    null;
  #mostRunning = FIRST_RUNNING;
  #congestion: TimerHandle | null = null;
  #silentBeats = 0;
  #bytesSinceFrame = 0;
  #onIdle: (() => void) | null = null;
  #onClosed = (): void => undefined;
  #leaving: Promise<void> | null = null;
  #frameCount = 0;
  readonly #old: OldInput;

  constructor(wire: Wire, port: ClientPort, owner: SessionOwner) {
    const { clock } = owner.open.node;
    this.#wire = wire;
    this.#port = port;
    this.#owner = owner;
    this.#clock = clock;
    this.#old = new OldInput(owner.open.node.clients);
    this.#states = new NodeStates(owner.open.node, port);
    this.#frames = new FrameQueue(wire, (run) => clock.defer(run));
    this.changes = new SessionChanges({
      clock,
      isCongested: () => this.#isCongested(),
      mayReport: () => this.#client?.answers.mayReport() === true,
      notify: (notice) => this.#send(NOTICE, notice),
    });
    wire.attach(this);
    this.#frames.add(FRAME_CLIENT, [new Uint8Array(0)]);
  }

  onConnected(): void {
    // The client has dialled.
  }

  onBytes(piece: Buffer): void {
    if (this.#state === "ended") return;
    if (this.#state === "open") this.#silentBeats = 0;
    this.#bytesSinceFrame += piece.length;
    const isOld = this.#old.noteStall(Infinity);
    const problem = this.#parser.push(piece);
    if (isOld) this.#old.endAt(this.#lastBegunFrame());
    if (problem !== null) this.cut();
    else if (this.#bytesSinceFrame >= PROGRESS_BYTES) {
      this.#bytesSinceFrame = 0;
      this.#send(NOTICE, ["alive"]); // the client's question for it waits behind a long request
    }
  }

  #lastBegunFrame(): number {
    return this.#frameCount + (this.#parser.isInFrame ? 1 : 0);
  }

  #noteStall(): void {
    this.#old.noteStall(this.#lastBegunFrame());
  }

  onBroken(): void {
    this.cut();
  }

  onRevoked(): void {
    void this.leave();
  }

  onClosed(): void {
    this.cut();
    this.#onClosed();
  }

  beat(): void {
    if (++this.#silentBeats > (this.#state === "open" ? SILENT_BEATS : LOGIN_BEATS)) this.cut();
    this.#noteStall();
    if (this.#client?.rights.areRulesCertain() === false) this.#checkWaits();
  }

  #checkWaits(): void {
    for (const { name, values, abort } of this.#waits.values()) {
      const refusal = this.#client?.answers.refusalOfWait(name, values) ?? null;
      if (refusal !== null) abort?.abort(refusal);
    }
  }

  onFrame(kind: number, payload: Uint8Array): boolean {
    this.#bytesSinceFrame = 0;
    this.#frameCount++;
    const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
    const decoder = new Decoder(bytes, REQUEST_HEAD, "request");
    const message = kind === FRAME_DATA ? messageOf(decoder) : null;
    if (message === null || (this.#state === "new") !== (message[0] === "hello") || this.#state === "logging-in")
      this.cut();
    else if (this.#state === "new") void this.#logIn(bytes.readUInt32LE(0), message[1]);
    else this.#take(bytes, message, decoder.abort);
    return this.#state !== "ended";
  }

  async #logIn(id: number, values: readonly unknown[]): Promise<void> {
    const { open } = this.#owner;
    const { clients } = open.node;
    this.#state = "logging-in";
    try {
      const [{ protocol, cluster, user, password = "", patienceMs = Infinity }] = checked(helloShape, values);
      this.#old.patienceMs = patienceMs;
      if (protocol !== CLIENT_PROTOCOL)
        throw new PlogError("FOREIGN", `the node speaks version ${CLIENT_PROTOCOL} to clients, not ${protocol}`);
      if (cluster !== clients.clusterId)
        throw new PlogError(
          "FOREIGN",
          `the node belongs to another cluster than ${JSON.stringify(cluster.slice(0, 64))}`,
        );
      await this.#states.prepare(this.#owner.isReady());
      const [credentials, line] = [user === undefined ? null : { user, password }, this.#line()];
      const rights = await clients.logIn({ credentials, port: this.#port, wire: this.#wire, line });
      if (this.#hasEnded()) {
        rights.leave();
        return;
      }
      const backend = new NodeBackend(open, { address: line.remoteAddress, user: rights.user }, MOST_WAIT_BYTES);
      backend.life.refusalOfWrite = () => {
        this.#noteStall();
        return this.#old.refusalInQueue();
      };
      const answers = new ClientAnswers(backend, rights, {
        follow: (prefix) => this.#owner.follow(this, prefix),
        unfollow: (prefix, isLast) => this.#owner.unfollow(this, prefix, isLast),
      });
      [this.#client, this.#state] = [{ backend, answers, rights }, "open"];
      this.#parser.setMaxPayload(MOST_REQUEST_BYTES);
      this.#owner.onLogin(this);
      this.#send(id, [false, this.#states.next(-1, this.#owner.isReady())]);
    } catch (error) {
      this.#send(id, [true, sentError(error)]);
      void this.#finish();
    }
  }

  #line(): ClientLine {
    return {
      remoteAddress: this.#wire.remoteAddress ?? "client",
      localAddress: this.#wire.localAddress ?? "node",
      onRightsChanged: () => this.#checkWaits(),
      dismiss: () => {
        this.#client?.answers.close(); // the gate refuses the rest of its transactions, so nothing waits for them
        void this.leave();
      },
      destroy: () => this.cut(),
    };
  }

  #hasEnded(): boolean {
    return this.#state === "ended";
  }

  #take(
    bytes: Buffer,
    [name, values]: readonly [string, readonly unknown[]],
    given: AbortController | undefined,
  ): void {
    const id = bytes.readUInt32LE(0);
    const traffic = this.#client?.rights.traffic;
    if (traffic !== undefined) {
      if (name !== "ping") traffic.requests++;
      traffic.receivedBytes += bytes.length;
    }
    let waits: boolean;
    try {
      if (isRequest(name)) checked(ruleOf(name).shape, values);
      waits = isRequest(name) && ruleOf(name).waits?.(values) === true;
    } catch (error) {
      this.#send(id, [true, sentError(error)]);
      return;
    }
    const abort = waits ? prepareWait(name, values, bytes.readUInt32LE(4), given) : undefined;
    const [number, flow] = [this.#frameCount, flowOf(name, waits)];
    const request: Request = { id, number, name, values, bytes: bytes.length, flow, abort };
    const window = this.#windows[request.flow];
    if (request.flow !== "free" && !fits(window, request.bytes)) this.cut();
    else if (request.flow === "free" && !this.#hasRoomFor(request))
      this.#send(id, [true, sentError(new PlogError("BUSY", WAIT_LIMITS.client, "not-applied"))]);
    else {
      window.requests++;
      window.bytes += request.bytes;
      window.waiting.push(request);
      this.#run(window);
    }
  }

  /** Waits leave room for the other free requests. */
  #hasRoomFor({ name, bytes, abort }: Request): boolean {
    const [window, share] = [this.#windows.free, abort === undefined ? 2 : 1];
    if (name === "structure" && this.#elementWaits >= MOST_ELEMENT_WAITS) return false;
    return window.requests < share * MOST_OPEN && window.bytes + bytes <= share * WINDOW.bytes;
  }

  /** True if requests and reports must wait. They are tried again soon. */
  #isCongested(): boolean {
    const mustWait = this.#wire.waitingBytes >= CONGESTED_BYTES || this.#client?.rights.isEarly() === true;
    if (!mustWait || this.#state === "ended") return false;
    this.#congestion ??= this.#clock.after(CONGESTED_MS * (1 + this.#silentBeats * 100), () => {
      this.#congestion = null;
      this.#noteStall();
      for (const window of Object.values(this.#windows)) this.#run(window);
      this.changes.flush();
    });
    return true;
  }

  #run(window: Window): void {
    const isFree = window === this.#windows.free;
    while (window.waiting.length > 0 && (isFree || (window.running < this.#mostRunning && !this.#isCongested()))) {
      const request = window.waiting.shift();
      if (request !== undefined) this.#begin(request, window);
    }
  }

  #begin(request: Request, window: Window): void {
    const { id, number, name, values, abort } = request;
    const elementWaits = abort !== undefined && name === "structure" ? 1 : 0;
    const end = (reply: Reply): void => {
      window.running--;
      window.requests--;
      window.bytes -= request.bytes;
      this.#elementWaits -= elementWaits;
      if (abort !== undefined) this.#waits.delete(id);
      this.#old.onEnded(number);
      const bytes = this.#send(id, reply);
      if (request.flow !== "free")
        this.#mostRunning = Math.max(
          2,
          Math.min(WINDOW.requests, this.#mostRunning + 1, Math.floor(WINDOW.bytes / bytes)),
        );
      if (window.waiting.length > 0) this.#noteStall();
      this.#run(window);
      if (this.#onIdle !== null && Object.values(this.#windows).every(({ running }) => running === 0)) this.#onIdle();
    };
    window.running++;
    this.#elementWaits += elementWaits;
    if (abort !== undefined) this.#waits.set(id, request);
    else if (name === "tx.end" || (isRequest(name) && ruleOf(name).writes(values))) this.#old.onBegun(number);
    this.#answer(request).then(
      (result) => end([false, result]),
      (error: unknown) =>
        end([
          true,
          sentError(abort?.signal.reason instanceof PlogError && !isUnknown(error) ? abort.signal.reason : error),
        ]),
    );
  }

  async #answer({ number, name, values, bytes }: Request): Promise<unknown> {
    if (name === "cancel") return this.#waits.get(Number(values[0]))?.abort?.abort();
    if (name === "ping") return this.#states.next(values[0], this.#owner.isReady());
    return await this.#client?.answers.answer(name, values, bytes, this.#old.refusalOf(number));
  }

  /** Returns the length of the message. */
  #send(id: number, message: Reply | Notice): number {
    if (this.#state === "ended") return 1;
    const bytes = encodeReply(id, message);
    if (this.#client !== null) this.#client.rights.traffic.sentBytes += bytes.length;
    if (this.#wire.waitingBytes > MOST_UNREAD_BYTES) this.cut();
    else this.#frames.add(FRAME_DATA, [bytes]);
    return bytes.length;
  }

  /** What the client sends from now on is refused, so that it asks another node, or logs in again. */
  leave(): Promise<void> {
    return (this.#leaving ??= this.#leave());
  }

  async #leave(): Promise<void> {
    this.#send(NOTICE, ["leaving"]);
    await this.#client?.backend.close(() => Promise.resolve());
    this.#client?.answers.close();
    if (Object.values(this.#windows).some(({ running }) => running > 0))
      await new Promise<void>((resolve) => (this.#onIdle = resolve));
    this.#send(NOTICE, ["closed"]);
    await this.#finish();
  }

  /** Sends what was written. Closing a socket with unread bytes would discard that. */
  async #finish(): Promise<void> {
    if (this.#state === "ended") return;
    this.#frames.flush();
    this.#forget();
    this.#wire.end();
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(LINGER_MS, resolve);
      this.#onClosed = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#wire.destroy();
  }

  cut(): void {
    this.#wire.destroy();
    if (this.#state !== "ended") this.#forget();
  }

  /** Requests that have begun go on, apart from waits. */
  #forget(): void {
    this.#state = "ended";
    this.#noteStall();
    this.#congestion?.cancel();
    this.#client?.rights.leave();
    for (const { waiting } of Object.values(this.#windows)) waiting.takeAll();
    this.#client?.answers.close();
    void this.#client?.backend.close(() => Promise.resolve());
    this.#owner.onGone(this);
  }
}

/** Null: the bytes are no request. */
function messageOf(decoder: Decoder): readonly [name: string, values: readonly unknown[]] | null {
  try {
    const message = decoder.decode();
    const [name, values]: readonly unknown[] = Array.isArray(message) ? (message as unknown[]) : [];
    return typeof name === "string" && Array.isArray(values) ? [name, values] : null;
  } catch {
    return null;
  }
}

function isUnknown(error: unknown): boolean {
  return error instanceof PlogError && error.outcome === "unknown";
}

/** Gives a wait a signal if it has none, and shortens it by the time that it has waited at other nodes. */
function prepareWait(
  name: string,
  values: readonly unknown[],
  waitedMs: number,
  given: AbortController | undefined,
): AbortController {
  const abort = given ?? new AbortController();
  if (name === "waitForChange") Reflect.set(values, 2, values[2] ?? abort.signal);
  const options: unknown = Array.isArray(values[2]) ? values[2].findLast(isOptions) : undefined;
  if (typeof options !== "object" || options === null) return abort;
  const { timeoutMs, signal }: { timeoutMs?: unknown; signal?: unknown } = options;
  if (typeof timeoutMs === "number" && timeoutMs > 0)
    Reflect.set(options, "timeoutMs", Math.max(1, timeoutMs - waitedMs));
  Reflect.set(options, "signal", signal ?? abort.signal);
  return abort;
}
