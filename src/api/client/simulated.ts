/** The process of a client in a simulation. It runs the real client, on simulated sockets and virtual time. */
import { ProcessSwitch } from "../../sim/process-switch.ts";
import { type HostSockets, wakingWire } from "../../sim/sockets.ts";
import { VirtualClock } from "../../sim/virtual-time.ts";
import type { SimulatedSurroundings } from "../node/simulated.ts";
import { PlogClient } from "./client.ts";
import { ClientBackend } from "./client-backend.ts";
import type { ClientMachine } from "./nodes.ts";
import { CLIENT_PROTOCOL } from "./protocol.ts";

export class SimulatedClient {
  readonly host: string;
  readonly #around: SimulatedSurroundings;
  readonly #events = new ProcessSwitch();
  readonly #sockets: HostSockets;

  constructor(around: SimulatedSurroundings, host: string) {
    this.host = host;
    this.#around = around;
    this.#sockets = around.cluster.network.attach(host, this.#events);
  }

  async connect(): Promise<PlogClient> {
    const { cluster, random, requestMs, wake } = this.#around;
    const enter = (run: () => void): void =>
      this.#events.enter(() => {
        run();
        wake();
      });
    const machine: ClientMachine = {
      clock: new VirtualClock(cluster.time, { enter }, { wallOffsetMs: 0 }),
      random: () => random.next32() / 2 ** 32,
      dial: (address) => wakingWire(this.#sockets.dial(address), wake),
    };
    const [hello, seeds] = [{ protocol: CLIENT_PROTOCOL, cluster: "sim" }, cluster.hosts.map(({ self }) => self.peer)];
    return new PlogClient(await new ClientBackend(machine, { hello, seeds, requestMs }).connect());
  }

  pause(ms: number): void {
    this.#events.close();
    this.#around.cluster.time.after(ms * 1000, () => this.#events.open());
  }

  kill(): void {
    this.#events.kill();
    this.#sockets.kill(false);
  }
}
