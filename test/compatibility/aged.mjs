// @ts-check
// What long use leaves: a store that merge has turned over, strings that renewals have moved into pages, and the states
// of verifying jobs. write-volumes.mjs lets a release write them, and aged.test.ts reads them with this version.
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { PATIENT, repliesTo } from "./contents.mjs";

/** @typedef {import("../support/cluster.mjs").ClusterNode} ClusterNode */

const KEYS = Array.from({ length: 40 }, (_, at) => `key:${at}`);
const YEAR_2200_MS = 7_258_118_400_000;

/** A single node, because peers would repair what it has lost. */
export const AGED_NODE = { nodes: 1, storage: "{ size: 16MiB }", extra: PATIENT };
export const JOBS = [
  "rw=randwrite fsync=8 verify=crc32c",
  "rw=write verify_pattern=0xfeed",
  "rw=randwrite bsrange=4k-16k loops=2 verify=md5",
];

/** @param {string} job */
export function wordsOfJob(job) {
  const options = `name=a filename=data size=64k ${job}`.split(" ").map((word) => `--${word}`);
  return ["bench", "disk", "--tools=plain", ...options];
}

/** @param {ClusterNode} node @param {string} field */
async function countOf(node, field) {
  return Number((await node.info()).get(field));
}

/** What a cluster has acknowledged. */
export class Contents {
  /** @type {Map<string, string | null>} */
  values = new Map();
  /** @type {Map<string, number>} */
  expiries = new Map();
  #round;

  /** Contents with distant first rounds share only the keys that each round rewrites. */
  constructor(firstRound = 0) {
    this.#round = firstRound;
  }

  /**
   * Rewrites keys until the node has merged extents. Each round also leaves a key at rest, which merge must copy.
   * @param {ClusterNode} node
   */
  async age(node) {
    const client = await node.connect();
    await client.must("CLIENT", "ORDER", "KEY");
    /** @param {string} key @param {number} at */
    const write = (key, at) => {
      const value = (at + this.#round) % 7 === 0 ? null : `${key} ${this.#round};`.repeat(at % 2 === 0 ? 5 : 1500);
      this.values.set(key, value);
      return value === null ? client.must("DEL", key) : client.must("SET", key, value);
    };
    const before = await countOf(node, "merge_bytes_copied");
    await until("merge has copied records", async () => {
      await Promise.all([`resting:${++this.#round}`, ...KEYS].map(write));
      return (await countOf(node, "merge_bytes_copied")) > before;
    });
    client.close();
  }

  /**
   * Adds a long string, and renews all until the new one has moved into pages (C40).
   * @param {ClusterNode} node
   */
  async renew(node) {
    const name = `session:${++this.#round}`;
    this.values.set(name, name.repeat(5000));
    this.expiries.set(name, -1);
    await node.ask(["SET", name, name.repeat(5000)]);
    const before = await countOf(node, "pages_written");
    await until("the string is in pages", async () => {
      const atMs = YEAR_2200_MS + ++this.#round;
      for (const key of this.expiries.keys()) {
        await node.ask(["PEXPIREAT", key, String(atMs)]);
        this.expiries.set(key, atMs);
      }
      return (await countOf(node, "pages_written")) > before;
    });
  }

  /** @param {ClusterNode} node */
  async append(node) {
    for (const key of this.expiries.keys()) {
      await node.ask(["APPEND", key, "!"]);
      this.values.set(key, `${this.values.get(key)}!`);
    }
  }
}

/**
 * `keep` gets the folder with the volume, the hashes of replies in replies.json, and a folder for each job.
 * @param {string} command
 * @param {(folder: string) => void} keep
 */
export async function writeAged(command, keep) {
  const cluster = await Cluster.start({ ...AGED_NODE, command });
  try {
    const contents = new Contents();
    await contents.renew(cluster.node(0));
    await contents.age(cluster.node(0));
    const reads = [...contents.values.keys()].flatMap((key) => [`GET ${key}`, `PEXPIRETIME ${key}`]);
    writeFileSync(join(cluster.dir, "replies.json"), JSON.stringify(await repliesTo(cluster.node(0), reads)));
    await cluster.killAll();
    for (const [at, job] of JOBS.entries()) {
      const cwd = join(cluster.dir, `job-${at}`);
      mkdirSync(cwd);
      execFileSync(process.execPath, [command, ...wordsOfJob(`${job} do_verify=0`)], { cwd, stdio: "pipe" });
    }
    keep(cluster.dir);
  } finally {
    await cluster.destroy();
  }
}
