/**
 * Plans: what a command does, as data. A handler is a function from arguments to a plan; it reads the state of client
 * and server, and changes nothing. The pipeline carries out each plan once, and keeps their
 * order. It either answers at once, or hands operations to the node and renders the outcome. Only a plan of the kind
 * "change" and the renderer of an outcome may alter state, and neither of them can start an operation. The
 * plans of commands on data are in redis/plans/data-plan.ts.
 */
import type { Key } from "../../base/key.ts";
import { runTask, type Task } from "../../base/task.ts";
import type { ScriptCall } from "../../redis/calls/script-call.ts";
import { entries } from "../../redis/plans/command-entry.ts";
import {
  type CallPlan,
  type DataFacts,
  type ErrorPlan,
  failure,
  type ReadManyPlan,
  type StepPlan,
  type WritePlan,
} from "../../redis/plans/data-plan.ts";
import type { KeyLists, NodeReports, PLogView } from "../../replica/service.ts";
import type { Services } from "../../services/services.ts";
import type { ReadOutcome } from "../../values/operation.ts";
import type { CallOutcome } from "../../executor/call.ts";
import type { Program, ProgramResult } from "../../redis/calls/program.ts";
import type { Client, ClientFacts } from "../state/client.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { ClusterFacts } from "../state/cluster-view.ts";
import type { ServerContext } from "../state/server-context.ts";
import type { Users } from "../state/users.ts";
import type { ManyKeys } from "../../redis/plans/many-keys.ts";
import type { ScriptCache } from "../../redis/scripts/script-cache.ts";
import type { Purpose } from "../../values/purpose.ts";

/** What a handler may see of the server. */
export interface ServerFacts extends DataFacts {
  /** For commands whose plan depends on the other nodes. */
  readonly cluster: ClusterFacts;
  readonly scripts: { readonly cache: Pick<ScriptCache, "isFull" | "find"> };
  readonly users: Pick<
    Users,
    "areKnown" | "doubtAbout" | "areConfigured" | "all" | "find" | "firstRules" | "initial" | "isStored" | "mayRun"
  >;
  readonly commands: ServerContext["commands"];
  readonly restoreHold: Pick<ServerContext["restoreHold"], "keysHeldFrom">;
  readonly redisVersion: string;
  readonly node: { readonly publisher: { readonly streams: { readonly isCongested: boolean } } } | null;
  /** The index of the keys that this node holds; null during recovery. */
  readonly service: (KeyLists & NodeReports) | null;
}

/** What a plan of the kind "change" may alter: everything but keys. */
export type ServerState = Omit<ServerContext, "service">;

export type Handler = (args: Arguments, client: ClientFacts, server: ServerFacts) => Plan;

/** A DataRenderer that may alter the server and the connection. */
export type Renderer<Outcome> = (out: ReplyWriter, outcome: Outcome, server: ServerState, client: Client) => void;

/** Answers without the node. */
export type ImmediatePlan =
  | ErrorPlan
  | { readonly kind: "reply"; readonly render: (out: ReplyWriter, server: ServerContext) => void }
  /** Alters the connection or the server, and replies. `isPush`: with messages, which CLIENT REPLY does not suppress. */
  | { readonly kind: "change"; readonly apply: Apply; readonly isPush: boolean };

type Apply = (out: ReplyWriter, client: Client, server: ServerState) => void;

/** WATCH needs the stamps, and alters the connection. So its reads are independent, and later commands wait. */
export interface WatchPlan extends Omit<ReadManyPlan, "isWatch" | "render"> {
  readonly isWatch: true;
  readonly render: Renderer<ManyKeys>;
}

/** Asks every replica for its state of a key. */
export interface InspectPlan {
  readonly kind: "inspect";
  readonly key: Key;
  readonly render: Renderer<readonly PLogView[]>;
}

type Answer = (text: string) => void;

/** A request that is answered later, but does not count as load of the node. So it is never refused as -BUSY. */
export interface AskPlan {
  readonly kind: "ask";
  /** Such requests keep their order among themselves, so several can be under way. Otherwise later commands wait. */
  readonly overlaps?: boolean;
  /** It writes keys, so it must not begin if its client may have given it up (P12). */
  readonly writes?: boolean;
  /**
   * Replaces `begin` in a transaction, where no command can wait: carries out the command and replies at once. A plan
   * without `atOnce` is refused in a transaction.
   */
  readonly atOnce?: (out: ReplyWriter, server: ServerState) => void;
  /** Replaces this plan in a transaction. */
  readonly asCall?: CallPlan;
  readonly begin: (answer: Answer, node: Services, server: ServerState) => void;
  readonly render: Renderer<string>;
}

/** Checks a password. The result decides which commands the client may run, so all its later commands wait. */
export interface AuthenticatePlan {
  readonly kind: "authenticate";
  readonly begin: (answer: Answer, server: ServerState) => void;
  readonly render: Renderer<string>;
}

/** Waits for an event, at most as long as the client asked; null: none came. The wait does not count as latency. */
export interface WaitPlan {
  readonly kind: "wait";
  readonly begin: (answer: (outcome: ReadOutcome | null) => void, server: ServerState, isWanted: () => boolean) => void;
  readonly render: Renderer<ReadOutcome | null>;
}

export interface ScriptPlan {
  readonly kind: "script";
  readonly keys: readonly Key[];
  /** The text, unless the client has sent its SHA-1. */
  readonly given: Uint8Array | null;
  readonly call: Omit<ScriptCall, "text" | "isMonitored">;
}

/** A plan that can be a part of a program. */
export type KeyPlan = StepPlan | CallPlan | ScriptPlan;

const KEY_PLANS: ReadonlySet<Plan["kind"]> = new Set(["read", "write", "read-many", "write-many", "call", "script"]);

export function isKeyPlan(plan: Plan): plan is KeyPlan {
  if (plan.kind === "write") return plan.operation.kind !== "steps";
  return plan.kind === "read-many" ? plan.isWatch !== true : KEY_PLANS.has(plan.kind);
}

export function isStepPlan(plan: KeyPlan): plan is StepPlan {
  return plan.kind !== "call" && plan.kind !== "script";
}

export type Part =
  | {
      readonly plan: StepPlan | CallPlan;
      readonly args: Arguments;
      readonly database: number;
      readonly purpose: Purpose;
    }
  | { readonly script: ScriptCall }
  /** A function, or a script that this node does not have. Its text is looked up before the program runs. */
  | { readonly missing: Omit<ScriptCall, "text"> }
  | { readonly error: string };

/** One call of the executor. Handlers do not return it: EXEC and the pipeline make it of their plans. */
export interface ProgramPlan extends Program<Part> {
  readonly kind: "program";
  readonly keys: readonly Key[];
  /** The size of its arguments. */
  readonly bytes: number;
  /** It keeps its order with all commands of the connection, as a script must that may use other keys than `keys`. */
  readonly usesAnyKey: boolean;
  /** Only scripts that declare keys may use other ones. The order "declared" takes them at their word. */
  readonly declaresKeys: boolean;
  /** If true, later commands of the client wait for this reply. */
  readonly isBarrier: boolean;
  /** Null: it does not block. */
  readonly timeoutMs: number | null;
  /** The same transaction as one operation of the kind "steps", if it can be one. */
  readonly asSteps?: () => WritePlan | null;
  /** Called when its commands have taken effect, also if the client has gone. */
  readonly onExecuted?: () => void;
  readonly render: Renderer<CallOutcome<ProgramResult>>;
}

/** Answers later. */
export type PendingPlan = StepPlan | WatchPlan | InspectPlan | AskPlan | AuthenticatePlan | WaitPlan | ProgramPlan;

export type Plan = ImmediatePlan | PendingPlan | CallPlan | ScriptPlan;

export function reply(render: (out: ReplyWriter, server: ServerContext) => void): Plan {
  return { kind: "reply", render };
}

export function change(apply: Apply): Plan {
  return { kind: "change", apply, isPush: false };
}

export function pushing(apply: Apply): Plan {
  return { kind: "change", apply, isPush: true };
}

/** A request whose work is a promise. It resolves with a result, or with the text of an error. */
export function awaiting<Result>(
  work: (server: ServerState, node: Services) => Promise<Result | string>,
  render: Renderer<Result>,
): AskPlan {
  let result: Result | string = LOADING.text;
  return {
    kind: "ask",
    begin: (answer, node, server) => {
      void work(server, node).then((found) => {
        result = found;
        answer("");
      });
    },
    render: (out, _text, server, client) =>
      typeof result === "string" ? out.error(result) : render(out, result, server, client),
  };
}

/** The same for a task, which also runs within a seed of the simulator. */
export function tasked<Result>(
  work: (server: ServerState, node: Services) => Task<Result>,
  render: Renderer<Result>,
): AskPlan {
  let write: Renderer<string> = (out) => out.error(LOADING.text);
  return {
    kind: "ask",
    begin: (answer, node, server) =>
      runTask(node.clock, work(server, node), (result) => {
        write = (out, _text, state, client) => render(out, result, state, client);
        answer("");
      }),
    render: (...all) => write(...all),
  };
}

export const LOADING = failure("LOADING the node is recovering its data");
export const NO_GROUPS = failure(
  "LOADING the node has joined the cluster and waits for the cluster map, which names the holders of all keys",
);

/** The refusal of a node that does not know the stored users yet. */
export function usersUnknown({ service, cluster }: Pick<ServerFacts, "service" | "cluster">): ErrorPlan {
  if (service === null) return LOADING;
  if (cluster.layout.groups.length === 0) return NO_GROUPS;
  const missing = service.stats().waitingFor.join(", ");
  const reason = "its data and users are incomplete, so it waits for all other nodes";
  return failure(`LOADING the node has a new disk: ${reason}${missing === "" ? "" : `; missing: ${missing}`}`);
}

export const OK = reply((out) => out.simple("OK"));

export function answerNow(out: ReplyWriter, plan: ImmediatePlan, client: Client, server: ServerContext): void {
  switch (plan.kind) {
    case "error":
      out.error(plan.text);
      return;
    case "reply":
      plan.render(out, server);
      return;
    case "change":
      plan.apply(out, client, server);
  }
}

/** Declares commands that need more than keys. */
export const serverEntries = entries<Handler>;

/** The same for commands that touch no key or channel, unless their row says so. */
export const keylessEntries: typeof serverEntries = (group, flags, all) =>
  serverEntries(group, flags, all).map((spec) => ({ ...spec, reach: spec.reach ?? "nothing" }));
