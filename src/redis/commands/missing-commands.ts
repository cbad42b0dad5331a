/**
 * Commands of Redis that work on data, and that plogdb lacks. Their error is a failure (C29), because a program may rely on
 * their effect. Other unknown commands are not: clients try them to find out what a server can do.
 */
export const MISSING_COMMANDS: ReadonlySet<string> = new Set([
  ...["restore-asking", "migrate", "swapdb"],
  ...["hexpire", "hexpireat", "hpexpire", "hpexpireat", "hpersist", "hgetdel", "hgetex", "hsetex"],
]);

const OTHERS: ReadonlySet<string> = new Set([
  ...["save", "bgsave", "bgrewriteaof", "replicaof", "slaveof", "sync", "psync", "replconf", "failover", "lolwut"],
  ...["pfdebug", "pfselftest", "module", "module|help", "module|list", "module|load", "module|loadex", "module|unload"],
  ...["doctor", "stats", "malloc-stats", "purge"].map((word) => `memory|${word}`),
  ...["doctor", "graph", "histogram"].map((word) => `latency|${word}`),
  ...["addslots", "addslotsrange", "delslots", "delslotsrange", "flushslots"].map((word) => `cluster|${word}`),
  ...["bumpepoch", "count-failure-reports", "saveconfig", "set-config-epoch"].map((word) => `cluster|${word}`),
  ...["failover", "forget", "links", "meet", "myshardid", "replicas", "replicate", "reset", "setslot", "slaves"].map(
    (word) => `cluster|${word}`,
  ),
]);

/** Access rules that were written for Redis may name commands that plogdb lacks. */
export function isOtherCommandOfRedis(name: string): boolean {
  return MISSING_COMMANDS.has(name) || OTHERS.has(name);
}
