/** Clients that keep a scene busy. */
import type { RespValue } from "../../../support/reply.ts";
import { RespFailure } from "../../../support/resp.mjs";
import type { Words } from "../connections/server.ts";
import type { JointScene } from "./scene.ts";

/** A connection that sends its next command `pauseMs` after each reply, as long as the scene runs. */
export class Stream {
  readonly replies: RespValue[] = [];
  longestMs = 0;
  #isStopped = false;

  constructor(scene: JointScene, id: string, commandOf: (count: number) => Words, pauseMs = 0) {
    let sentUs = 0;
    const send = (): void => {
      sentUs = scene.time.nowUs;
      line.sendAtOnce([commandOf(this.replies.length)]);
    };
    const line = scene.server(id).connect((reply) => {
      this.replies.push(reply);
      this.longestMs = Math.max(this.longestMs, (scene.time.nowUs - sentUs) / 1000);
      if (!this.#isStopped) scene.time.after(1 + 1000 * pauseMs, send);
    });
    send();
  }

  stop(): void {
    this.#isStopped = true;
  }

  get errors(): string[] {
    return this.replies.flatMap((reply) => (reply instanceof RespFailure ? reply.message : []));
  }
}

export function msetOf(...keys: string[]): (count: number) => Words {
  return (count) => ["MSET", ...keys.flatMap((key) => [key, String(count)])];
}
