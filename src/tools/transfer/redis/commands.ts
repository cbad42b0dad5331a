/** The subcommands `import` and `export`, and their options. */
import type { Command } from "commander";
import { type ClusterFlags, withClusterOptions } from "../../common/cluster-options.ts";
import { finish } from "../../common/exit.ts";
import { makeOutput } from "../../common/output.ts";
import { isRedisAddress, type RedisFlags } from "./address.ts";

interface CopyFlags extends ClusterFlags, RedisFlags {
  readonly replace?: boolean;
  readonly allowMissing?: boolean;
}

interface ImportFlags extends CopyFlags {
  readonly once?: boolean;
  readonly verify?: boolean;
}

interface ExportFlags extends CopyFlags {
  readonly to: string;
}

export function addRedis(program: Command): void {
  withRedisOptions(program.command("import <source>"))
    .description(
      "copy all keys of a Redis or Valkey server (redis://HOST:PORT), an RDB file, or an append-only file or directory into a running cluster",
    )
    .option("--once", "copy everything once, and do not follow changes")
    .option("--verify", "compare both sides completely at the end")
    .action(async (from: string, flags: ImportFlags) => {
      const options = { ...flags, from, isOnce: flags.once === true, isVerified: flags.verify === true, startedMs: 0 };
      const output = makeOutput(flags);
      if (isRedisAddress(from)) {
        const { importFromRedis } = await import("./redis-import.ts");
        finish(await importFromRedis(options, output));
      } else {
        const { importFromFile } = await import("./file-import.ts");
        finish(await importFromFile(options, output));
      }
    });
  withRedisOptions(program.command("export"))
    .description(
      "copy all keys of a running cluster to a Redis server, into an RDB file, or into a file for redis-cli --pipe",
    )
    .requiredOption("--to <target>", "redis://HOST:PORT, or a new file; an RDB file if its name ends in .rdb")
    .action(async (flags: ExportFlags) => {
      const { exportCluster } = await import("./redis-export.ts");
      finish(await exportCluster(flags, makeOutput(flags)));
    });
}

function withRedisOptions(command: Command): Command {
  return withClusterOptions(command)
    .option("--replace", "accept a target that has keys, and overwrite those of the same names")
    .option("--allow-missing", "succeed although something is left out or simplified")
    .option("--redis-password-file <file>", "file with the password for Redis (default: the variable REDISCLI_AUTH)")
    .option("--tls", "connect to Redis with TLS, as rediss:// and the next four options do")
    .option("--cacert <file>", "authority that signed the certificate of Redis (default: the public authorities)")
    .option("--cert <file>", "client certificate for Redis")
    .option("--key <file>", "private key of that certificate (default: in the same file)")
    .option("--sni <name>", "name in the certificate of Redis (default: the host of the address)");
}
