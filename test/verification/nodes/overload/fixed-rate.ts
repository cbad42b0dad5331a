/** Sends GET and SET at a fixed rate on shared connections, whether or not the replies come. */
import type { RespValue } from "../../../support/reply.ts";
import { oneOf } from "../../draw.ts";
import type { SimulatedServer, Words } from "../connections/server.ts";
import type { World } from "../profile.ts";
import { RespFailure } from "../../../support/resp.mjs";

export const KEYS = 3000;
const WRITE_SHARE = 0.25;

/** A connection that measures the time of each reply. Any error is a violation. */
export class TimedLine {
  readonly server: SimulatedServer;
  readonly send: (commands: readonly Words[], done: (ms: number) => void) => void;
  readonly #open: { readonly sinceUs: number; readonly done: (ms: number) => void }[] = [];

  constructor(world: World, server: SimulatedServer) {
    this.server = server;
    const line = server.connect((reply: RespValue) => {
      if (reply instanceof RespFailure) world.report("failure", `${server.nodeId}: ${reply.message}`);
      const request = this.#open.shift();
      request?.done((world.nowUs() - request.sinceUs) / 1000);
    });
    this.send = (commands, done) => {
      for (let left = commands.length; left > 0; left--) this.#open.push({ sinceUs: world.nowUs(), done });
      line.send(commands);
    };
  }

  get open(): number {
    return this.server.isRunning ? this.#open.length : 0;
  }
}

export class FixedRate {
  perSecond = 0;
  readonly timesMs: number[] = [];
  readonly #world: World;
  readonly #lines: readonly TimedLine[];
  #due = 0;

  constructor(world: World, lines: readonly TimedLine[]) {
    this.#world = world;
    this.#lines = lines;
    this.#sendDue();
  }

  get open(): number {
    return this.#lines.reduce((sum, { open }) => sum + open, 0);
  }

  command(): Words {
    const { random } = this.#world;
    const key = `key:${random.below(KEYS)}`;
    return random.chance(WRITE_SHARE) ? ["SET", key, String(random.next32())] : ["GET", key];
  }

  readonly #sendDue = (): void => {
    const { random, cluster } = this.#world;
    const lines = this.#lines.filter(({ server }) => server.isRunning);
    for (this.#due += this.perSecond / 1000; this.#due >= 1; this.#due--)
      oneOf(random, lines).send([this.command()], (ms) => this.timesMs.push(ms));
    cluster.time.after(1000, this.#sendDue);
  };
}
