/**
 * One client connection: it reads commands from the socket, plans them and writes the replies. The pipeline executes
 * the plans and keeps the order of replies.
 *
 * The connection pauses the socket in three cases: a command must wait, too many replies are pending, or the client
 * does not read its replies. Before that, it reads a bounded
 * amount ahead. Further input shows that the client sends without waiting for replies. If the unread replies and
 * messages exceed their limit, the connection closes. Acknowledged writes are not affected.
 *
 * If the client goes away, the commands that have arrived are still carried out, and their replies are dropped.
 */
import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import type { ByteStream } from "../../net/byte-stream.js";
import type { Command } from "../../redis/plans/command-table.js";
import { error } from "../../redis/plans/data-plan.js";
import type { Audience, Delivery } from "../../services/notifications/subscriptions.js";
import type { Dispatcher, Session } from "../commands/dispatch.js";
import { OK, type PendingPlan, type Plan } from "../calls/plan.js";
import { Transaction } from "../commands/transactions.js";
import { showMonitors } from "../state/monitors.js";
import { noteSlow } from "../state/slow-log.js";
import { RespParser } from "../../redis/resp/resp-parser.js";
import type { Flushable, ServerContext } from "../state/server-context.js";
import type { User } from "../state/users.js";
import { Backlog } from "./backlog.js";
import type { RedisMode, ReplyMode, Watch } from "../state/client.js";
import type { HeldConnection } from "../state/input-share.js";
import { encodeMessage, MessageQueue } from "./messages.js";
import { Pipeline, type PipelineOwner } from "./pipeline.js";
import type { CommandOrderName } from "../../config/server-config.js";
import { FailurePause, type PauseOwner } from "./failure-pause.js";
import type { Key } from "../../base/key.js";
import { blockingCommands, forbiddenSubscriptions, mayStay } from "./revocation.js";
import type { Tracker } from "../state/tracker.js";
import { WrittenKeys } from "../state/written-keys.js";

/**
 * open: reads commands. draining: answers the commands it has read. ended: has sent everything and closed its side.
 * closed: the socket is closed.
 */
type Phase = "open" | "draining" | "ended" | "closed";

/** Limit of the input that is read ahead, for one connection and for all. */
const READ_AHEAD_BYTES = 1024 * 1024;
const ALL_READ_AHEAD_BYTES = 64 * 1024 * 1024;
/** The limit while the node is overloaded. */
const QUEUED_READ_AHEAD_BYTES = 64 * 1024;

export class Connection implements Session, Flushable, HeldConnection, PipelineOwner, PauseOwner {
  readonly id: number;
  readonly audience: Audience;
  readonly mode: RedisMode;
  readonly remoteAddress: string;
  readonly connectedAtMs = Date.now();
  readonly connectedTick: number;
  resp3 = false;
  replyMode: ReplyMode = "on";
  chosenOrder: CommandOrderName | null = null;
  readonly #serverOrder: CommandOrderName;
  name = "";
  libName = "";
  libVersion = "";
  lastCommand = "NULL";
  database = 0;
  user: User | null;
  watch: Watch | null = null;
  transaction: Transaction | null = null;
  command: Command | null = null;
  knowsCluster: boolean;
  tracker: Tracker | null = null;
  readonly writtenKeys: WrittenKeys;
  /** The rights under which the client has filled its cache. */
  #cachedUnder: User["rights"] | undefined;
  readonly #messages: MessageQueue;
  readonly #context: ServerContext;
  readonly #dispatcher: Dispatcher;
  readonly #stream: ByteStream;
  readonly #socket: Socket;
  readonly #onGone: (connection: Connection) => void;
  readonly #parser: RespParser;
  readonly #pipeline: Pipeline;
  /** The plan of the present command, while it waits for earlier ones. */
  #plan: Plan | null = null;
  #phase: Phase = "open";
  #isScheduled = false;
  /** Commands wait for an event that calls `#pump` again. */
  #isStopped = false;
  /** The reason is `#mustStop`, which can end without an event. */
  #isAtLimit = false;
  /** The socket is not read. */
  #isPaused = false;
  /** Further input is ignored. Commands that have arrived are executed. */
  #isInputOver = false;
  /** The input ends as soon as the client is between two requests. */
  #isLeaving = false;
  /** The socket is closed. */
  #isClientGone = false;
  /** The server has closed it, so waiting commands are dropped. */
  #isDestroyed = false;
  #failurePause: FailurePause | null = null;
  readonly #backlog: Backlog;
  /** Input waits for this connection's share of the event loop. */
  #isHeld = false;
  /** This connection's part of the server's total of unfinished input. */
  #partialBytes = 0;
  #commands = 0;
  #lastInputUs = 0;
  #sentBytes = 0;
  #lastOutputMs = Date.now();
  /** When output was last seen waiting. A client that still reads a reply is neither idle nor late with closing. */
  #sendingMs = 0;
  #endedMs = 0;

  constructor(
    id: number,
    audience: Audience,
    stream: ByteStream,
    context: ServerContext,
    dispatcher: Dispatcher,
    onGone: (connection: Connection) => void,
  ) {
    this.id = id;
    this.audience = audience;
    this.mode = audience === "cluster" || audience === "sentinel" ? audience : (context.config.mode ?? "cluster");
    this.knowsCluster = audience === "cluster";
    this.#serverOrder = context.settings.parameters["command-order"];
    this.#context = context;
    this.#lastInputUs = context.nowUs();
    this.#dispatcher = dispatcher;
    this.connectedTick = context.clock.tick();
    this.writtenKeys = new WrittenKeys(this.connectedTick);
    const { socket } = stream;
    this.#stream = stream;
    this.#socket = socket;
    this.remoteAddress = `${socket.remoteAddress ?? context.config.unixSocket ?? "?"}:${String(socket.remotePort ?? 0)}`;
    this.#onGone = onGone;
    this.user = context.users.initial;
    this.#cachedUnder = this.user?.rights;
    const { parser, unauthenticatedParser } = context.limits;
    this.#parser = new RespParser(this.user === null ? unauthenticatedParser : parser);
    this.#pipeline = new Pipeline(context, this, this.#parser);
    this.#messages = new MessageQueue(context.clock, () => this.#schedule());
    this.#backlog = new Backlog(context.config.timeouts.requestMs);
    stream.onBytes = (chunk, isBorrowed) => this.#receive(chunk, isBorrowed);
    stream.onEnd = () => this.end();
    stream.onSent = () => this.flush();
    socket.on("error", () => {
      // "close" follows and cleans up; the reason changes nothing.
    });
    socket.on("close", () => this.onSocketClosed());
  }

  get lastInputMs(): number {
    return Date.now() - Math.ceil((this.#context.nowUs() - this.#lastInputUs) / 1000);
  }

  get localAddress(): string {
    return `${this.#socket.localAddress ?? this.#context.config.unixSocket ?? "?"}:${String(this.#socket.localPort ?? 0)}`;
  }

  get pendingInputBytes(): number {
    return this.#parser.pendingBytes;
  }

  get pendingOutputBytes(): number {
    return this.#pipeline.heldBytes + this.#messages.bytes + this.#stream.waitingBytes;
  }

  get pendingReplies(): number {
    return this.#pipeline.pendingReplies;
  }

  /** Some command has not taken effect yet. */
  get hasWork(): boolean {
    return this.#hasWork() && (this.#pipeline.hasWork || this.#isStopped || this.#isHeld);
  }

  get queuedReplies(): number {
    return this.#pipeline.queuedReplies;
  }

  get isEnding(): boolean {
    return this.#phase !== "open" || this.#isInputOver || this.#isDestroyed;
  }

  get queuedCommands(): number | null {
    return this.transaction?.queued.length ?? null;
  }

  get subscriptions(): number {
    return this.#context.feed.subscriptions.count(this);
  }

  get patterns(): number {
    return this.#context.feed.subscriptions.countOf(this, "pattern");
  }

  get shardChannels(): number {
    return this.#context.feed.subscriptions.countOf(this, "shard");
  }

  get visibleKeys(): readonly string[] | undefined {
    return this.user === null ? [] : this.user.rights.visibleKeys(this.database);
  }

  mayRead(key: Key): boolean {
    return this.user?.rights.mayRead(key) === true;
  }

  get isMonitor(): boolean {
    return this.#context.monitors.has(this);
  }

  get isBlocked(): boolean {
    return this.#pipeline.work.isBlocked;
  }

  get mayBlock(): boolean {
    const plan = this.#plan;
    return (plan?.kind === "program" && plan.timeoutMs !== null) || blockingCommands(this.#pipeline.replies).length > 0;
  }

  // ---- changes by commands

  unblock(reply: "timeout" | "error"): void {
    this.#pipeline.work.unblock(reply);
  }

  get order(): CommandOrderName {
    return this.chosenOrder ?? this.user?.rules.order ?? this.#serverOrder;
  }

  authenticateAs(user: User | null): void {
    this.user = user;
    this.#checkCache();
    const { monitors, feed, users } = this.#context;
    if (!users.mayRun(user, "monitor")) monitors.delete(this);
    for (const [kind, name] of forbiddenSubscriptions(this, this.#context)) feed.subscriptions.remove(this, kind, name);
    const { parser, unauthenticatedParser } = this.#context.limits;
    this.#parser.limits = user === null ? unauthenticatedParser : parser;
  }

  onUsersChanged(): void {
    const { user } = this;
    if (user === null) return;
    this.#checkCache();
    const waiting = this.#plan === null || this.command === null ? [] : [{ command: this.command, args: this.#parser }];
    if (mayStay(this, user, [...waiting, ...blockingCommands(this.#pipeline.replies)], this.#context)) return;
    // The client that has made the change still gets its reply.
    if (this.lastCommand.startsWith("acl|") && this.pendingReplies > 0) this.quit();
    else this.destroy();
  }

  /** BCAST no longer names the keys that new rules hide. */
  #checkCache(): void {
    if (this.#cachedUnder !== this.user?.rights) this.#context.tracking.invalidateAll(this);
    this.#cachedUnder = this.user?.rights;
  }

  beginTransaction(): void {
    this.transaction = new Transaction(this.database);
  }

  endTransaction(): void {
    this.transaction?.release(this.#context);
    this.transaction = null;
    this.watch = null;
  }

  quit(): void {
    this.#phase = "draining";
  }

  destroy(): void {
    this.#isDestroyed = true;
    this.#socket.destroy();
    if (this.#isClientGone) this.#gone();
  }

  push(bytes: Uint8Array): boolean {
    if (this.#isDestroyed || this.#phase === "ended" || this.#phase === "closed") return false;
    this.#messages.add(bytes);
    this.onReady();
    return !this.#isDestroyed;
  }

  wake(): void {
    this.#schedule();
  }

  deliver(delivery: Delivery): void {
    if (!this.#isDestroyed && !this.push(encodeMessage(delivery, this)) && this.#phase === "open") this.onMissed();
  }

  onMissed(): void {
    this.#context.counters.notificationsMissed++;
    this.destroy();
  }

  // ---- input

  #receive(chunk: Buffer, isBorrowed: boolean): void {
    this.#context.counters.inputBytes += chunk.length;
    if (this.#phase !== "open" || this.#isInputOver) return;
    const nowUs = this.#context.nowUs();
    this.#lastInputUs = nowUs;
    this.#failurePause?.onInput(chunk.length);
    this.#parser.feed(isBorrowed ? this.#copyOf(chunk) : chunk);
    if (this.#isHeld) return;
    if (this.#isStopped) {
      this.#backlog.onInput(nowUs);
      this.#pause(!this.#readsAhead());
    } else if (this.#context.inputShare.take(this, nowUs)) this.release(nowUs);
    else {
      this.#isHeld = true;
      this.#pause(true);
    }
  }

  /**
   * A small copy usually lies in Node's pool, and keeps 8 KiB of it in memory. Further chunks of an unfinished command
   * get memory of their own, because the limits for unfinished input count only their bytes.
   */
  #copyOf(chunk: Buffer): Buffer {
    const { length } = chunk;
    const copy = this.#parser.hasIncompleteCommand ? Buffer.allocUnsafeSlow(length) : Buffer.allocUnsafe(length);
    copy.set(chunk);
    return copy;
  }

  release(nowUs?: number): void {
    this.#isHeld = false;
    if (this.#phase === "closed") return;
    this.#pump(nowUs);
    this.#send();
  }

  /** Runs commands until the input ends or a command must wait. */
  #pump(nowUs = this.#context.nowUs()): void {
    const context = this.#context;
    const parser = this.#parser;
    const pipeline = this.#pipeline;
    pipeline.arrivedUs = nowUs;
    context.admission.adapt(pipeline.arrivedUs);
    let mustStop = false;
    while (this.#phase === "open") {
      mustStop = this.#mustStop();
      if (mustStop) break;
      if (!pipeline.isWaiting) {
        const result = parser.next();
        if (result === "more") {
          this.#onCaughtUp();
          break;
        }
        if (result === "error") {
          this.#protocolError(parser.error);
          break;
        }
      }
      this.#run();
      if (pipeline.isWaiting) break;
    }
    this.#accountInput();
    this.#isAtLimit = mustStop;
    this.#isStopped = (mustStop || pipeline.isWaiting) && this.#phase === "open";
    if (pipeline.isQueued) this.#backlog.begin(pipeline.arrivedUs);
    this.#pause(this.#isStopped && !this.#readsAhead());
  }

  /** All commands that have arrived were begun. */
  #onCaughtUp(): void {
    this.#backlog.end();
    this.#pipeline.isRefusing = false;
    if (this.#isLeaving && !this.#parser.hasIncompleteCommand && this.transaction === null && this.watch === null)
      this.#isInputOver = true;
    if (this.#isInputOver) this.#phase = "draining";
  }

  /** Only reading shows that a client has gone, and what the kernel still holds at that time is lost. */
  #readsAhead(): boolean {
    const own = this.#pipeline.isQueued ? QUEUED_READ_AHEAD_BYTES : READ_AHEAD_BYTES;
    const most = Math.min(own, ALL_READ_AHEAD_BYTES / Math.max(1, this.#context.clients.size));
    return !this.#isInputOver && this.#parser.pendingBytes < most;
  }

  /** The node can take this connection's next commands. */
  onAdmitted(): void {
    const { admission } = this.#context;
    if (admission.isShedding && this.#backlog.isStale(this.#context.nowUs())) this.#pipeline.isRefusing = true;
    if (this.#phase === "open" && !this.#isHeld) this.#pump();
    this.#send();
  }

  /** Pending commands or unsent replies block further commands. */
  #mustStop(): boolean {
    const { limits, out } = this.#context;
    const { isFull, order } = this.#pipeline;
    return isFull || order.hasBarrier || this.pendingOutputBytes + out.length > limits.softOutputBytes;
  }

  /** Runs the parser's present command, or keeps its plan while it waits for earlier ones. */
  #run(): void {
    const context = this.#context;
    const pipeline = this.#pipeline;
    // A message must not follow the reply of an UNSUBSCRIBE.
    if (this.#messages.bytes > 0 && pipeline.isEmpty) this.#messages.writeTo(context.out);
    const isSilent = this.replyMode === "off" || this.replyMode === "skipping";
    const plan = this.#plan ?? this.#dispatcher.plan(this, this.#parser, pipeline.isEmpty);
    const { command } = this;
    // Nobody would get the value.
    const isInVain = this.#isClientGone && plan?.kind === "read";
    const hasBegun = isInVain ? pipeline.begin(OK, null, true) : pipeline.begin(plan, command, isSilent);
    this.#plan = hasBegun ? null : plan;
    if (!hasBegun) return;
    this.#commands++;
    if (this.tracker !== null) context.tracking.onCommand(this, this.tracker, command, this.#parser);
    context.counters.commands++;
    if (command !== null) {
      if (context.monitors.size > 0) showMonitors(this, this.#parser, command, context);
      command.calls++;
    }
    if (this.replyMode === "skipping") this.replyMode = "on";
    else if (this.replyMode === "skip") this.replyMode = "skipping";
  }

  #protocolError(message: string): void {
    this.#context.counters.protocolErrors++;
    this.#phase = "draining";
    this.#pipeline.begin(error(`ERR ${message}`), null, false);
  }

  /** Releases consumed input, and reports the rest to the server's total. */
  #accountInput(): void {
    const context = this.#context;
    if (this.#pipeline.isWaiting && this.#phase === "open") return;
    this.#parser.release();
    const pending = this.#phase === "open" ? this.#parser.pendingBytes : 0;
    context.partialBytes += pending - this.#partialBytes;
    this.#partialBytes = pending;
    if (pending > 0 && context.partialBytes > context.limits.maxPartialBytes) {
      this.#protocolError("Protocol error: too many unfinished commands on this server");
    }
  }

  #pause(wanted: boolean): void {
    if (wanted === this.#isPaused) return;
    this.#isPaused = wanted;
    if (wanted) this.#stream.pause();
    else this.#stream.resume();
  }

  // ---- output

  onSlow(plan: PendingPlan, command: Command, durationUs: number): void {
    const keys = "keys" in plan ? plan.keys : "key" in plan ? [plan.key] : [];
    noteSlow(this.#context, this, command, keys, durationUs);
  }

  onReady(): void {
    if (this.pendingOutputBytes > this.#context.limits.maxOutputBytes && !this.#isDestroyed) {
      this.#context.counters.outputOverruns++;
      this.destroy();
    }
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#context.schedule(this);
  }

  flush(nowUs = this.#context.nowUs()): void {
    this.#isScheduled = false;
    if (this.#phase === "closed") return;
    const { out, limits } = this.#context;
    const maxBytes = limits.softOutputBytes - this.#stream.waitingBytes;
    if (this.tracker === null && this.#messages.bytes === 0) this.#pipeline.render(out, maxBytes, nowUs);
    else this.#renderWithMessages(maxBytes, nowUs);
    if (this.#phase === "open" && (this.#isStopped || this.#isInputOver) && !this.#isHeld) this.#pump();
    this.#send();
  }

  /** The client may act on a reply before it reads the next one, so each is followed by the invalidations that are due. */
  #renderWithMessages(maxBytes: number, nowUs: number): void {
    const { out, tracking } = this.#context;
    if (this.tracker !== null) tracking.beforeReplies(this.tracker);
    while (this.#pipeline.isReady && out.length < maxBytes) {
      this.#pipeline.render(out, out.length + 1, nowUs);
      this.tracker?.release();
      this.#messages.writeTo(out);
    }
  }

  #send(): void {
    const { out, counters } = this.#context;
    const pipeline = this.#pipeline;
    this.tracker?.release();
    if (this.#messages.bytes > 0 && !(pipeline.mayCauseMessages && this.#messages.wait())) this.#messages.writeTo(out);
    counters.outputBytes += out.length;
    if (pipeline.order.hasFailed && this.#phase === "open")
      this.#failurePause ??= new FailurePause(this.#context.clock, this, this.#context.limits.maxOutputBytes / 2);
    if (this.#isClientGone) out.discard();
    else if (this.#failurePause === null) out.sendTo(this.#stream);
    else if (out.length > 0) this.#failurePause.hold(out.take());
    pipeline.advance();
    if (this.#isInputOver) pipeline.work.unblock("close");
    // Clients that give up during a pause must not use up the connections, and their commands must not run later.
    if (this.#isInputOver && this.#context.pause.held.delete(this) && this.#phase === "open") this.quit();
    if (this.#canContinue()) this.#schedule();
    else if (this.#isClientGone && !this.#hasWork()) this.#gone();
    if (this.#phase !== "draining" || !pipeline.isEmpty || this.#failurePause !== null) return;
    this.#phase = "ended";
    this.#context.tracking.disable(this);
    this.#endedMs = Date.now();
    this.#accountInput();
    this.#socket.end();
    // Further input is read and dropped: closing with unread input would reset the connection and lose the last reply.
    this.#pause(false);
  }

  /**
   * True if the output limit no longer blocks the connection. The check is needed because `onSent` may not be called
   * when the kernel takes all bytes at once.
   */
  #canContinue(): boolean {
    const pipeline = this.#pipeline;
    if (pipeline.isReady) return this.#stream.waitingBytes < this.#context.limits.softOutputBytes;
    if (!this.#isAtLimit || this.#isHeld || this.#phase !== "open") return false;
    return !this.#mustStop();
  }

  // ---- after a failure

  progress(): ReturnType<PauseOwner["progress"]> {
    if (this.#phase === "closed") return "closed";
    if (this.#isStopped || this.#isHeld || !this.#pipeline.isEmpty) return "working";
    return this.#phase === "open" && this.#parser.hasIncompleteCommand ? "partial" : "answered";
  }

  endPause(replies: readonly Uint8Array[], then: "recover" | "wait" | "quit"): void {
    // The rest of an oversized command is dropped, so nothing of the failed pipeline is pending.
    const isDropping = this.progress() === "partial" && this.#parser.oversized > 0;
    this.#failurePause = null;
    if (replies.length > 0) this.#stream.writeAll(replies);
    if (then === "quit") this.quit();
    else if (then === "recover" || isDropping) this.#pipeline.order.recover();
    this.#schedule();
  }

  // ---- the end

  onSocketClosed(): void {
    this.#isClientGone = true;
    if (this.#isDestroyed || this.#phase === "ended") {
      this.#gone();
      return;
    }
    this.#context.clients.delete(this);
    for (const chunk of this.#stream.takeHeld()) if (!this.#isInputOver) this.#parser.feed(chunk);
    this.#isInputOver = true;
    this.flush();
  }

  /** Commands that wait only for the reply of a VWAIT are dropped with it, as those behind a blocking command are. */
  #hasWork(): boolean {
    const { hasWork, isEmpty, isQueued } = this.#pipeline;
    return hasWork || (this.#phase === "open" && (isEmpty || isQueued || this.#isHeld));
  }

  /** Like `end`, but first reads the rest of a pipeline or transaction: clients cannot repeat a part of one. */
  leave(): void {
    this.#isLeaving = true;
    if (this.isBlocked) this.end();
    else if (this.#phase === "open" && !this.#isHeld) this.release();
  }

  abandon(): void {
    if (this.#phase === "ended" || this.#phase === "closed") return;
    this.#pipeline.abandon(this.#context.out);
    this.quit();
    this.#send();
  }

  /** Takes no further input, and answers the commands that have arrived. */
  end(): void {
    if (this.#phase !== "open") return;
    this.#isInputOver = true;
    this.flush();
  }

  /**
   * Closes the connection if it makes no progress; called periodically. In phase "ended", the client has `lingerMs` to
   * close its side.
   */
  closeIfStalled(nowMs: number, lingerMs: number): void {
    const unsent = this.#stream.waitingBytes;
    const sent = this.#stream.progress;
    if (unsent > 0) this.#sendingMs = nowMs;
    if (sent !== this.#sentBytes || unsent === 0) {
      this.#sentBytes = sent;
      this.#lastOutputMs = nowMs;
    }
    if (!this.#isOverdue(nowMs, lingerMs)) return;
    if (this.#phase !== "ended") this.#context.counters.timedOut++;
    this.destroy();
  }

  #isOverdue(nowMs: number, lingerMs: number): boolean {
    const { limits } = this.#context;
    if (nowMs - this.#lastOutputMs > limits.stalledOutputMs) return true;
    if (this.#phase === "ended") return nowMs - Math.max(this.#endedMs, this.#sendingMs) > lingerMs;
    if (this.#phase !== "open" || this.#isStopped || !this.#pipeline.isEmpty) return false;
    const quietMs = nowMs - Math.max(this.lastInputMs, this.#sendingMs);
    if (this.#commands === 0 && this.user === null && quietMs > limits.handshakeMs) return true;
    if (this.#parser.hasIncompleteCommand && quietMs > limits.partialCommandMs) return true;
    const { idleSeconds } = this.#context.settings;
    if (idleSeconds === 0 || quietMs <= idleSeconds * 1000) return false;
    return !this.isMonitor && this.subscriptions === 0;
  }

  #gone(): void {
    if (this.#phase === "closed") return;
    this.#phase = "closed";
    this.#pipeline.close();
    this.#messages.writeTo(null);
    this.#context.tracking.disable(this);
    this.#context.pause.held.delete(this);
    this.endTransaction();
    this.#context.partialBytes -= this.#partialBytes;
    this.#partialBytes = 0;
    this.#onGone(this);
  }
}
