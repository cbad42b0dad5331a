/**
 * Messages that may leave only when records are durable (P2). Each batch of records has a token. Under that token, this
 * class keeps the waiting messages, and the key instances to inform when the batch is durable.
 */
import { assert } from "../../base/assert.ts";
import { TransientMap } from "../../base/transient-map.ts";
import type { Envelope } from "../../paxos/effects.ts";
import type { FlightRecord } from "../fast/output.ts";
import type { OpenInstance } from "./instance-table.ts";

interface Batch {
  readonly envelopes: Envelope[];
  /** Instances with records in the batch, and for each instance the number of its last record there. */
  readonly instances: OpenInstance[];
  readonly sequences: number[];
  readonly flights: FlightRecord[];
  /** A vote of a flight or for a joint commit waits for the batch. */
  hasVotes: boolean;
  /** It has records of joint commits. */
  hasJoint: boolean;
}

export class HeldMessages {
  /** Submitted batches by token. */
  readonly #batches = new TransientMap<number, Batch>();
  #nextToken = 1;
  #gathering: Batch = emptyBatch();

  /** Drops all waiting messages and notifications. The batches themselves continue. */
  clear(): void {
    for (const { envelopes, instances, sequences, flights } of [...this.#batches.values(), this.#gathering]) {
      envelopes.length = 0;
      instances.length = 0;
      sequences.length = 0;
      flights.length = 0;
    }
  }

  /** Token of the batch that is being filled. */
  get nextToken(): number {
    return this.#nextToken;
  }

  /** True if the batch that is being filled has records of key instances or joint commits, and no message waits for it. */
  get isUnawaited(): boolean {
    const { envelopes, hasVotes, hasJoint, instances, flights } = this.#gathering;
    return envelopes.length === 0 && !hasVotes && (hasJoint || instances.length + flights.length > 0);
  }

  /** Number of submitted batches that are not complete. */
  get pending(): number {
    return this.#batches.size;
  }

  /** All batches up to this token are complete. */
  get endedThrough(): number {
    const [oldest] = this.#batches.keys();
    return (oldest ?? this.#nextToken) - 1;
  }

  addFlight(record: FlightRecord): void {
    record.flight.lastToken = this.#nextToken;
    this.#gathering.flights.push(record);
    this.#gathering.hasVotes ||= record.proposer !== -1;
  }

  addJoint(isAwaited: boolean): void {
    this.#gathering.hasJoint = true;
    this.#gathering.hasVotes ||= isAwaited;
  }

  /** The instance has put records into the current batch, up to number `sequence`. */
  addInstance(open: OpenInstance, sequence: number): void {
    const { instances, sequences } = this.#gathering;
    if (open.lastToken === this.nextToken) {
      const at = instances.lastIndexOf(open);
      assert(at >= 0, "an instance with records in this batch is listed in it");
      sequences[at] = sequence;
      return;
    }
    open.lastToken = this.nextToken;
    instances.push(open);
    sequences.push(sequence);
  }

  /** True if the batch is complete, even if its instances have not been informed yet. */
  hasEnded(token: number): boolean {
    return token < this.#nextToken && !this.#batches.has(token);
  }

  /** Keeps `envelope` until the batch `token` is durable. */
  hold(envelope: Envelope, token: number): void {
    const batch = token === this.nextToken ? this.#gathering : this.#batches.get(token);
    assert(batch !== undefined, "a message waits only for a batch that is not complete");
    batch.envelopes.push(envelope);
  }

  /** The current batch was submitted as `token`. */
  submitted(token: number): void {
    assert(token === this.nextToken, "tokens rise by one");
    this.#batches.set(token, this.#gathering);
    this.#nextToken++;
    this.#gathering = emptyBatch();
  }

  /** Removes and returns a complete batch. */
  take(token: number): Batch {
    const batch = this.#batches.get(token);
    assert(batch !== undefined, "a batch completes once");
    this.#batches.delete(token);
    return batch;
  }
}

function emptyBatch(): Batch {
  return { envelopes: [], instances: [], sequences: [], flights: [], hasVotes: false, hasJoint: false };
}
