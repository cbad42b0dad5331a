/**
 * A check before a cluster of one node grows. The configuration of that node may name no other node. If the node later
 * lost its disk, its next start would begin a new, empty cluster and answer clients. So the configuration must name
 * other nodes under `join` before the cluster grows.
 */
import { formatAddress, type ServerConfig } from "../../config/index.ts";
import { type ClusterMap, type MapNode, onlyMember } from "../../map/cluster-map.ts";

/** What the next start of this node reads. */
export interface ConfigSource {
  /** The thread for scripts starts with the server, and not with the first script. It is also the default of `warmUp`. */
  readonly startsScripts?: boolean;
  /** The name of the file, for messages to operators. */
  readonly file: string;
  /** Throws a ConfigError. */
  readonly read: () => ServerConfig;
}

/**
 * Returns why the nodes cannot be added yet and what to do, or null if they can be added. `source` is null if a program
 * has started the node.
 */
export function missingJoin(
  map: ClusterMap,
  config: Pick<ServerConfig, "nodeId" | "join" | "peer">,
  source: ConfigSource | null,
  added: readonly MapNode[],
): string | null {
  if (onlyMember(map) === undefined || added.length === 0) return null;
  const own = formatAddress(config.peer);
  let join: ServerConfig["join"];
  try {
    ({ join } = source?.read() ?? config);
  } catch (error) {
    return `the configuration of ${config.nodeId} is needed when it starts on an empty disk, and is not valid: ${String(error)}`;
  }
  if (join?.some((address) => formatAddress(address) !== own) === true) return null;
  const line = `join: [${added.map(({ peer }) => formatAddress(peer)).join(", ")}]`;
  const why = `if ${config.nodeId} loses its disk, it cannot find the others and starts as an empty cluster`;
  return source === null
    ? `${why}: start it again with "join" in its configuration, then repeat the command. As in a file: ${line}`
    : `${why}. Add this line to ${source.file}, then repeat the command; no restart is needed: ${line}`;
}
