/** Blocks that a disk cannot read (D42), as the log and warnings name them. */

export interface BadBlock {
  /** The file or device of the volume. */
  readonly path: string;
  /** Of the block of 4 KiB, in bytes from the beginning of `path`. */
  readonly offset: number;
}

export function describeBadBlock({ path, offset }: BadBlock): string {
  return (
    `bad sector: ${path} cannot be read at offset ${offset}. The store reports the records there as damaged, ` +
    "and moves their neighbours away. Check the disk: see docs/operate/disks.md#bad-sectors"
  );
}

/** For programs, which may have no log. */
export function warnOfBadBlock(block: BadBlock): void {
  process.emitWarning(describeBadBlock(block), { type: "PlogdbWarning", code: "PLOGDB_BAD_SECTOR" });
}
