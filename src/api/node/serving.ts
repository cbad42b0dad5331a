/** What a PlogNode runs on, and the real form of it. simulated.ts has the other one. */
import type { Logger } from "pino";
import type { Clock } from "../../base/clock.js";
import type { Reach } from "../../executor/reach.js";
import type { ReplicaService } from "../../replica/service.js";
import { Admission } from "../../services/common/admission.js";
import type { OpenError } from "../../services/common/open-error.js";
import { realPlatform } from "../../services/common/platform.js";
import { watchCertificates } from "../../services/monitoring/certificate-watch.js";
import { certificatesOf } from "../../services/monitoring/certificates.js";
import type { CertificateReport } from "../../services/monitoring/cluster-report.js";
import { Vitals } from "../../services/monitoring/vitals.js";
import { ChangeFeed } from "../../services/notifications/change-feed.js";
import { type NodeSettings, openRunningNode, type RunningNode } from "../../services/replica.js";
import { openServices, type ServedNode, followLargestValue, type Services } from "../../services/services.js";
import { isReady } from "../../services/monitoring/readiness.js";
import { CallQueue } from "./call-queue.js";
import { otherGroupsAnswer } from "./first-contact.js";
import { emitWarnings } from "../../storage/places/place.js";
import { nextTick } from "../../storage/real-timers.js";
import { EmbeddedClock, pausingMicroseconds } from "../../node/embedded-clock.js";
import { SystemClock } from "../../node/system-clock.js";

/** Most bytes of values in unfinished writes. Further writes wait. */
const MAX_WRITING_BYTES = 256 << 20;

export interface ServingNode {
  readonly service: ReplicaService;
  readonly clock: Clock;
  readonly feed: ChangeFeed;
  /** Limits the number of concurrent requests; further ones wait. */
  readonly admission: Admission;
  readonly queue: CallQueue;
  readonly reach: Reach;
  readonly maxValueBytes: () => number;
  /** Resolves if the replica stops because of an error. */
  readonly failed: Promise<OpenError>;
  readonly requestMs: number;
  /** The longest wait of a call for the first contact with the other nodes. */
  readonly startWaitMs: number;
  /** True if calls can succeed now. */
  isReady(): boolean;
  holdsKeys(): boolean;
  /** Runs the method `call` of PlogNode on the services of the node's present process. */
  withServices<T>(call: string, run: (services: Services) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

/** Rejects with an OpenError, and leaves nothing open then. */
export async function openServing(config: NodeSettings, log: Logger): Promise<ServingNode> {
  const certificates = certificatesOf({ tls: null, httpTls: null, peerTls: config.peerTls });
  const clock = new EmbeddedClock(new SystemClock(), config.timeouts.requestMs);
  try {
    const node = await openRunningNode(config, log, { clock });
    emitWarnings(node.placeWarnings ?? []);
    const serving = serve(node, config, log, certificates, clock);
    return { ...serving, close: () => serving.close().finally(() => clock.close()) };
  } catch (error) {
    clock.close();
    throw error;
  }
}

export function serve(
  node: ServedNode & Pick<RunningNode, "failed" | "close" | "renewCertificates">,
  config: NodeSettings,
  log: Logger,
  certificates: readonly CertificateReport[] = [],
  clock: Clock = new SystemClock(),
): ServingNode {
  const { service, failed, layout } = node;
  const { requestMs } = config.timeouts;
  let { maxValueBytes } = config.storage;
  followLargestValue(node, maxValueBytes, log, (bytes) => {
    maxValueBytes = bytes;
  });
  const vitals = new Vitals(realPlatform(clock));
  vitals.certificates = certificates;
  const admission = admissionOf(pausingMicroseconds(clock), requestMs);
  const queue = new CallQueue(clock, requestMs);
  vitals.countClients = () => ({ clients: 0, refusedBusy: queue.refusedBusy, flow: admission.report() });
  const feed = new ChangeFeed();
  feed.attach(service, clock);
  const services = openServices(node, { config, source: null, requestMs, admission, feed, vitals, log });
  watchCertificates({
    ...{ vitals, log, clock: services.background },
    config: () => ({ ...config, tls: null, httpTls: null }),
    renew: ({ peerTls }) => {
      if (peerTls !== null) node.renewCertificates(peerTls);
    },
  });
  const haveAnswered = otherGroupsAnswer(node, config.nodeId);
  return {
    ...{ service, clock, feed, admission, queue, failed, requestMs },
    reach: (begin, done) => begin(services, done),
    maxValueBytes: () => maxValueBytes,
    startWaitMs: requestMs,
    isReady: () => isReady(services) && service.now().refusal === null && haveAnswered(),
    holdsKeys: () => layout.isMember(config.nodeId),
    withServices: (_call, run) => run(services),
    close: () => {
      services.close();
      return node.close();
    },
  };
}

export function admissionOf(clock: Clock, requestMs: number): Admission {
  // The CallQueue bounds the calls, and a long burst of one program is no overload.
  const limits = { most: Infinity, overloadMs: Infinity, maxBytes: MAX_WRITING_BYTES };
  return new Admission({ ...limits, requestMs, clock, soon: nextTick });
}
