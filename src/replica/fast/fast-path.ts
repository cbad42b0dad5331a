/**
 * The fast path takes the inputs of a turn first, and handles the uncontended ones without key instances. It handles no
 * conflict or timeout: then the key's flight becomes an instance, and the input goes on to `step`. So do all later
 * inputs of that key, which keeps their order (P15). docs/internals/fast-path.md describes it.
 */
import type { ByteReader } from "../../base/cursor.ts";
import { isServedKey, type Key } from "../../base/key.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import type { KeyInstance } from "../../paxos/key-instance.ts";
import { leaderOf } from "../../paxos/plog.ts";
import type { Input } from "../../paxos/step.ts";
import { resultAt } from "../../storage/loaded-key.ts";
import type { LoadedKey, Store } from "../../storage/store.ts";
import type { Counters } from "../common/counters.ts";
import type { OpenSlots } from "../gate/open-slots.ts";
import type { HashRanges } from "../gate/ranges.ts";
import { OPEN } from "../gate/slot-states.ts";
import { rangeOfBucket } from "../gate/survey.ts";
import { FlightTable } from "./flight-table.ts";
import type { Flight } from "./flight.ts";
import { loadFlight, loadPromised, MAX_FLIGHT_BYTES } from "./headers.ts";
import { type FastOutput, type FlightRecord, writeVote } from "./output.ts";
import { ACCEPT, ACCEPTED, CHOSEN, FETCH, INPUT, LEARN, PROMISE, Row, STATE_QUERY, STATE_REPLY } from "./row.ts";
import { FastSteps } from "./steps.ts";
import { restedPositionOf } from "../common/rested-records.ts";

export interface FastHost extends FastOutput {
  readonly context: Context;
  readonly store: Pick<Store, "load">;
  readonly counters: Counters;
  readonly slots: OpenSlots;
  readonly ranges: HashRanges;
  /** Backups watch the keys that change (C28). */
  readonly changing: { report(key: Key, before: Flight["chosen"], after: Flight): void };
  /** True if the key has an instance, is being loaded for one, or is held (J2). */
  isTaken(key: Key): boolean;
  /** Takes over the instance with the flight's timeout and its records that are not durable. */
  adopt(instance: KeyInstance, flight: Flight): void;
  onPersisted(instance: KeyInstance, sequence: number): void;
  passOn(key: Key, input: Input): void;
}

export class FastPath {
  readonly host: FastHost;
  readonly steps: FastSteps;
  readonly #flights = new FlightTable();
  readonly #results: LoadedKey[] = [];
  #rows: Row[] = [];
  /** No flight has an earlier timeout; 0 = none has one. */
  wakeTick = 0;

  constructor(host: FastHost) {
    const { context, counters } = host;
    const maxBytes = Math.min(MAX_FLIGHT_BYTES, context.maxEntryBytes);
    this.host = host;
    this.steps = new FastSteps(context, host, counters, maxBytes);
  }

  get size(): number {
    return this.#flights.all.length;
  }

  get flights(): readonly Flight[] {
    return this.#flights.all;
  }

  get queued(): number {
    return this.#rows.length;
  }

  enqueue(key: Key, input: Input): void {
    const row = new Row(INPUT, key, input.type === "message" ? input.from : -1);
    row.input = input;
    this.#rows.push(row);
  }

  /** Queues the next message of a frame. Returns false if it has no usual form. */
  read(reader: ByteReader, from: ReplicaId): boolean {
    const row = Row.read(reader, from, this.host.context.replicas);
    if (row === null) return false;
    if (row.type === LEARN) this.host.counters.countLearned(row.entry);
    else if (row.type === FETCH) this.host.counters.catchUps++;
    this.#rows.push(row);
    return true;
  }

  /** Steps or passes on all queued inputs. It calls no client: replies and changes wait in `steps`. */
  run(): void {
    if (!this.steps.isUsual()) this.passOn(() => true);
    const rows = this.#rows;
    if (rows.length === 0) return;
    this.#rows = [];
    this.#findFlights(rows);
    for (const row of rows) {
      const { flight } = row;
      if (flight !== null && this.#mayStep(flight) && this.#step(flight, row)) {
        this.host.counters.fastSteps++;
        this.#noteWake(flight);
        continue;
      }
      if (flight !== null) this.#release(flight);
      this.host.passOn(row.key, row.toInput());
    }
    for (const { flight } of rows) if (flight?.isIdle() === true) this.#release(flight);
    if (this.size === 0) this.wakeTick = 0;
  }

  #step(flight: Flight, row: Row): boolean {
    const { chosen } = flight;
    const isFast = this.steps.step(flight, row);
    this.host.changing.report(flight.key, chosen, flight);
    return isFast;
  }

  /** Passes on all queued inputs of some keys. */
  passOn(isWanted: (key: Key) => boolean): void {
    for (const row of this.#rows.splice(0)) {
      if (isWanted(row.key)) this.host.passOn(row.key, row.toInput());
      else this.#rows.push(row);
    }
  }

  /** A key that cannot be fast gets a flight that stays closed, so its later inputs follow the first one. */
  #findFlights(rows: readonly Row[]): void {
    const loading: Flight[] = [];
    let hasTakeover = false;
    for (const row of rows) {
      if (row.flight?.isOpen === true) continue; // an own vote
      const { key, type } = row;
      const hash = FlightTable.hashOf(key);
      let flight = this.#flights.get(key, hash);
      if (flight === null) {
        flight = this.#flights.add(key, hash);
        if (flight !== null && beginsFlight(row) && !this.host.isTaken(key)) loading.push(flight);
      }
      if (flight !== null && type !== STATE_QUERY) flight.needsEntry = true;
      hasTakeover ||= type === ACCEPT && row.ballot.round > 0;
      row.flight = flight;
    }
    if (loading.length > 0) this.#loadAll(loading, hasTakeover);
  }

  /** In the second phase of a takeover, the chosen entry lies below the newest record. */
  #loadAll(flights: readonly Flight[], hasTakeover: boolean): void {
    const keys: Key[] = [];
    for (const { key, needsEntry } of flights) if (needsEntry) keys.push(key);
    let withEntry = 0;
    let withoutEntry = keys.length;
    for (const { key, needsEntry } of flights) if (!needsEntry) keys.push(key);
    this.host.store.load(keys, this.#results, hasTakeover ? undefined : withoutEntry);
    for (const flight of flights) {
      flight.isOpen = this.load(flight, resultAt(this.#results, flight.needsEntry ? withEntry++ : withoutEntry++));
    }
  }

  load(flight: Flight, records: LoadedKey): boolean {
    const { context, ranges } = this.host;
    flight.range = rangeOfBucket(records.bucket);
    if (records.corrupt) return false;
    flight.restedPosition = restedPositionOf(records, context.restedLsn);
    if (records.slots > 0)
      return (
        loadFlight(flight, records, context) ||
        loadPromised(flight, records, context, ranges.absentAs(flight.key, flight.range))
      );
    flight.chosen = ranges.absentAs(flight.key, flight.range);
    flight.position = flight.chosen.position;
    flight.leader = leaderOf(flight.key, flight.chosen, context.replicas);
    flight.loss = context.lossAll;
    return true;
  }

  /** The store can become full during a turn. */
  #mayStep({ isOpen, key, range }: Flight): boolean {
    const { context, slots, ranges } = this.host;
    if (ranges.databases.pauseOf(key) !== null) return false;
    return isOpen && context.space.hasEnough && slots.stateOf(key) === OPEN && ranges.pauseOf(range, key) === null;
  }

  #noteWake({ wakeTick }: Flight): void {
    if (wakeTick > 0 && (this.wakeTick === 0 || wakeTick < this.wakeTick)) this.wakeTick = wakeTick;
  }

  /** The record is durable, so its vote may leave (P2). */
  onDurable(record: FlightRecord): void {
    const { flight, sequence, proposer, entry } = record;
    if (flight.instance !== null) this.host.onPersisted(flight.instance, sequence);
    else {
      flight.durable = Math.max(flight.durable, sequence);
      if (flight.isIdle()) this.#release(flight);
    }
    if (proposer === this.host.context.self) {
      const row = new Row(entry === null ? PROMISE : ACCEPTED, flight.key, proposer);
      row.flight = flight;
      row.position = record.position;
      row.ballot = record.ballot;
      row.number = entry?.hash ?? 0;
      this.#rows.push(row);
    } else if (proposer !== -1) writeVote(this.host, record);
  }

  /** Passes on the flights whose timeout is due. */
  releaseDue(tick: number): void {
    if (this.wakeTick === 0 || tick < this.wakeTick) return;
    this.wakeTick = 0;
    for (const flight of this.#flights.all.slice()) {
      if (flight.wakeTick > 0 && flight.wakeTick <= tick) this.host.passOn(flight.key, { type: "tick" });
      else this.#noteWake(flight);
    }
  }

  flightOf(key: Key): Flight | null {
    return this.size === 0 ? null : this.#flights.get(key, FlightTable.hashOf(key));
  }

  /** Turns the key's flight into an instance, if it has one. */
  release(key: Key): void {
    const flight = this.flightOf(key);
    if (flight !== null) this.#release(flight);
  }

  releaseAll(isWanted: (flight: Flight) => boolean = () => true): void {
    if (this.size > 0) for (const flight of this.#flights.all.filter(isWanted)) this.#release(flight);
  }

  #release(flight: Flight): void {
    const hasState = flight.isOpen && !flight.isIdle();
    if (flight.isOpen && !hasState) this.steps.retire(flight.chosen);
    this.#flights.remove(flight);
    if (!hasState) return;
    flight.instance = flight.toInstance(this.host.context);
    this.host.adopt(flight.instance, flight);
  }

  /** Drops the queued messages that the peer sent before its loss (P31). */
  fencePeer(replica: ReplicaId): void {
    this.#rows = this.#rows.filter(({ from }) => from !== replica);
  }

  dropQueued(): void {
    this.#rows = [];
  }
}

function beginsFlight({ type, key, input }: Row): boolean {
  if (input === null) return type !== ACCEPTED && type !== CHOSEN && type !== STATE_REPLY && type !== PROMISE;
  return (input.type === "write" || input.type === "read") && isServedKey(key);
}
