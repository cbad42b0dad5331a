/** A connection that several callers share, as in an application. None of them waits for the replies of the others. */
import type { RespValue } from "../../../support/reply.ts";
import type { SentPipeline } from "./history.ts";
import type { Line, SimulatedServer } from "./server.ts";

export class SharedLine {
  /** The pipeline of the latest caller. */
  last: SentPipeline | undefined;
  readonly #line: Line;
  /** One for each command without a reply. */
  readonly #receivers: ((reply: RespValue) => void)[] = [];

  constructor(server: SimulatedServer) {
    this.#line = server.connect((reply) => this.#receivers.shift()?.(reply));
  }

  send(pipeline: SentPipeline, onReply: (reply: RespValue) => void): void {
    const commands = pipeline.requests.flatMap((request) => request.commands);
    this.last = pipeline;
    this.#receivers.push(...commands.map(() => onReply));
    this.#line.sendAtOnce(commands);
  }
}
