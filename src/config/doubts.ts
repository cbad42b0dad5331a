/**
 * Finds valid values that probably mean something else than their author thinks. They keep their meaning, because a working
 * node may depend on it. Each function returns a warning, or null.
 */
import { isIP } from "node:net";
import { type Address, formatAddress } from "./server-config.ts";
import type { KeyPath } from "./settings.ts";
import { isLoopback } from "./units.ts";

const PATH_KEYS = new Set(["data", "path", "snapshotDirectory", "unixSocket", "cert", "key", "ca", "clientCa"]);
const NAME_KEYS = new Set(["cluster", "node", "zone", "name", "users", "log"]);
/** The cache has no lower limit that would catch a forgotten unit. */
const LEAST_LIKELY_BYTES = 4096;

export interface Doubt {
  readonly path: KeyPath;
  readonly text: string;
}

export function doubtAboutPath(path: string): string | null {
  const part = path.split("/").find((one) => /^~[\w-]*$|\$[{(]?[A-Za-z_]/.test(one));
  if (part === undefined) return null;
  return `only a shell expands ${part}, so here it is a name like any other; write the full path, and move existing files there`;
}

function doubtAboutNumber(typed: string, key: string): string | null {
  const [, whole, fraction = "", unit = ""] = /^([1-9]\d{0,2})\.(\d{3})\s*([a-z]*)$/i.exec(typed) ?? [];
  // Eighths, as in 1.125GiB, need three digits.
  if (whole !== undefined && !/^(125|375|625|875)$/.test(fraction))
    return `${typed} means ${Number(`${whole}.${fraction}`)}${unit}; write that, or ${whole}${fraction}${unit}`;
  const isFewBytes = key === "cache" && Number(typed) > 0 && Number(typed) <= LEAST_LIKELY_BYTES;
  return isFewBytes ? `${typed} means ${typed} bytes; add a unit, as in ${typed}MiB` : null;
}

/** Looks at the numbers and paths in options. `typedAt` returns a number's text, where that is known. */
export function doubtsAboutValues(
  value: unknown,
  typedAt: (path: KeyPath) => string | undefined = () => undefined,
  path: KeyPath = [],
): Doubt[] {
  const key = path.findLast((part) => typeof part === "string") ?? "";
  if (NAME_KEYS.has(key) || path.length > 3) return [];
  if (typeof value === "object" && value !== null) {
    const parts: [string | number, unknown][] = Array.isArray(value) ? [...value.entries()] : Object.entries(value);
    return parts.flatMap(([part, inner]) => doubtsAboutValues(inner, typedAt, [...path, part]));
  }
  const typed = typeof value === "number" ? (typedAt(path) ?? String(value)) : value;
  if (typeof typed !== "string") return [];
  const text = PATH_KEYS.has(key) ? doubtAboutPath(typed) : doubtAboutNumber(typed, key);
  return text === null ? [] : [{ path, text }];
}

/** `isSpread`: the cluster has several machines. */
function doubtAboutHost({ host }: Address, isSpread: boolean): string | null {
  if (/^[0.:]+$/.test(host) || (isSpread && isLoopback(host))) return "leads each machine to itself";
  // The resolver reads 010 as 8, and 10.0.1 as 10.0.0.1.
  return /^[\d.]+$/.test(host) && isIP(host) === 0 ? "is not four numbers up to 255 without leading zeros" : null;
}

/** Looks at the addresses to which others connect. */
export function doubtsAboutNodes(nodes: readonly { id: string; peer: Address; client: Address }[]): Doubt[] {
  const isSpread = new Set(nodes.map(({ peer }) => (isLoopback(peer.host) ? "" : peer.host))).size > 1;
  return nodes.flatMap((node) =>
    (node.client === node.peer ? (["peer"] as const) : (["peer", "client"] as const)).flatMap((side) => {
      const why = doubtAboutHost(node[side], isSpread);
      if (why === null) return [];
      const users = side === "peer" ? "the other nodes" : "Sentinel and cluster clients";
      const text = `${users} connect to ${formatAddress(node[side])}, which ${why}; write the address at which they reach ${node.id}`;
      return [{ path: ["nodes", node.id, side], text }];
    }),
  );
}

/** `password` has one character per byte. The warning does not quote it. */
export function doubtAboutPassword(password: string): string | null {
  if (/[\r\n]$/.test(password)) return "ends with a blank line, which counts as a part of it; $(cat FILE) drops that";
  if (/[\r\n]/.test(password)) return "has several lines, which all count";
  if (/^(\xef\xbb\xbf|\xff\xfe)/.test(password)) return "begins with a byte-order mark, which counts as a part of it";
  return /^[ \t]|[ \t]$/.test(password) ? "begins or ends with a space, which counts as a part of it" : null;
}
