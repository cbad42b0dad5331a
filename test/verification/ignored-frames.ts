/** A visitor of frames that ignores everything. Code that changes frames replaces some of its functions. */
import type { FrameVisitor } from "../../src/codec/frame.ts";

export const IGNORED: FrameVisitor = {
  onWatermark: () => undefined,
  onMessage: () => undefined,
  onControl: () => undefined,
  onAntiEntropy: () => undefined,
  onCollection: () => undefined,
  onJoint: () => undefined,
  onBad: () => undefined,
};
