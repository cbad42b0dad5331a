/** The only replica of a group needs no record and no verdict. It writes the entries of a commit in one atomic batch (J9). */
import type { Commit } from "../../codec/joint.js";
import type { Coordinator, Round } from "./coordinator.js";
import type { Holds } from "./holds.js";
import type { JointHost } from "./host.js";
import type { Ledger } from "./ledger.js";

/** A record takes less than this in a batch, besides its value and twice its key: a flushed record may be deleted first. */
const RECORD_BYTES = 192;

export class LoneCommits {
  readonly #host: JointHost;
  readonly #holds: Holds;
  readonly #ledger: Ledger;
  /** The rounds whose batches are not durable yet. */
  readonly #writing: Round[] = [];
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
  write(round: Round, coordinator: Coordinator): void {
    const { records, batches } = this.#host;
    const bytes = bytesOf(round.commit);
    if (this.#bytes === 0 || this.#bytes + bytes > records.maxBatchBytes) this.#submit();
    this.#bytes += bytes;
    const hold = this.#holds.begin(round.commit, round.views, () => undefined);
    const changes = this.#holds.write(hold, () => undefined);
    this.#writing.push(round);
    this.#ledger.whenDurable(batches.nextToken, () => {
      this.#writing.splice(this.#writing.indexOf(round), 1);
      this.#holds.release(hold, changes);
      coordinator.onVerdict(round, true);
    });
  }

  endTurn(): void {
    if (this.#bytes > 0) this.#submit();
  }

  #submit(): void {
    this.#host.records.submit();
    this.#bytes = 0;
  }

  clear(coordinator: Coordinator): void {
    for (const round of this.#writing.splice(0)) coordinator.giveUp(round);
  }
}

function bytesOf({ parts }: Commit): number {
  return parts.reduce(
    (sum, { key, entry }) => sum + (entry === null ? 0 : 2 * key.length + RECORD_BYTES + entry.bytes.length),
    0,
  );
}
