// What a PlogNode runs on, without ports, over a replica or a service in memory.
import { onTestFinished } from "vitest";
import { admissionOf, serveHosted, type ServingNode } from "../../src/api/node/serving.ts";
import { pausingMicroseconds } from "../../src/node/embedded-clock.ts";
import { SystemClock } from "../../src/node/system-clock.ts";
import { KeyHold } from "../../src/services/backup/restore-hold.ts";
import { realPlatform } from "../../src/services/common/platform.ts";
import { Vitals } from "../../src/services/monitoring/vitals.ts";
import { ChangeFeed } from "../../src/services/notifications/change-feed.ts";
import type { NodeSettings, RunningNode } from "../../src/services/replica.ts";
import { followLargestValue, openServices, type ServedNode } from "../../src/services/services.ts";
import { naiveReplica, silent, testConfig } from "../server/harness.ts";
import { NaiveService } from "../server/naive-service.ts";

export function naiveServing(service = new NaiveService()): ServingNode {
  const config = testConfig();
  const serving = serve(naiveReplica(service, config), config);
  onTestFinished(() => serving.close());
  return serving;
}

export function serve(node: ServedNode & Pick<RunningNode, "failed" | "close">, config: NodeSettings): ServingNode {
  const [clock, feed, restoreHold] = [new SystemClock(), new ChangeFeed(), new KeyHold()];
  const [{ service }, { requestMs }] = [node, config.timeouts];
  let { maxValueBytes } = config.storage;
  followLargestValue(node, maxValueBytes, silent, (bytes) => {
    maxValueBytes = bytes;
  });
  const [vitals, admission] = [new Vitals(realPlatform(clock)), admissionOf(pausingMicroseconds(clock), requestMs)];
  vitals.countClients = () => ({ clients: 0, refusedBusy: 0, flow: admission.report() });
  feed.attach(service, clock);
  const services = openServices(node, { config, source: null, requestMs, admission, feed, vitals, log: silent });
  void restoreHold.open({ ...services, notes: node.notes });
  services.entrance.notesKeys = false;
  return serveHosted({
    ...{ services, feed, restoreHold, requestMs, failed: node.failed, http: null, logIn: null },
    maxValueBytes: () => maxValueBytes,
    serveClients: () => undefined,
    close: async () => {
      restoreHold.close();
      await services.leave();
      services.close();
      await node.close();
    },
  });
}
