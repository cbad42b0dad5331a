/**
 * Looks up the host names of peers. A look-up can take longer than an attempt to connect may, and cannot be cancelled. So
 * attempts share one look-up for each name, its result outlives them, and the last known addresses stand in for a late or
 * failed one. An outdated address is harmless, because the handshake checks who answers.
 */
import { type LookupAddress, lookup } from "node:dns";
import type { LookupFunction } from "node:net";
import type { Clock } from "../base/clock.ts";

/** An attempt waits so long for a look-up before it takes the known addresses. */
const PATIENCE_MS = 200;
const SLOW_MS = 1000;
/** The least time between two warnings about one name. */
const QUIET_MS = 60_000;

export type Addresses = readonly LookupAddress[];
export type Resolver = (host: string, done: (error: NodeJS.ErrnoException | null, found: Addresses) => void) => void;

interface Name {
  known: Addresses;
  isLookingUp: boolean;
  /** The attempts that wait. The system's resolver limits the time in which they can add up. */
  readonly waiting: ((error: Error | null) => void)[];
  quietUntilTick: number;
}

const bySystem: Resolver = (host, done) => lookup(host, { all: true }, done);

export class PeerNames {
  /** Called when `known` has changed. */
  onChange: () => void = () => undefined;
  readonly #names = new Map<string, Name>();
  readonly #clock: Clock;
  readonly #warn: (text: string) => void;
  readonly #resolve: Resolver;

  constructor(clock: Clock, warn: (text: string) => void, resolve = bySystem) {
    this.#clock = clock;
    this.#warn = warn;
    this.#resolve = resolve;
  }

  get known(): (readonly [host: string, addresses: Addresses])[] {
    return [...this.#names].flatMap(([host, { known }]) => (known.length === 0 ? [] : [[host, known] as const]));
  }

  /** Adds the addresses that an earlier process has found. */
  recall(host: string, addresses: Addresses): void {
    const name = this.#nameOf(host);
    if (name.known.length === 0) name.known = addresses;
  }

  /** For the option `lookup` of a socket. */
  readonly lookup: LookupFunction = (host, { all }, done) => {
    const name = this.#nameOf(host);
    const patience = this.#clock.after(PATIENCE_MS, () => {
      if (name.known.length > 0) for (const answer of name.waiting.splice(0)) answer(null);
    });
    name.waiting.push((error) => {
      patience.cancel();
      const [first] = name.known;
      if (first === undefined) done(error, []);
      else done(null, all === true ? [...name.known] : first.address, first.family);
    });
    if (!name.isLookingUp) this.#lookUp(host, name);
  };

  #nameOf(host: string): Name {
    return this.#names.getOrInsertComputed(host, () => ({
      known: [],
      isLookingUp: false,
      waiting: [],
      quietUntilTick: 0,
    }));
  }

  #lookUp(host: string, name: Name): void {
    name.isLookingUp = true;
    const slow = this.#clock.after(SLOW_MS, () => this.#report(host, name, "takes more than a second"));
    this.#resolve(host, (error, found) => {
      slow.cancel();
      name.isLookingUp = false;
      const before = textOf(name.known);
      // ENOTFOUND erases nothing: glibc also reports it for a dead name server, if another source follows in nsswitch.conf.
      if (error === null) name.known = found;
      else this.#report(host, name, `has failed with ${error.code ?? error.message}`);
      if (textOf(name.known) !== before) this.onChange();
      for (const answer of name.waiting.splice(0)) answer(error);
    });
  }

  #report(host: string, name: Name, problem: string): void {
    if (this.#clock.tick() < name.quietUntilTick) return;
    name.quietUntilTick = this.#clock.tick() + QUIET_MS;
    const effect =
      name.known.length > 0 ? `uses its last known address, ${textOf(name.known)}` : "cannot connect to it yet";
    this.#warn(
      `the DNS look-up of the peer ${host} ${problem}; this node ${effect}; check the name and the name servers`,
    );
  }
}

function textOf(addresses: Addresses): string {
  return addresses
    .map(({ address }) => address)
    .sort()
    .join(", ");
}
