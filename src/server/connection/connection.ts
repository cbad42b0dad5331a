/**
 * One client connection: it reads commands from the socket, plans them and writes the replies. session.ts has what
 * commands see of it. The pipeline executes the plans and keeps the order of replies.
 *
 * | phase     | input   | commands that have arrived | cause                                                      |
 * |-----------|---------|----------------------------|------------------------------------------------------------|
 * | open      | read    | begin                      |                                                            |
 * | leaving   | read    | begin                      | `leave`; lasts until the client is between two requests    |
 * | finishing | dropped | begin                      | `end`, or the client has closed its side                   |
 * | draining  | dropped | those begun get replies    | `quit`, `abandon`, a protocol error, or no command is left |
 * | ended     | dropped | none                       | all replies are written, and our side is closed            |
 * | orphaned  | none    | begin, without replies     | the socket has closed (C32)                                |
 * | settling  | none    | those begun take effect    | both "orphaned" and "draining"                             |
 * | destroyed | none    | are dropped                | `destroy`; lasts until the socket reports its end          |
 * | closed    | none    | none                       | the server has forgotten the connection                    |
 *
 * | input    | the next command waits for                                     | the socket is read |
 * |----------|----------------------------------------------------------------|--------------------|
 * | reading  | its bytes                                                      | yes                |
 * | deferred | the connection's share of the event loop                       | no                 |
 * | waiting  | an event: earlier commands, the gate, memory, or its turn      | a bounded amount   |
 * | limited  | fewer pending or unread replies, which can come without events | a bounded amount   |
 *
 * A client may read only after it has sent a whole pipeline. So a connection that reads no more because of unread replies
 * borrows memory for further ones. If they exceed their limit, it closes. Acknowledged writes are not affected.
 */
import type { Key } from "../../base/key.ts";
import type { Socket } from "node:net";
import { ownCopy, packedCopy } from "../../buffers/kept-buffers.ts";
import type { ByteStream } from "../../net/byte-stream.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import { error } from "../../redis/plans/data-plan.ts";
import type { Counts } from "../../services/monitoring/traffic.ts";
import type { Audience, Delivery } from "../../services/notifications/subscriptions.ts";
import type { Dispatcher } from "../commands/dispatch.ts";
import { OK, type PendingPlan, type Plan } from "../calls/plan.ts";
import { showMonitors } from "../state/monitors.ts";
import { noteSlow } from "../state/slow-log.ts";
import { RespParser } from "../../redis/resp/resp-parser.ts";
import type { Flushable, ServerContext } from "../state/server-context.ts";
import type { Login, User } from "../state/users.ts";
import { BULK } from "./awaited-calls.ts";
import { Backlog } from "./backlog.ts";
import { ConnectionState } from "./connection-state.ts";
import { Session } from "./session.ts";
import { Trickle, TRICKLE_COMMANDS } from "./trickle.ts";
import { StallWatch } from "./stall-watch.ts";
import type { HeldConnection } from "../state/input-share.ts";
import { encodeMessage, MessageQueue } from "./messages.ts";
import { Pipeline, type PipelineOwner } from "./pipeline.ts";
import { FailurePause, type PauseOwner } from "./failure-pause.ts";
import { blockingCommands, forbiddenSubscriptions, mayStay } from "./revocation.ts";

/** Limit of the input that is read ahead, for one connection and for all. */
const READ_AHEAD_BYTES = 1024 * 1024;
const ALL_READ_AHEAD_BYTES = 64 * 1024 * 1024;
/** The limit while the node is overloaded. */
const QUEUED_READ_AHEAD_BYTES = 64 * 1024;
/** After this silence, nobody waits for the rest of a transaction. */
const OPEN_TRANSACTION_MS = 200;

export class Connection extends Session implements Flushable, HeldConnection, PipelineOwner, PauseOwner {
  readonly state = new ConnectionState();
  readonly remoteAddress: string;
  isInPipeline = false;
  /** The rights under which the client has filled its cache. */
  #cachedUnder: User["rights"] | undefined;
  #password: Login["password"];
  /** That of its user. */
  #traffic: Counts;
  #isDismissed = false;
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
  #isScheduled = false;
  #failurePause: FailurePause | null = null;
  #trickle: Trickle | null = null;
  /** The trickle is that of a bulk transaction. */
  #hasBulk = false;
  readonly #backlog: Backlog;
  readonly #stalls: StallWatch;
  /** This connection's part of the server's total of unfinished input. */
  #partialBytes = 0;
  /** Unread output that it may have beyond the soft limit. */
  #borrowedBytes = 0;
  /** A write has begun since the client last had all its replies. */
  #hasWritten = false;
  #commands = 0;
  #lastInputUs = 0;
  #hasClientEnded = false;

  constructor(
    id: number,
    audience: Audience,
    stream: ByteStream,
    context: ServerContext,
    dispatcher: Dispatcher,
    onGone: (connection: Connection) => void,
  ) {
    super(id, audience, stream.socket.localPort, context);
    this.#context = context;
    this.#lastInputUs = context.nowUs();
    this.#dispatcher = dispatcher;
    this.#stalls = new StallWatch(stream, this.connectedTick);
    const { socket } = stream;
    this.#stream = stream;
    this.#socket = socket;
    this.remoteAddress = `${socket.remoteAddress ?? context.config.unixSocket ?? "?"}:${String(socket.remotePort ?? 0)}`;
    this.#onGone = onGone;
    this.#cachedUnder = this.user?.rights;
    this.#traffic = context.trafficOf(this);
    const { parser, unauthenticatedParser } = context.limits;
    this.#parser = new RespParser(this.user === null ? unauthenticatedParser : parser);
    this.#pipeline = new Pipeline(context, this, this.#parser);
    this.#messages = new MessageQueue(context.clock, () => this.#schedule());
    this.#backlog = new Backlog(context.config.timeouts.requestMs);
    stream.onBytes = (chunk, isBorrowed) => this.#receive(chunk, isBorrowed);
    stream.onEnd = () => {
      this.#hasClientEnded = true;
      this.#onClientLeft();
      this.end();
    };
    stream.onSent = () => {
      this.#giveBack();
      this.flush();
    };
    socket.on("error", () => {
      // "close" follows and cleans up; the reason changes nothing.
    });
    socket.on("close", this.#onClose);
  }

  readonly #onClose = (): void => this.onSocketClosed();

  /** Leaves the stream to another owner, before any input. */
  handOver(): void {
    this.#socket.off("close", this.#onClose);
    this.#stream.onEnd = this.#stream.onSent = () => undefined;
    this.#onGone(this);
  }

  get idleMs(): number {
    return Math.floor((this.#context.nowUs() - this.#lastInputUs) / 1000);
  }

  get silentMs(): number {
    const { state } = this;
    if (this.replyMode === "off") return 0; // such a client waits for nothing
    if (this.#awaitsLastReplies()) return this.idleMs;
    return (state.isStopped ? this.#readsAhead() : state.takesInput && state.input === "reading") ? this.idleMs : 0;
  }

  /** The node ends the connection, as in a planned stop, and the client still listens. */
  #awaitsLastReplies(): boolean {
    return this.state.phase === "draining" && !this.#hasClientEnded && this.#pipeline.hasWork;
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
    return this.#hasWork() && (this.#pipeline.hasWork || this.state.input !== "reading");
  }

  get isInRequest(): boolean {
    if ((this.transaction !== null || this.watch !== null) && this.idleMs < OPEN_TRANSACTION_MS) return true;
    return (
      !this.isBlocked && (this.#pipeline.hasWork || this.#pipeline.isQueued || (this.isInPipeline && !this.isEnding))
    );
  }

  get isCommandAlone(): boolean {
    return !this.isInPipeline && !this.#parser.hasIncompleteCommand;
  }

  get queuedReplies(): number {
    return this.#pipeline.queuedReplies;
  }

  get isEnding(): boolean {
    return !this.state.takesInput;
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

  get isMonitor(): boolean {
    return this.#context.monitors.has(this);
  }

  get isBlocked(): boolean {
    return this.#pipeline.work.isBlocked;
  }

  get awaitedKeys(): readonly Key[] {
    const begun = this.#pipeline.replies.flatMap(({ program, isDone }) => (isDone || program === null ? [] : program));
    const programs = this.#plan?.kind === "program" ? [this.#plan, ...begun] : begun;
    return programs.flatMap(({ keys, timeoutMs }) => (timeoutMs === null ? [] : keys));
  }

  get mayBlock(): boolean {
    const plan = this.#plan;
    return (plan?.kind === "program" && plan.timeoutMs !== null) || blockingCommands(this.#pipeline.replies).length > 0;
  }

  // ---- changes by commands

  unblock(reply: "timeout" | "error"): void {
    this.#pipeline.work.unblock(reply);
  }

  authenticateAs(user: User | null, password?: Login["password"]): void {
    this.#password = password;
    this.user = user;
    this.#traffic = this.#context.trafficOf(this);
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
    const login = { user, password: this.#password };
    if (mayStay(this, login, [...waiting, ...blockingCommands(this.#pipeline.replies)], this.#context)) return;
    // Output that has waited for the news can be younger than the change (C53).
    if (this.#isUserInDoubt()) this.destroy();
    else this.dismiss();
  }

  onUsersDoubt(): void {
    const waits = this.mayBlock || this.#pipeline.replies.some(({ plan, isDone }) => plan?.kind === "wait" && !isDone);
    const listens = this.subscriptions > 0 || this.isMonitor || this.tracker !== null;
    if ((waits || listens) && this.#isUserInDoubt()) this.destroy();
    else this.#schedule();
  }

  #isUserInDoubt(): boolean {
    return this.#context.users.doubtAbout(this.user) !== null;
  }

  /** BCAST no longer names the keys that new rules hide. */
  #checkCache(): void {
    if (this.#cachedUnder !== this.user?.rights) this.#context.tracking.invalidateAll(this);
    this.#cachedUnder = this.user?.rights;
  }

  push(bytes: Uint8Array): boolean {
    if (!this.state.isActive) return false;
    this.#messages.add(bytes);
    this.onReady();
    return this.state.isActive;
  }

  wake(): void {
    this.#schedule();
  }

  deliver(delivery: Delivery): void {
    if (this.state.isActive && !this.push(encodeMessage(delivery, this))) this.onMissed();
  }

  onMissed(): void {
    this.#context.counters.notificationsMissed++;
    this.destroy();
  }

  // ---- input

  #receive(chunk: Buffer, isBorrowed: boolean): void {
    this.#context.counters.inputBytes += chunk.length;
    if (!this.state.takesInput) return;
    const nowUs = this.#context.nowUs();
    this.#lastInputUs = nowUs;
    this.#pipeline.work.awaited.onInput();
    this.#pipeline.oldInput ??= this.#context.service?.refusalOfInput() ?? null;
    this.#failurePause?.onInput(chunk.length);
    this.#hasWritten &&= !this.#pipeline.isEmpty || this.isInPipeline;
    this.#parser.feed(isBorrowed ? this.#copyOf(chunk) : chunk);
    if (this.state.input === "deferred") return;
    if (this.state.isStopped) {
      this.#backlog.onInput(nowUs, chunk.length);
      this.#regulateInput();
      this.#borrow();
    } else if (this.#context.inputShare.take(this, nowUs)) this.release(nowUs);
    else {
      this.state.setInput("deferred");
      this.#stream.pause();
    }
  }

  /**
   * A small copy usually shares a slab, and keeps all of it in memory. Further chunks of an unfinished command
   * get memory of their own, because the limits for unfinished input count only their bytes.
   */
  #copyOf(chunk: Buffer): Buffer {
    return this.#parser.hasIncompleteCommand ? ownCopy(chunk) : packedCopy(chunk);
  }

  release(nowUs?: number): void {
    this.state.setInput("reading");
    if (!this.state.isActive) return;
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
    while (this.state.beginsCommands) {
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
    if (this.state.beginsCommands)
      this.state.setInput(mustStop ? "limited" : pipeline.isWaiting ? "waiting" : "reading");
    this.#backlog.onBegun(this.state.isStopped ? parser.pendingBytes : 0);
    this.#regulateInput();
  }

  /** All commands that have arrived were begun. */
  #onCaughtUp(): void {
    const { phase } = this.state;
    const isUnfinished = this.#parser.hasIncompleteCommand || this.transaction !== null;
    if (!isUnfinished) this.#pipeline.oldInput = null;
    if (phase === "open") return;
    const isInRequest = isUnfinished || this.watch !== null;
    if (phase !== "leaving" || !isInRequest) this.quit();
  }

  #regulateInput(): void {
    if (this.state.isStopped && !this.#readsAhead()) this.#stream.pause();
    else this.#stream.resume();
  }

  /** Only reading shows that a client has gone, and what the kernel still holds at that time is lost. */
  #readsAhead(): boolean {
    const own = this.#pipeline.isQueued ? QUEUED_READ_AHEAD_BYTES : READ_AHEAD_BYTES;
    const most = Math.min(own, ALL_READ_AHEAD_BYTES / Math.max(1, this.#context.clients.size));
    return this.state.takesInput && this.#parser.pendingBytes < most;
  }

  /** The node can take this connection's next commands. */
  onAdmitted(): void {
    this.#shedFlood(this.#context.nowUs());
    if (this.state.mayContinue) this.#pump();
    this.#send();
  }

  /** In a lasting overload, the waiting commands of a flooding client are refused, so that newer ones are in time (C52). */
  #shedFlood(nowUs: number): void {
    if (!this.#backlog.isStale(nowUs, this.#pipeline.oldestUs, this.#lastInputUs)) return;
    if (this.state.takesInput && !this.isBlocked && this.#context.admission.flow.shedsFlood(this.id, nowUs))
      this.#pipeline.shed();
  }

  /** Pending commands or unsent replies block further commands. */
  #mustStop(): boolean {
    const { out } = this.#context;
    const { isFull, order } = this.#pipeline;
    return isFull || order.hasBarrier || this.pendingOutputBytes + out.length > this.#outputLimit();
  }

  /** Runs the parser's present command, or keeps its plan while it waits for earlier ones. */
  #run(): void {
    const context = this.#context;
    const pipeline = this.#pipeline;
    // A message must not follow the reply of an UNSUBSCRIBE.
    if (this.#messages.bytes > 0 && pipeline.isEmpty && !this.#isUserInDoubt()) this.#messages.writeTo(context.out);
    const isSilent = this.replyMode === "off" || this.replyMode === "skipping";
    const plan = this.#plan ?? this.#dispatcher.plan(this, this.#parser, pipeline.isEmpty);
    const { command } = this;
    // Nobody would get the value.
    const isInVain = this.state.isClientGone && plan?.kind === "read";
    const hasBegun = isInVain ? pipeline.begin(OK, null, true) : pipeline.begin(plan, command, isSilent);
    this.#plan = hasBegun ? null : plan;
    if (!hasBegun) return;
    this.#commands++;
    if (this.queuedCommands === TRICKLE_COMMANDS) this.#trickle ??= this.#newTrickle();
    this.#hasBulk ||= this.queuedCommands === BULK.commands && this.#trickle !== null;
    this.#hasWritten ||= command?.role === "write" || (plan?.kind === "program" && plan.access === "write");
    this.isInPipeline =
      this.#parser.hasIncompleteCommand && (this.isInPipeline || command?.runsDuringRecovery !== true);
    if (this.tracker !== null) context.tracking.onCommand(this, this.tracker, command, this.#parser);
    context.counters.commands++;
    this.#traffic.requests++;
    this.#traffic.receivedBytes += this.#parser.commandBytes;
    if (command !== null) {
      if (context.monitors.size > 0) showMonitors(this, this.#parser, command, context);
      command.calls++;
    }
    if (this.replyMode === "skipping") this.replyMode = "on";
    else if (this.replyMode === "skip") this.replyMode = "skipping";
  }

  #protocolError(message: string): void {
    this.#context.counters.protocolErrors++;
    this.quit();
    this.#pipeline.begin(error(`ERR ${message}`), null, false);
  }

  /** Releases consumed input, and reports the rest to the server's total. */
  #accountInput(): void {
    const context = this.#context;
    if (this.#pipeline.isWaiting && this.state.beginsCommands) return;
    this.#parser.release();
    const pending = this.state.beginsCommands ? this.#parser.pendingBytes : 0;
    context.partialBytes += pending - this.#partialBytes;
    this.#partialBytes = pending;
    if (pending > 0 && context.partialBytes > context.limits.maxPartialBytes) {
      this.#protocolError("Protocol error: too many unfinished commands on this server");
    }
  }

  // ---- output

  onSlow(plan: PendingPlan, command: Command, durationUs: number): void {
    const keys = "keys" in plan ? plan.keys : "key" in plan ? [plan.key] : [];
    noteSlow(this.#context, this, command, keys, durationUs);
  }

  onReady(): void {
    const ownBytes = this.pendingOutputBytes - this.#borrowedBytes;
    if (ownBytes > this.#context.limits.maxOutputBytes && this.state.isActive) this.#overrun();
    this.#schedule();
  }

  #overrun(): void {
    this.#context.refusedClients.onOverrun(this, this.#context.limits.maxOutputBytes);
    this.destroy();
  }

  /** No command begins while more output is pending. */
  #outputLimit(): number {
    return this.#context.limits.softOutputBytes + this.#borrowedBytes;
  }

  /** Neither side reads, so each may be waiting for the other. */
  #isJammed(): boolean {
    if (!this.state.isStopped || this.#stream.waitingBytes === 0) return false;
    return this.pendingOutputBytes >= this.#outputLimit() && !this.#readsAhead();
  }

  #borrow(): void {
    if (!this.#isJammed() || this.user === null) return;
    const { limits, outputBudget } = this.#context;
    const bytes =
      Math.min(this.pendingOutputBytes + limits.softOutputBytes, limits.maxOutputBytes) - this.#outputLimit();
    if (bytes <= 0 || !outputBudget.lend(this, bytes)) return;
    this.#borrowedBytes += bytes;
    this.#schedule();
  }

  #giveBack(): void {
    this.#borrowedBytes = 0;
    this.#context.outputBudget.takeBack(this);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#context.schedule(this);
  }

  flush(nowUs = this.#context.nowUs()): void {
    this.#isScheduled = false;
    const { state } = this;
    if (!state.isActive) return;
    const { out, users } = this.#context;
    if (!state.isClientGone && users.doubtAbout(this.user) === "asking") return; // `onUsersDoubt` follows
    const maxBytes = this.#outputLimit() - this.#stream.waitingBytes;
    if (this.tracker === null && this.#messages.bytes === 0) this.#pipeline.render(out, maxBytes, nowUs);
    else this.#renderWithMessages(maxBytes, nowUs);
    this.#shedFlood(nowUs);
    if (state.mayContinue && (state.isStopped || !state.takesInput)) this.#pump();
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
    const hasMessages = this.#messages.bytes > 0 && !this.#isUserInDoubt();
    if (hasMessages && !(pipeline.mayCauseMessages && this.#messages.wait())) this.#messages.writeTo(out);
    counters.outputBytes += out.length;
    this.#traffic.sentBytes += out.length;
    if (pipeline.order.hasFailed && this.state.beginsCommands)
      this.#failurePause ??= new FailurePause(this.#context.clock, this, this.#context.limits.maxOutputBytes / 2);
    if (this.#trickle !== null) this.#checkTrickle(this.#trickle);
    if (out.length > 0) this.#write();
    this.#borrow();
    pipeline.advance();
    if (!this.state.takesInput) this.#endWaits();
    if (this.#canContinue()) this.#schedule();
    else if (this.state.isClientGone && !this.#hasWork()) this.#gone();
    if (this.state.phase !== "draining" || this.#failurePause !== null) return;
    // A VWAIT must not keep a dismissed client, or show it a later value.
    if (pipeline.isEmpty || (this.#isDismissed && !pipeline.isReady && !pipeline.hasWork)) this.#endOutput();
  }

  #write(): void {
    const { out } = this.#context;
    if (this.state.isClientGone) out.discard();
    else if (this.#failurePause !== null) this.#failurePause.hold(out.take());
    else if (this.#trickle !== null) this.#trickle.write(out.take());
    // Without a copy, these replies would keep those of other connections in memory.
    else if (this.#borrowedBytes > 0) this.#stream.write(out.take());
    else out.sendTo(this.#stream);
  }

  #newTrickle(): Trickle {
    return new Trickle(this.#context.clock, {
      isWorking: () => this.state.isActive && (!this.#pipeline.isEmpty || this.state.input !== "reading"),
      write: (bytes) => {
        if (this.state.isActive && !this.state.isClientGone) this.#stream.write(bytes);
      },
    });
  }

  #checkTrickle(trickle: Trickle): void {
    const { isEmpty, isWaiting } = this.#pipeline;
    const isNeeded = !isEmpty || isWaiting || this.transaction !== null;
    if (isNeeded && (this.state.takesInput || this.#awaitsLastReplies()) && this.#failurePause === null) return;
    this.#trickle = null;
    this.#hasBulk = false;
    trickle.end();
  }

  /** Clients that give up must not use up the connections, and commands that wait at the gate must not run later. */
  #endWaits(): void {
    this.#pipeline.work.unblock("close");
    if (this.#context.gate.forget(this)) this.quit();
  }

  #endOutput(): void {
    this.state.enter("ended");
    this.#context.tracking.disable(this);
    this.#stalls.onOutput(this.#context.clock.tick());
    this.#accountInput();
    this.#socket.end();
  }

  /**
   * True if the output limit no longer blocks the connection. The check is needed because `onSent` may not be called
   * when the kernel takes all bytes at once.
   */
  #canContinue(): boolean {
    const pipeline = this.#pipeline;
    if (pipeline.isReady) return this.#stream.waitingBytes < this.#outputLimit();
    return this.state.input === "limited" && !this.#mustStop();
  }

  // ---- after a failure

  progress(): ReturnType<PauseOwner["progress"]> {
    if (!this.state.isActive) return "closed";
    if (this.state.input !== "reading" || !this.#pipeline.isEmpty) return "working";
    return this.state.beginsCommands && this.#parser.hasIncompleteCommand ? "partial" : "answered";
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

  #onClientLeft(): void {
    this.#pipeline.work.awaited.onClientLeft(this.#hasBulk && this.replyMode === "on" ? this.idleMs : 0);
  }

  onSocketClosed(): void {
    const { state } = this;
    if (!state.isActive) {
      this.#gone();
      return;
    }
    this.#context.clients.delete(this);
    this.#onClientLeft();
    for (const chunk of this.#stream.takeHeld()) if (state.takesInput) this.#parser.feed(chunk);
    state.enter(state.beginsCommands ? "orphaned" : "settling");
    this.flush();
  }

  /** Commands that wait only for the reply of a VWAIT are dropped with it, as those behind a blocking command are. */
  #hasWork(): boolean {
    const { hasWork, isEmpty, isQueued } = this.#pipeline;
    return hasWork || (this.state.beginsCommands && (isEmpty || isQueued || this.state.input === "deferred"));
  }

  /** Like `end`, but first reads the rest of a pipeline or transaction: clients cannot repeat a part of one. */
  leave(): void {
    if (this.state.phase !== "open") return;
    this.state.enter("leaving");
    if (this.isBlocked) this.end();
    else if (this.state.mayContinue) this.release();
  }

  dismiss(): void {
    const { clients, monitors, feed, tracking } = this.#context;
    this.#isDismissed = true;
    clients.delete(this);
    monitors.delete(this);
    feed.subscriptions.forget(this);
    tracking.disable(this);
    this.quit();
    this.#pipeline.work.unblock("close");
    this.#schedule();
  }

  abandon(): void {
    if (!this.state.isActive) return;
    this.#pipeline.abandon(this.#context.out, this.#hasWritten);
    this.quit();
    this.#send();
  }

  /** Takes no further input, and answers the commands that have arrived. */
  end(): void {
    if (!this.state.takesInput) return;
    this.state.enter("finishing");
    this.flush();
  }

  quit(): void {
    const { state } = this;
    if (!state.beginsCommands) return;
    state.enter(state.isClientGone ? "settling" : "draining");
    // Further input is read and dropped: closing with unread input would reset the connection and lose the last reply.
    this.#stream.resume();
  }

  destroy(): void {
    const { state } = this;
    if (state.isClientGone) this.#gone();
    else if (state.phase !== "destroyed") {
      state.enter("destroyed");
      this.#socket.destroy();
    }
  }

  /**
   * Closes the connection if it makes no progress; called periodically. In phase "ended", the client has `lingerMs` to
   * close its side.
   */
  closeIfStalled(lingerMs: number): void {
    const { limits, clock, counters, refusedClients } = this.#context;
    const { stalledMs, silentMs } = this.#stalls.measure(clock.tick());
    const stuckMs = Math.min(stalledMs, this.idleMs);
    if (stuckMs > limits.fullOutputMs && this.#isJammed() && this.#outputLimit() >= limits.maxOutputBytes) {
      this.#overrun();
      return;
    }
    if (stuckMs > limits.stalledOutputMs) refusedClients.onStalled(this, limits.stalledOutputMs);
    else if (!this.#isOverdue(silentMs, lingerMs)) return;
    else if (this.state.isActive) counters.timedOut++;
    this.destroy();
  }

  #isOverdue(silentMs: number, lingerMs: number): boolean {
    const [{ limits }, { state }] = [this.#context, this];
    if (state.phase === "ended") return silentMs > lingerMs;
    if (!state.beginsCommands || state.isStopped || !this.#pipeline.isEmpty) return false;
    const quietMs = Math.min(this.idleMs, silentMs);
    if (this.#commands === 0 && this.user === null && quietMs > limits.handshakeMs) return true;
    if (this.#parser.hasIncompleteCommand && quietMs > limits.partialCommandMs) return true;
    const { idleSeconds } = this.#context.settings;
    if (idleSeconds === 0 || quietMs <= idleSeconds * 1000) return false;
    return !this.isMonitor && this.subscriptions === 0;
  }

  #gone(): void {
    if (this.state.phase === "closed") return;
    this.state.enter("closed");
    this.#pipeline.close();
    this.#giveBack();
    this.#messages.writeTo(null);
    this.#context.tracking.disable(this);
    this.#context.gate.forget(this);
    this.endTransaction();
    this.#context.partialBytes -= this.#partialBytes;
    this.#partialBytes = 0;
    this.#onGone(this);
  }
}
