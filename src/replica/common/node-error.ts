/** Why a node cannot start or continue: a closed list of codes for exit codes and callers. */

export type NodeErrorCode =
  /** The data directory belongs to another cluster or node, or to a group with other nodes. */
  | "foreign"
  /** Records are damaged and their keys are unknown (P30). */
  | "damaged"
  /** This node alone had the keys of a group, and its disk is lost. */
  | "only-copy"
  /** One commit has got both verdicts (J3). */
  | "contradiction"
  /** The store failed or could not be opened. */
  | "io"
  /** The port could not be opened. */
  | "listen";

export class NodeError extends Error {
  override readonly name = "NodeError";
  readonly code: NodeErrorCode;

  constructor(code: NodeErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}
