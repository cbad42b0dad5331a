/** Changes frames between simulated replicas on their way, for mutants and scripted scenarios. */
import { joinPieces } from "../../../../src/base/cursor.ts";
import type { KeyEntry } from "../../../../src/codec/entry-page.ts";
import type { KeyState } from "../../../../src/codec/anti-entropy.ts";
import { FrameWriter, readFrame } from "../../../../src/codec/frame.ts";
import type { ReplicaId } from "../../../../src/paxos/ballot.ts";
import type { Message } from "../../../../src/paxos/message.ts";
import type { ClusterTamper } from "../../group/cluster.ts";
import type { SimulatedNetwork } from "../../group/network.ts";
import { IGNORED } from "../../ignored-frames.ts";

const MOST_REPLICAS = 256;

/** Rewrites the messages of a frame. Null removes a message. */
export function rewritten(payload: Uint8Array, rewrite: (message: Message) => Message | null): Uint8Array {
  const writer = new FrameWriter();
  let isAboutKeys = true;
  const onOther = (): void => {
    isAboutKeys = false;
  };
  readFrame(payload, MOST_REPLICAS, {
    ...IGNORED,
    onWatermark: (watermark) => writer.begin(watermark),
    onMessage: (message) => {
      const kept = rewrite(message);
      if (kept !== null) writer.add(kept);
    },
    onControl: onOther,
    onAntiEntropy: onOther,
    onCollection: onOther,
    onJoint: onOther,
  });
  return isAboutKeys ? joinPieces(writer.finish()) : payload.slice();
}

export function onMessage(rewrite: (message: Message) => Message | null): ClusterTamper {
  return { frames: { onFrame: (_network, _from, _to, payload) => [rewritten(payload, rewrite)] } };
}

/** Shows each frame to `visitor`, and changes nothing. */
export function watching(visitor: (to: ReplicaId) => Partial<typeof IGNORED>): ClusterTamper {
  return {
    frames: {
      onFrame: (_network, _from, to, payload) => {
        readFrame(payload, MOST_REPLICAS, { ...IGNORED, ...visitor(to) });
        return [payload];
      },
    },
  };
}

export function forge(network: SimulatedNetwork, from: ReplicaId, to: ReplicaId, message: Message): void {
  const writer = new FrameWriter();
  writer.begin(0);
  writer.add(message);
  network.forge(from, to, joinPieces(writer.finish()));
}

/** Peers do not report the watermark that they remember (P29). */
export function forgetfulBinding(payload: Uint8Array): Uint8Array {
  let sent = payload.slice();
  readFrame(payload, MOST_REPLICAS, {
    ...IGNORED,
    onControl: (message) => {
      if (message.type === "binding")
        sent = new FrameWriter().control(0, { ...message, remembersWatermark: 0 }).slice();
    },
  });
  return sent;
}

/**
 * Changes the lists of keys that replicas send to a peer after its loss (P31). `closed` hides that the sender has a
 * loss too.
 */
export function rewritingLists(
  rewrite: (state: KeyState, from: ReplicaId) => KeyState | null,
  closed = false,
): NonNullable<ClusterTamper["frames"]> {
  return {
    onFrame: (_network, from, _to, payload) => {
      let sent = payload;
      readFrame(payload, MOST_REPLICAS, {
        ...IGNORED,
        onAntiEntropy: (message) => {
          if (message.type !== "list") return;
          const keys = message.keys.map((state) => rewrite(state, from)).filter((state) => state !== null);
          const open = message.open && !closed;
          sent = joinPieces(new FrameWriter().antiEntropy(0, { ...message, keys, open }));
        },
      });
      return [sent];
    },
  };
}

/** The entries of the frame, if it is a page of a stream (P37). */
export function streamedIn(payload: Uint8Array): readonly KeyEntry[] {
  let entries: readonly KeyEntry[] = [];
  readFrame(payload, MOST_REPLICAS, {
    ...IGNORED,
    onAntiEntropy: (message) => {
      if (message.type === "page") entries = message.entries;
    },
  });
  return entries;
}
