/**
 * `plogdb export`: writes all keys of a cluster to a Redis server, or into a file for `redis-cli --pipe`. Both get the
 * same commands, which carry keys and values with their lengths, so no content can become a command.
 */
import { existsSync } from "node:fs";
import { open, rename } from "node:fs/promises";
import type { KeyValue } from "../../codec/key-value.js";
import type { AdminOptions } from "../admin/access.js";
import { type KeyTaker, readAllKeys } from "../backup/all-keys.js";
import { Nodes } from "../backup/nodes.js";
import { Progress } from "../backup/progress.js";
import { CommandError, EXIT, type ExitCode } from "../exit.js";
import { counted, type Output } from "../output.js";
import { connectRedis, isRedisAddress, parseRedisAddress } from "./address.js";

export interface ExportOptions extends AdminOptions {
  readonly to: string;
}

type Command = readonly (string | Uint8Array)[];

interface Target {
  /** Resolves when more may come. */
  write(database: number, commands: readonly Command[]): Promise<void>;
  close(): Promise<void>;
}

export async function exportCluster(options: ExportOptions, output: Output): Promise<ExitCode> {
  const nodes = await Nodes.of(options);
  const target = isRedisAddress(options.to) ? await serverTarget(options.to) : await fileTarget(options.to);
  let [share, keys, bytes] = [0, 0, 0];
  const progress = new Progress(output);
  let last = Promise.resolve();
  const taker: KeyTaker = {
    take: async (items) => {
      // One write at a time, because each write selects its database on the shared target.
      last = last.then(() => writeItems(target, items));
      await last;
      keys += items.length;
      for (const { value } of items) bytes += value.length;
    },
    onShare: (newShare) => {
      share = newShare;
    },
    onProblem: progress.onProblem,
    isOver: () => false,
  };
  const done = () => ({ share, keys, bytes });
  try {
    await progress.during("export", done, async () => {
      await readAllKeys(nodes, taker);
      await target.close();
    });
  } finally {
    await nodes.close();
  }
  output.event("export", { to: isRedisAddress(options.to) ? "redis" : options.to, keys, bytes });
  output.line(`${counted(keys, "key")} in ${progress.seconds.toFixed(1)} s`);
  return EXIT.ok;
}

async function writeItems(target: Target, items: readonly KeyValue[]): Promise<void> {
  for (const database of new Set(items.map((item) => item.database))) {
    await target.write(database, items.filter((item) => item.database === database).map(commandOf));
  }
}

function commandOf({ key, value, expiryMs }: KeyValue): Command {
  return ["SET", key, value, ...(expiryMs === 0 ? [] : ["PXAT", String(expiryMs)])];
}

async function serverTarget(to: string): Promise<Target> {
  const connection = await connectRedis(parseRedisAddress(to));
  let selected = 0;
  return {
    write: async (database, commands) => {
      if (database !== selected) await connection.call("SELECT", String(database));
      selected = database;
      await Promise.all(commands.map((command) => connection.call(...command)));
    },
    close: () => {
      connection.close();
      return Promise.resolve();
    },
  };
}

async function fileTarget(path: string): Promise<Target> {
  if (existsSync(path)) throw new CommandError(EXIT.usage, `${path} exists already: name a new file`);
  const partial = `${path}.partial`; // an export that failed does not look like a complete one
  const file = await open(partial, "w", 0o600);
  let selected = 0;
  return {
    write: async (database, commands) => {
      const all = database === selected ? commands : [["SELECT", String(database)], ...commands];
      selected = database;
      await file.appendFile(Buffer.concat(all.map(encode)));
    },
    close: async () => {
      await file.sync();
      await file.close();
      await rename(partial, path);
    },
  };
}

function encode(command: Command): Buffer {
  const parts = command.flatMap((word) => {
    const bytes = typeof word === "string" ? Buffer.from(word, "latin1") : word;
    return [Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from("\r\n")];
  });
  return Buffer.concat([Buffer.from(`*${command.length}\r\n`), ...parts]);
}
