/** An open node behind the ports of a server, as the library needs it to run its calls there. */
import type { Address } from "../config/index.js";
import type { KeyHold } from "./backup/restore-hold.js";
import type { ChangeFeed } from "./notifications/change-feed.js";
import type { RunningNode } from "./replica.js";
import type { Services } from "./services.js";

export interface HostedNode extends Pick<RunningNode, "failed"> {
  readonly services: Services;
  readonly feed: ChangeFeed;
  readonly restoreHold: KeyHold;
  readonly requestMs: number;
  readonly maxValueBytes: () => number;
  /** The address in use of the HTTP port. */
  readonly http: Address | null;
  /** Leaves the cluster as planned, and closes the ports, the services and the node. */
  close(): Promise<void>;
}
