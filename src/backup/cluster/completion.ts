/** Tells the nodes that a backup is complete, for their log and their metric of its age. */
import { clearTimeout, setTimeout } from "../../storage/real-timers.ts";
import type { Manifest } from "../manifest.ts";
import { msOf } from "../times.ts";
import type { BackupSource } from "./cluster-backup.ts";

/** Once a node has answered, one that hangs delays the end by this time. */
const OTHERS_MS = 1000;

/** The backup does not depend on the answers. If no node gets the call, the alert about missing backups says so. */
export async function reportCompletion(nodes: BackupSource, { startedAt }: Manifest): Promise<void> {
  const ageMs = Math.max(0, Math.floor(nodes.nowMs()) - msOf(startedAt));
  const members = [...new Set(nodes.groups.flatMap((group) => group.members))];
  const calls = members.map(async (id) => (await nodes.link(id, "libraries")).ask({ call: "done", ageMs }));
  await Promise.any(calls).catch(() => undefined);
  await new Promise<void>((resolve) => {
    const timer = setTimeout(resolve, OTHERS_MS);
    void Promise.allSettled(calls).then(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}
