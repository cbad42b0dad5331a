/** Why a call on a `Keyspace` cannot go on. */

/** The key holds another kind of value than the command works on. */
export class WrongKind extends Error {
  constructor() {
    super("Operation against a key holding the wrong kind of value");
  }
}

/** The call exceeds a limit. It ends as a whole, and changes nothing. */
export class LimitError extends Error {}
