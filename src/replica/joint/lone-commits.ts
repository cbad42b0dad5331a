/** The only replica of a group needs no record and no verdict. It writes the entries of a commit in one atomic batch (J9). */
import { TransientMap } from "../../base/transient-map.ts";
import type { Commit, CommitId } from "../../codec/joint.ts";
import type { Coordinator, Round } from "./coordinator.ts";
import type { Change, Hold, Holds } from "./holds.ts";
import type { JointHost } from "./host.ts";
import type { Ledger } from "./ledger.ts";

/** A record takes less than this in a batch, besides its value and twice its key: a flushed record may be deleted first. */
const RECORD_BYTES = 192;

interface Writing {
  readonly round: Round;
  readonly hold: Hold;
  readonly changes: readonly Change[];
}

export class LoneCommits {
  readonly #host: JointHost;
  readonly #holds: Holds;
  readonly #ledger: Ledger;
  /** The commits whose batches are not durable yet, by their numbers. */
  readonly #writing = new TransientMap<number, Writing>();
  /** What the commits take in the open batch; 0 if it has none. */
  #bytes = 0;

  constructor(host: JointHost, holds: Holds, ledger: Ledger) {
    this.#host = host;
    this.#holds = holds;
    this.#ledger = ledger;
  }

  fits(commit: Commit): boolean {
    const { records, store } = this.#host;
    const isSmall = commit.parts.every(({ entry }) => (entry?.bytes.length ?? 0) < store.facts.largeValueBytes);
    return isSmall && bytesOf(commit) <= records.maxBatchBytes;
  }

  /** The commits get batches of their own, because the store divides one that other records have made too large (D6). */
  write(round: Round): void {
    const { records, batches } = this.#host;
    const { id } = round.commit;
    const bytes = bytesOf(round.commit);
    if (this.#bytes === 0 || this.#bytes + bytes > records.maxBatchBytes) this.#submit();
    this.#bytes += bytes;
    const hold = this.#holds.begin(round.commit, round.views, () => undefined);
    const changes = this.#holds.write(hold, () => undefined);
    this.#writing.set(id.sequence, { round, hold, changes });
    // So listeners and the client learn of the commit in the same turn.
    this.#ledger.whenDurable(batches.nextToken, () =>
      this.#host.send(id.coordinator, { type: "verdict", id, verdict: "commit" }),
    );
  }

  onWritten({ sequence }: CommitId, coordinator: Coordinator): void {
    const writing = this.#writing.get(sequence);
    if (writing === undefined) return;
    this.#writing.delete(sequence);
    this.#holds.release(writing.hold, writing.changes);
    coordinator.onVerdict(writing.round, "commit");
  }

  endTurn(): void {
    if (this.#bytes > 0) this.#submit();
  }

  #submit(): void {
    this.#host.records.submit();
    this.#bytes = 0;
  }

  clear(coordinator: Coordinator): void {
    for (const { round } of this.#writing.values()) coordinator.giveUp(round);
    this.#writing.clear();
  }
}

function bytesOf({ parts }: Commit): number {
  return parts.reduce(
    (sum, { key, entry }) => sum + (entry === null ? 0 : 2 * key.length + RECORD_BYTES + entry.bytes.length),
    0,
  );
}
