/**
 * Scripted commits by shares. n1 to n3 are the group with the share, whose messages `stops` can stop. n4 to n6 decide. The scene
 * also sees the calls between the groups, and can stop them.
 */
import { userKey } from "../../../../src/base/key.ts";
import type { GroupCall } from "../../../../src/codec/group-call.ts";
import { CommitHost } from "../../../../src/router/commit-host.ts";
import { RemoteCommits } from "../../../../src/router/remote-commits.ts";
import type { NodesOptions } from "../../../../src/sim/nodes.ts";
import { all, around } from "../../swarm/mutants/replaced.ts";
import { JointScene, playScene } from "../joint/scene.ts";

/** The first two lie in the group of the share. */
export const [SHARED, READ, DECIDED] = [userKey("{b}s"), userKey("{b}r"), userKey("{a}d")];

export class ShareScene extends JointScene {
  /** Calls of this type do not reach their node. */
  stopsCall: GroupCall["type"] | null = null;
  readonly #stoppedCalls: (() => void)[] = [];
  readonly #unpatch: () => void;

  constructor(nodes = 6, options: Partial<NodesOptions> = {}) {
    super(nodes, { zones: 3, groups: "separate", ...options });
    const gate = ({ type }: GroupCall, deliver: () => void): void => {
      if (type === this.stopsCall) this.#stoppedCalls.push(deliver);
      else deliver();
    };
    this.#unpatch = all(
      around(CommitHost, "onCommit", (onCommit, [from, call]) => gate(call, () => onCommit(from, call))),
      around(CommitHost, "onEnd", (onEnd, [from, call]) => gate(call, () => onEnd(from, call))),
      around(RemoteCommits, "receive", (receive, [from, call]) => gate(call, () => receive(from, call))),
    )();
  }

  untilCallIsStopped(): void {
    this.until(`${this.stopsCall} arrives`, () => this.#stoppedCalls.length > 0);
  }

  /** The stopped calls arrive late at this node. From now on, all pass. */
  deliverCalls(id: string): void {
    this.stopsCall = null;
    for (const deliver of this.#stoppedCalls.splice(0)) this.enter(this.host(id), deliver);
  }

  override end(): void {
    this.#unpatch();
    super.end();
  }
}

export function inShareScene<T>(play: (scene: ShareScene) => T, nodes?: number, options?: Partial<NodesOptions>): T {
  return playScene(new ShareScene(nodes, options), play);
}
