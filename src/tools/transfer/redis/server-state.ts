/** Finds out whether a Redis server has current data: a Sentinel has none, and a replica can be behind its master. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Connection } from "../../common/connection.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { connectRedis, nameOf, type RedisAddress } from "./address.ts";

const POLL_MS = 10;
/** A replica that is behind and receives nothing for this long counts as cut off. */
const STALLED_MS = 5000;
/** Longest chain of replicas of replicas. */
const MOST_LINKS = 8;

export interface ServerState {
  /** Changes when the server restarts or gets another master, which can replace all its keys. */
  readonly identity: string;
  /** Null: the server is a master. */
  readonly master: RedisAddress | null;
  /** Names the replication stream, which a master shares with its replicas. */
  readonly streamId: string;
  /** Position in that stream: every change so far has a lower one. */
  readonly offset: number;
  readonly isWritableReplica: boolean;
  /** `min-replicas-to-write` is set. */
  readonly needsReplicas: boolean;
  readonly evictedKeys: number;
  /** By which it removes keys when its memory is full. Null: it has no limit, or refuses writes then. */
  readonly evictionPolicy: string | null;
}

/** The master of a replica cannot be asked, so it is unknown whether the replica is current. */
export class MasterUnknown extends CommandError {}

/** Throws a CommandError for a server without current data. */
export async function stateOf(connection: Connection, address: RedisAddress): Promise<ServerState> {
  const text = String(await connection.call("INFO"));
  const info = new Map([...text.matchAll(/^(\w+):(.*)$/gm)].map(([, name = "", value = ""]) => [name, value]));
  const name = nameOf(address);
  if ((info.get("redis_mode") ?? info.get("server_mode")) === "sentinel") {
    const masters = [...text.matchAll(/name=([^,]*),.*address=([^,]*)/g)].map(([, id, at]) => ` redis://${at} (${id})`);
    throw new CommandError(
      EXIT.usage,
      `${name} is a Sentinel, which holds no keys: name the master${masters.join(" or")}`,
    );
  }
  if (info.get("loading") === "1" || info.get("async_loading") === "1") {
    throw new CommandError(EXIT.failed, `${name} is still loading its data: repeat this command when it has finished`);
  }
  const [host, streamId = ""] = [info.get("master_host"), info.get("master_replid")];
  const master = host === undefined ? null : { ...address, host, port: Number(info.get("master_port")) };
  if (master !== null && info.get("master_link_status") !== "up") throw staleReplica(address, master);
  const policy = info.get("maxmemory_policy") ?? "noeviction";
  return {
    identity: `${info.get("run_id") ?? ""} ${master === null ? "" : streamId}`,
    master,
    streamId,
    offset: Number(info.get("master_repl_offset") ?? Number.NaN),
    isWritableReplica: master !== null && info.get("slave_read_only") === "0",
    needsReplicas: info.has("min_slaves_good_slaves"),
    evictedKeys: Number(info.get("evicted_keys") ?? 0),
    evictionPolicy: policy === "noeviction" || info.get("maxmemory") === "0" ? null : policy,
  };
}

function staleReplica(address: RedisAddress, master: RedisAddress): CommandError {
  const text = `${nameOf(address)} is a replica that does not get the changes of its master, so its keys can be old`;
  return new CommandError(EXIT.failed, `${text}: name the master, redis://${nameOf(master)}`);
}

interface Server {
  readonly address: RedisAddress;
  state(): Promise<ServerState>;
}

/** The state of the server when it has every change that its master had at this call. Throws a CommandError. */
export async function currentState(server: Server): Promise<ServerState> {
  let state = await server.state();
  const { master } = state;
  if (master === null) return state;
  const origin = await originOf(master, MOST_LINKS).catch((error: unknown) => {
    const why = error instanceof Error ? error.message : String(error);
    const text = `${nameOf(server.address)} is a replica, and its master cannot confirm that it is current (${why})`;
    throw new MasterUnknown(
      EXIT.failed,
      `${text}: the newest changes can be missing, unless you import from the master`,
    );
  });
  for (let movedMs = performance.now(); state.streamId !== origin.streamId || state.offset < origin.offset;) {
    if (performance.now() - movedMs > STALLED_MS) throw staleReplica(server.address, master);
    await sleep(POLL_MS);
    const { offset } = state;
    state = await server.state();
    if (state.streamId === origin.streamId && state.offset > offset) movedMs = performance.now();
  }
  return state;
}

/** The state of the master at the beginning of a chain of replicas. */
async function originOf(address: RedisAddress, links: number): Promise<ServerState> {
  if (links === 0) throw new Error(`more than ${MOST_LINKS} replicas follow each other`);
  const connection = await connectRedis(address);
  const state = await stateOf(connection, address).finally(() => connection.close());
  return state.master === null ? state : await originOf(state.master, links - 1);
}
