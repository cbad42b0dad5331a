// Transactions over 2 and 10 keys on three real nodes, beside etcd's Txn and Redis. --help explains the points.
import { comparisonOptions, KEYS, runComparison, VALUE } from "./lib/clusters/comparison.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { anyOf } from "./lib/requests.mjs";

const PEERS = ["redis", "etcd"];
const HOT_CLIENTS = 100;
const TRANSFER = "redis.call('DECRBY', KEYS[1], 1) return redis.call('INCRBY', KEYS[2], 1)";

/** `count` different keys, each one of `among`. */
const keysOf = (name, count, among) => Array.from({ length: count }, (_, i) => `${name}:${i}:${anyOf(among)}`);
const mset = (count, among) => [[["MSET", ...keysOf("value", count, among).flatMap((key) => [key, VALUE])]]];
const multi = (among) => [[["MULTI"], ...keysOf("account", 2, among).map((key) => ["INCR", key]), ["EXEC"]]];

const POINTS = [
  { name: "get", peers: ["other"], isRead: true, requests: [[["GET", `string:${anyOf(KEYS)}`]]] },
  { name: "incr", peers: ["other"], requests: [[["INCR", `counter:${anyOf(KEYS)}`]]] },
  { name: "mset10", peers: PEERS, requests: mset(10, KEYS) },
  { name: "mset2", peers: PEERS, requests: mset(2, KEYS) },
  { name: "mset10-hot", peers: PEERS, clients: HOT_CLIENTS, requests: mset(10, 1) },
  { name: "mset2-hot", peers: PEERS, clients: HOT_CLIENTS, requests: mset(2, 1) },
  { name: "mget2", peers: PEERS, isRead: true, requests: [[["MGET", ...keysOf("value", 2, KEYS)]]] },
  { name: "multi2", peers: ["redis"], requests: multi(KEYS) },
  { name: "multi2-hot", peers: ["redis"], clients: HOT_CLIENTS, requests: multi(1) },
  { name: "script2", peers: ["redis"], requests: [[["EVAL", TRANSFER, "2", ...keysOf("account", 2, KEYS)]]] },
];

const about = "Transactions over several keys, beside etcd and Redis.";
await runComparison(
  "bench:transactions",
  POINTS,
  readBenchOptions("bench:transactions", about, comparisonOptions(POINTS, PEERS)),
);
