/** Dials channels of trunks: one trunk for each address, or plain connections if the node there declines it. */
import type { Clock } from "../base/clock.js";
import type { AtTurnEnd } from "./frame-queue.js";
import type { DialledAddress, Sockets, Wire } from "./sockets.js";
import { Trunk } from "./trunk.js";

/** After this time, a node that has declined may have been upgraded. It must exceed the pause between two attempts. */
const DECLINED_TICKS = 2000;

export class Trunks {
  readonly #sockets: Sockets;
  readonly #clock: Clock;
  readonly #atTurnEnd: AtTurnEnd;
  /** By address: the newest trunk, or the tick until which plain connections are used. */
  readonly #newest = new Map<string, Trunk | number>();

  constructor(sockets: Sockets, clock: Clock, atTurnEnd: AtTurnEnd) {
    this.#sockets = sockets;
    this.#clock = clock;
    this.#atTurnEnd = atTurnEnd;
  }

  dial(address: DialledAddress): Wire {
    const name = `${address.host} ${String(address.port)}`;
    const newest = this.#newest.get(name);
    if (newest instanceof Trunk && newest.acceptsChannels) return newest.open();
    const [clock, wire] = [this.#clock, this.#sockets.dial(address)];
    if (typeof newest === "number" && clock.tick() < newest) return wire;
    const trunk: Trunk = new Trunk(
      { wire, clock, atTurnEnd: this.#atTurnEnd },
      {
        dials: true,
        onDeclined: () => this.#newest.set(name, clock.tick() + DECLINED_TICKS),
        onEnded: () => {
          if (this.#newest.get(name) === trunk) this.#newest.delete(name);
        },
      },
    );
    this.#newest.set(name, trunk);
    return trunk.open();
  }
}
