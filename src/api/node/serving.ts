/** What a PlogNode runs on, and the real form of it. simulated.ts has the other one. */
import type { Logger } from "pino";
import type { Clock } from "../../base/clock.ts";
import type { CallLimits } from "../../executor/limits.ts";
import type { Reach } from "../../executor/reach.ts";
import type { ReplicaService } from "../../replica/service.ts";
import type { KeyHold } from "../../services/backup/restore-hold.ts";
import { Admission } from "../../services/common/admission.ts";
import type { OpenError } from "../../services/common/open-error.ts";
import type { ChangeFeed } from "../../services/notifications/change-feed.ts";
import type { NodeSettings } from "../../services/replica.ts";
import type { Services } from "../../services/services.ts";
import { isReady, settledCheck } from "../../services/monitoring/readiness.ts";
import { otherGroupsAnswer } from "./first-contact.ts";
import { emitWarnings } from "../../storage/places/place.ts";
import { nextTick } from "../../storage/real-timers.ts";
import { EmbeddedClock } from "../../node/embedded-clock.ts";
import { SystemClock } from "../../node/system-clock.ts";
import type { Address } from "../../config/index.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { Wire } from "../../net/sockets.ts";
import type { Refusal } from "../../replica/loop/requests.ts";
import type { KnownMap } from "../../node/index.ts";
import type { ClientPort, ClientRights, HostedNode, LogIn } from "../../services/hosted-node.ts";
import type { Entrance } from "../../services/monitoring/entrance.ts";

/** Most bytes of values in unfinished writes. Further writes wait. */
const MAX_WRITING_BYTES = 256 << 20;
const MAX_RUNNING_CALLS = 4096;

/** What the sessions of clients need of their node. */
export interface ClientHost {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly lineage: Pick<Services["lineage"], "name" | "learn">;
  /** The protocol version that all nodes support. */
  level(): number;
  callLimits(): CallLimits;
  /** Null while a simulated node is down. */
  layout(): KnownMap | null;
  /** `dropAll`: the process of a simulated node has died. */
  serve(sessions: { readonly accept: (wire: Wire, port: ClientPort) => void; dropAll(): void }): void;
  readonly logIn: LogIn;
  /** See KeyService. */
  refusalOfInput(patienceTicks: number): Refusal | null;
}

const ALL_RIGHTS: ClientRights = {
  user: undefined,
  isFree: () => true,
  isEarly: () => false,
  permit: () => undefined,
  permitByRules: () => undefined,
  rules: () => null,
  areRulesCertain: () => true,
  doubt: () => null,
  confirm: () => Promise.resolve(),
  count: () => undefined,
  traffic: { requests: 0, receivedBytes: 0, sentBytes: 0 },
  leave: () => undefined,
};

/** For a node without a server around it, as in a simulation. */
export const NO_USERS: LogIn = ({ credentials }) =>
  credentials === null
    ? Promise.resolve(ALL_RIGHTS)
    : Promise.reject(new PlogError("DENIED", "the node knows no users"));

export interface ServingNode {
  readonly clients: ClientHost;
  readonly service: ReplicaService;
  readonly clock: Clock;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  readonly feed: ChangeFeed;
  readonly entrance: Entrance;
  readonly restoreHold: KeyHold;
  readonly reach: Reach;
  readonly maxValueBytes: () => number;
  /** Resolves if the replica stops because of an error. */
  readonly failed: Promise<OpenError>;
  readonly requestMs: number;
  readonly http: Address | null;
  /** The longest wait of a call for the first contact with the other nodes. */
  readonly startWaitMs: number;
  /** True if calls can succeed now. */
  isReady(): boolean;
  /** True once it can do the work of another node. */
  isSettled(): boolean;
  holdsKeys(): boolean;
  /** Calls `listener` now, and after each change of the members. */
  followRemoval(listener: (isRemoved: boolean) => void): void;
  /** Runs the method `call` of PlogNode on the services of the node's present process. */
  withServices<T>(call: string, run: (services: Services) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

/** Opens a node with ports around it. Rejects with an OpenError, and leaves nothing open then. */
export type OpenHosted = (config: NodeSettings, log: Logger, clock: Clock) => Promise<HostedNode>;

/** Rejects like OpenHosted. */
export async function openServing(config: NodeSettings, log: Logger, openHosted: OpenHosted): Promise<ServingNode> {
  const clock = new EmbeddedClock(new SystemClock(), config.timeouts.requestMs);
  try {
    const serving = serveHosted(await openHosted(config, log, clock));
    await serving.restoreHold.opening;
    emitWarnings(await serving.withServices("status", ({ vitals }) => Promise.resolve(vitals.placeWarnings)));
    return { ...serving, close: () => serving.close().finally(() => clock.close()) };
  } catch (error) {
    clock.close();
    throw error;
  }
}

/** The calls of the library share the entrance with those of the node's ports. */
export function serveHosted(hosted: HostedNode): ServingNode {
  const { services, feed, restoreHold, failed, requestMs, maxValueBytes, http } = hosted;
  const { service, clock, layout, config, vitals, entrance } = services;
  feed.connect(services.changeStreams);
  const haveAnswered = otherGroupsAnswer(services, config.nodeId);
  return {
    ...{ service, clock, feed, entrance, restoreHold, failed, requestMs, maxValueBytes, http },
    clients: {
      clusterId: config.clusterId,
      nodeId: config.nodeId,
      lineage: services.lineage,
      level: () => service.clusterLevel,
      callLimits: () => services.commits.options.limits,
      layout: () => layout,
      serve: ({ accept }) => hosted.serveClients(accept),
      logIn: hosted.logIn ?? NO_USERS,
      refusalOfInput: (patienceTicks) => service.refusalOfInput(patienceTicks),
    },
    random: vitals.platform.random,
    reach: (begin, done) => begin(services, done),
    startWaitMs: requestMs,
    isReady: () => isReady(services) && service.now().refusal === null && haveAnswered(),
    isSettled: () => settledCheck(services).ok,
    holdsKeys: () => layout.isMember(config.nodeId),
    followRemoval: (listener) => {
      let wasMember = config.join === undefined;
      const check = (): void => {
        wasMember ||= layout.hasReplica(config.nodeId);
        listener(wasMember && !layout.hasReplica(config.nodeId));
      };
      layout.listen(check);
      check();
    },
    withServices: (_call, run) => run(services),
    close: () => {
      feed.close();
      return hosted.close();
    },
  };
}

export function admissionOf(clock: Clock, requestMs: number): Admission {
  // A long burst of one program is no overload.
  const limits = { most: MAX_RUNNING_CALLS, overloadMs: Infinity, maxBytes: MAX_WRITING_BYTES };
  return new Admission({ ...limits, requestMs, clock, soon: nextTick });
}
