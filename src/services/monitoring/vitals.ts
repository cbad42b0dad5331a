/** What a node reports about its process. Some of it is known, and counted, before the node is open. */
import type { Key } from "../../base/key.ts";
import { Random } from "../../base/random.ts";
import type { MapNode } from "../../map/cluster-map.ts";
import type { KnownMap } from "../../map/known-map.ts";
import type { ClusterMapService } from "../../node/cluster-map-service.ts";
import type { KeyService } from "../../replica/service.ts";
import type { BadBlock } from "../../storage/native/bad-blocks.ts";
import type { PlaceWarning } from "../../storage/places/place.ts";
import type { Platform } from "../common/platform.ts";
import type { CertificateReport, Failures, NodeReport, SecretsReport } from "./cluster-report.ts";
import { Histogram } from "./histogram.ts";
import { HotKeys } from "./hot-keys.ts";
import { LoadHistory } from "./load-history.ts";
import { RecentEvents } from "./recent-events.ts";
import { Traffic } from "./traffic.ts";
import { workerOf } from "../../base/workers.ts";

export class Vitals {
  readonly platform: Platform;
  readonly startedAtMs: number;
  readonly readLatency = new Histogram();
  readonly writeLatency = new Histogram();
  readonly load = new LoadHistory();
  readonly events = new RecentEvents();
  readonly hotKeys: HotKeys;
  readonly traffic: Traffic;
  /** The certificates in use. */
  certificates: readonly CertificateReport[] = [];
  secrets = (): SecretsReport => ({ count: 0, takesNone: false });
  placeWarnings: readonly PlaceWarning[] = [];
  badBlocks: readonly BadBlock[] = [];
  /** The server has restarted, and clients should not return yet (S6). */
  isWarming = false;
  /** The server has sent its clients to other nodes, because it is or was sick (S4). */
  isOnSickLeave = false;
  /** Why the log cannot be written, null = it can. */
  logFailure: () => string | null = () => null;
  /** The keys from which a restore keeps clients. */
  heldKeys: () => "all" | "some" | undefined = () => undefined;
  /** A node inside a program has no clients. */
  countClients = (): Pick<NodeReport, "clients" | "refusedBusy" | "flow"> => ({ clients: 0, refusedBusy: 0 });
  countFailures = (): Failures => ({ refused: 0, unknown: 0 });

  constructor(platform: Platform) {
    this.platform = platform;
    this.startedAtMs = platform.clock.wallMs();
    const random = new Random(Math.floor(platform.random() * 2 ** 32));
    this.hotKeys = new HotKeys(random);
    this.traffic = new Traffic(platform.clock, random);
  }

  /** For each key that an operation uses, at any entrance. */
  noteKey(key: Key): void {
    this.hotKeys.note(key);
    this.traffic.noteKey(key);
  }

  /** Called periodically, so that old load loses its weight. */
  age(): void {
    this.hotKeys.fade(this.platform.clock.tick());
    this.traffic.age();
  }

  /** The workers of a machine hold equal parts of its keys, so each gets an equal part of its memory. */
  memoryLimitOf(nodeId: string): number {
    return Math.floor(this.platform.memoryLimitBytes / workerOf(nodeId).count);
  }

  get uptimeMs(): number {
    return this.platform.clock.wallMs() - this.startedAtMs;
  }
}

/** The services from which the reports of a node are made. */
export interface ReportedNode {
  readonly service: KeyService;
  readonly map: ClusterMapService;
  readonly layout: KnownMap;
  readonly vitals: Vitals;
  /** Running nodes without keys, which can replace others. */
  readonly spares: () => readonly MapNode[];
}
