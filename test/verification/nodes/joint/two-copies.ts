/** A whole copy of a node's files starts beside a node that has lost its votes. Only voters can make the copy give up its own (P29). */
import { userKey } from "../../../../src/base/key.ts";
import { PeerSessions } from "../../../../src/replica/peers/peer-sessions.ts";
import type { Host } from "../../../../src/sim/nodes.ts";
import { MemoryDisk } from "../../../../src/sim/store/memory-disk.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { NodesPlan } from "../profile.ts";
import { NodesScene } from "../scene.ts";

export const TWO_COPIES: Partial<NodesPlan> = {
  nodes: 3,
  changes: [],
  faults: ["pause"],
  isHealthy: false,
  putsCopyBack: true,
};

const SEEDS = 6;
const KEY = userKey("key");

/** A replica without votes counts as a voter at its peers. */
export const reportsLostVotes = around(PeerSessions, "onControl", (onControl, [replica, message]) =>
  onControl(replica, message.type === "standing" && message.votes === "none" ? { ...message, votes: "all" } : message),
);

function copyOf({ disk }: Host): MemoryDisk {
  const copy = disk.copy();
  if (!(copy instanceof MemoryDisk)) throw new Error("only a disk in memory counts its copies");
  copy.timesCopied++;
  return copy;
}

function afterPowerFailure(seed: number, loss: "old copy" | "empty disk"): string | null {
  const scene = new NodesScene(3, { seed });
  const hostAt = (at: number): Host => scene.host(`n${1 + ((at + seed) % 3)}`);
  const lost = hostAt(0);
  const copied = hostAt(1);
  const unharmed = hostAt(2);
  scene.set(unharmed.id, KEY, "old");
  const older = copyOf(lost);
  scene.set(unharmed.id, KEY, "new");
  for (let count = 0; count < 20; count++) scene.set(lost.id, userKey(`other ${count}`), "");
  scene.run(2500);
  for (const host of scene.hosts) scene.kill(host, "silent");
  if (loss === "old copy") lost.disk = older;
  else scene.wipe(lost);
  copied.disk = copyOf(copied);
  scene.startAll();
  scene.runUntil(() => scene.isServing && scene.whyNeeded() === null, 10_000);
  const value = scene.get(unharmed.id, KEY);
  return value === "new" ? null : `beside an ${loss}, a whole copy has given up its votes, and a read is ${value}`;
}

export function oldCopyBesideWholeOne(): string | null {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const violation = afterPowerFailure(seed, "old copy") ?? afterPowerFailure(seed, "empty disk");
    if (violation !== null) return violation;
  }
  return null;
}
