/**
 * Commands of Redis that work on data, and that plogdb lacks. Their error is a failure (C29), because a program may rely on
 * their effect. Other unknown commands are not: clients try them to find out what a server can do.
 */
export const MISSING_COMMANDS: ReadonlySet<string> = new Set([
  ...["dump", "restore", "restore-asking", "migrate", "swapdb", "fcall", "fcall_ro"],
  ...["hexpire", "hexpireat", "hpexpire", "hpexpireat", "hpersist", "hgetdel", "hgetex", "hsetex"],
]);
