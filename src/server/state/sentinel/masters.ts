/**
 * Which machine each name of a master stands for. Nodes exchange these appointments, and the higher epoch wins, as with the
 * configuration epoch of Redis Sentinel. An appointment exists only after a client has asked for it.
 */
import type { Address } from "../../../config/index.ts";
import { type Appointment, type Availability, compareAvailability } from "./availability.ts";

/** The `home` of the cluster's own name. Each further name has a machine as its home, and returns there. */
export const NO_HOME = "";

/** A node as clients see it. The workers of a machine share its address, and start and stop together. */
export interface Machine {
  readonly name: string;
  readonly client: Address;
  readonly sentinelPort: number | undefined;
  readonly standalonePort: number | undefined;
  /** That of its worst worker. */
  readonly state: Availability;
}

export function masterName(clusterId: string, home: string): string {
  return home === NO_HOME ? clusterId : `${clusterId}-${home}`;
}

/** The address for data that a client is given at a port of this mode. */
export function addressOf({ client, standalonePort }: Machine, mode: string): Address {
  return mode === "sentinel" ? { host: client.host, port: standalonePort ?? client.port } : client;
}

/** Among equals, the first from `home` on. Undefined: none can serve. */
export function bestFor(home: string, machines: readonly Machine[]): Machine | undefined {
  const first = Math.max(
    0,
    machines.findIndex(({ name }) => name === home),
  );
  return [...machines.slice(first), ...machines.slice(0, first)]
    .filter(({ state }) => state !== "unavailable")
    .sort((a, b) => compareAvailability(a.state, b.state))[0];
}

export class Masters {
  readonly #byHome = new Map<string, Appointment>();

  get all(): Appointment[] {
    return [...this.#byHome.values()].sort((a, b) => (a.home < b.home ? -1 : 1));
  }

  of(home: string): string | undefined {
    return this.#byHome.get(home)?.machine;
  }

  appoint(home: string, machine: string): void {
    this.#byHome.set(home, { home, machine, epoch: (this.#byHome.get(home)?.epoch ?? 0) + 1 });
  }

  merge(theirs: Appointment): void {
    const own = this.#byHome.get(theirs.home);
    if (own === undefined || theirs.epoch > own.epoch || (theirs.epoch === own.epoch && theirs.machine < own.machine))
      this.#byHome.set(theirs.home, theirs);
  }

  /** Moves the names of each machine that `mustGo` to a better one, if there is one. Forgets homes that have left. */
  replace(machines: readonly Machine[], mustGo: (machine: Machine) => boolean): void {
    for (const { home, machine } of this.all) {
      const [present, best] = [machines.find(({ name }) => name === machine), bestFor(home, machines)];
      if (home !== NO_HOME && !machines.some(({ name }) => name === home)) this.#byHome.delete(home);
      else if (best === undefined) continue;
      else if (present === undefined || (compareAvailability(best.state, present.state) < 0 && mustGo(present)))
        this.appoint(home, best.name);
    }
  }
}
