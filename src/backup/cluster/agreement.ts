/**
 * Finds the node from which most buckets of a group can be read. A node has all keys of a bucket if a majority,
 * including that node, has reported the same digest for the bucket. While clients write, even the digests of up-to-date
 * nodes differ for a moment.
 */

/** The digests that a member of the group has reported. Members that have lost state are left out. */
export interface Report {
  /** Identifies the member's process: after a restart, the member has another connection. */
  readonly connection: object;
  readonly digests: BigUint64Array;
}

export interface Agreement<Member extends Report> {
  /** The member whose keys are read. */
  readonly source: Member;
  /** By bucket: the digest of the source when it was compared last. */
  readonly digests: BigUint64Array;
  /** By bucket: a majority had this digest. */
  readonly isAgreed: boolean[];
}

/** Chooses the member that agrees with a majority on most buckets. `turn` breaks ties. */
export function agreementOf<Member extends Report>(
  members: readonly Member[],
  majority: number,
  turn: number,
): Agreement<Member> {
  let best: Agreement<Member> | null = null;
  let most = -1;
  for (let i = 0; i < members.length; i++) {
    const source = members[(i + turn) % members.length];
    if (source === undefined) continue;
    const isAgreed = Array.from(source.digests, (digest, at) => isMajority(members, majority, at, digest));
    const agreed = isAgreed.filter(Boolean).length;
    if (agreed <= most) continue;
    most = agreed;
    best = { source, digests: source.digests.slice(), isAgreed };
  }
  if (best === null) throw new Error("a majority has members");
  return best;
}

/**
 * Updates `found` after another comparison, whose reports are `members`. Marks the buckets on which a majority now
 * agrees with the source.
 */
export function extend(found: Agreement<Report>, members: readonly Report[], majority: number): void {
  const again = members.find(({ connection }) => connection === found.source.connection);
  if (again === undefined) return;
  for (const [at, digest] of again.digests.entries()) {
    if (found.isAgreed[at] === true) continue;
    found.digests[at] = digest;
    found.isAgreed[at] = isMajority(members, majority, at, digest);
  }
}

function isMajority(members: readonly Report[], majority: number, at: number, digest: bigint): boolean {
  let equal = 0;
  for (const { digests } of members) if (digests[at] === digest) equal++;
  return equal >= majority;
}
