/** Writes the data that a call is to find, through the entrance of its load. */
import type { NodeBatchOperation } from "../../src/api/calls/batch.ts";
import type { Words } from "../verification/nodes/connections/server.ts";
import type { Data, Target } from "./load.ts";

type Filling = Pick<Target, "key" | "keys" | "value">;

/** Small portions take the cheapest commit protocol, and so the least CPU time of the sweep. */
const PORTION = { keys: 512, bytes: 128 << 10 } as const;

export function operationsOf(data: Data, { key, keys, value }: Filling): NodeBatchOperation[] {
  if (data === "nothing") return [];
  const operationOf = {
    strings: (name: string): NodeBatchOperation => ({ type: "put", key: name, value }),
    hashes: (name: string): NodeBatchOperation => ({ type: "hash.set", key: name, field: "f", value }),
    hash: (field: string): NodeBatchOperation => ({ type: "hash.set", key, field, value }),
    list: (): NodeBatchOperation => ({ type: "list.push", key, value }),
    set: (member: string): NodeBatchOperation => ({ type: "memberSet.add", key, member }),
    sortedSet: (member: string, score: number): NodeBatchOperation => ({ type: "sortedSet.set", key, member, score }),
    stream: (): NodeBatchOperation => ({ type: "stream.add", key, fields: { value } }),
    log: (): NodeBatchOperation => ({ type: "logs.append", key, value }),
  }[data];
  return keys.map(operationOf);
}

export function commandsOf(data: Data, { key, keys, value }: Filling): Words[] {
  if (data === "nothing") return [];
  if (data === "log") throw new Error("only the library has logs");
  const commandOf = {
    strings: (name: string): Words => ["SET", name, value],
    hashes: (name: string): Words => ["HSET", name, "f", value],
    hash: (field: string): Words => ["HSET", key, field, value],
    list: (): Words => ["RPUSH", key, value],
    set: (member: string): Words => ["SADD", key, member],
    sortedSet: (member: string, score: number): Words => ["ZADD", key, String(score), member],
    stream: (): Words => ["XADD", key, "*", "f", value],
  }[data];
  return keys.map(commandOf);
}

/** `bytes`: of each write. */
export function inPortions<Write>(writes: readonly Write[], bytes: number): Write[][] {
  const size = Math.max(1, Math.min(PORTION.keys, Math.floor(PORTION.bytes / bytes)));
  return Array.from({ length: Math.ceil(writes.length / size) }, (_, at) => writes.slice(at * size, (at + 1) * size));
}
