// Goal: the statistics of a node keep their names, order and types, because scripts parse them. Method: INFO and
// /metrics of a server over a real node, compared with what the first release printed.
import { readFileSync } from "node:fs";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import { mergeStatistics } from "../../src/replica/stats/statistics.ts";
import { startServer } from "../../src/server/server.ts";
import { RespClient } from "../support/resp-client.mjs";
import { silent, testConfig } from "./harness.ts";
import { freshDisk, memoryOpener } from "./memory-replica.ts";
import { NaiveService } from "./naive-service.ts";

/** Fields of the section "plogdb"; new ones follow those of the first release. */
const FIELDS = `
  node_id replica cluster_id incarnation storage_id state mode loss loss_all loss_reason lanes undecided writes
  reads writes_ok writes_unknown writes_not_applied fast_rounds submitted_rounds two_phase_rounds forwards
  catch_ups messages_sent frames_sent alarms sweep_passes sweep_buckets_done sweep_since_ticks catch_up_backlog
  catch_up_age_ticks keys_fetched keys_restored undecided_level1 undecided_level2 flushes runs records_written
  bytes_written disk_reads flush_us bytes_used bytes_total space_level merge_debt_bytes live_bytes free_extents
  kept_extents total_extents seconds_to_full stalled_batches stalls merge_bytes_per_second merge_bytes_copied
  merge_extents scrub_passes scrub_bytes damaged_records corrupt_keys index_bytes cache_bytes cache_hits
  cache_misses protocol_version expired_keys expired_waiting dead_keys dead_keys_since_ticks dead_keys_problem
  forgotten_keys collections collections_failed frozen_ranges frozen_ticks_most clock_ahead_ms bytes_allocated bytes_limit
  fast_steps general_steps waiting_for loss_open restoring unfenced found_buckets found_differing found_behind found_diverged
  found_undecided found_learners found_lost_twice found_lost_disks peer_n1 requests_in_flight
  requests_in_flight_bound requests_refused_busy read_p99_us write_p99_us
  clients_waiting flow_state flow_reason
`;

/** ~ marks a gauge. */
const FIGURES = `
  replica~ incarnation~ loss~ lossAll lanes~ undecided~ writes reads writesOk writesUnknown writesNotApplied
  fastRounds submittedRounds twoPhaseRounds forwards catchUps messagesSent framesSent alarms sweepPasses
  sweepBucketsDone~ sweepSinceTicks~ catchUpBacklog~ catchUpAgeTicks~ keysFetched keysRestored undecidedLevel1~
  undecidedLevel2~ flushes runs recordsWritten bytesWritten diskReads flushSeconds~ usedBytes~ capacityBytes~
  mergeDebtBytes~ liveBytes~ freeExtents~
  keptExtents~ totalExtents~ secondsToFull~ stalledBatches~ stalls mergeBytesPerSecond~ mergeBytesCopied
  mergeExtents scrubPasses scrubBytes damagedRecords corruptKeys~ indexBytes~ cacheBytes~ cacheHits cacheMisses
  protocolVersion~ expiredKeys expiredWaiting~ deadKeys~ deadKeysSinceTicks~ forgottenKeys collections
  collectionsFailed frozenRanges~ frozenTicksMost~ clockAheadSeconds~ allocatedBytes~ limitBytes~
`;

function words(text: string): string[] {
  return text.trim().split(/\s+/);
}

let info = "";
let metrics: string[] = [];

beforeAll(async () => {
  const server = await startServer(testConfig(), silent, memoryOpener(freshDisk(1)));
  const client = new RespClient(server.client.port);
  try {
    info = JSON.stringify(await client.ask("INFO", "plogdb"));
    const page = await fetch(`http://127.0.0.1:${server.http?.port}/metrics`);
    metrics = (await page.text()).split("\n");
  } finally {
    client.close();
    await server.close();
  }
});

it("INFO has the released fields in their order", () => {
  const released = words(FIELDS);
  const shown = [...info.matchAll(/(?<=\\n)\w+(?=:)/g)].map(([name]) => name);
  expect(shown.filter((name) => released.includes(name))).toEqual(released);
});

it("the manual explains every field", () => {
  const page = readFileSync(new URL("../../docs/operate/monitoring.md", import.meta.url), "utf8");
  const shown = [...info.matchAll(/(?<=\\n)\w+(?=:)/g)].map(([name]) => name.replace("peer_n1", "peer_NAME"));
  expect(shown.filter((name) => !page.includes(`\`${name}\``))).toEqual([]);
});

it("/metrics has the released metrics of the node, with their types, in their order", () => {
  const expected = words(FIGURES).map((word) => {
    const name = word.replace("~", "");
    const metric = `plogdb_node_${name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`;
    return word.endsWith("~") ? `# TYPE ${metric} gauge` : `# TYPE ${metric}_total counter`;
  });
  expect(metrics.filter((line) => line.startsWith("# TYPE plogdb_node_")).slice(0, expected.length)).toEqual(expected);
});

/** The unit that a name promises. Any other metric counts things, is a number or a version, or is 1 in some state. */
function unitOf(name: string): RegExp {
  if (name.includes("_bytes")) return /^Bytes /;
  if (name.includes("_seconds")) return /^Seconds /;
  if (name.endsWith("_ratio")) return /^Share /;
  if (name.includes("_ticks")) return /^Milliseconds /;
  return /^([A-Z][a-z]+s|Hash ranges|Number of|Version of|1 (for|while|until)) /;
}

it("each metric has a help text of its own, which begins with its unit", () => {
  const helps = new Map(
    metrics
      .map(words)
      .filter(([, kind]) => kind === "HELP")
      .map(([, , name, ...text]) => [name, text.join(" ")]),
  );
  const names = new Set(metrics.flatMap((line) => /^# TYPE (\w+)/.exec(line)?.[1] ?? []));
  expect(names.size).toBeGreaterThan(100);
  for (const name of names) expect(helps.get(name), name).toMatch(unitOf(name));
  expect(new Set(helps.values()).size).toBe(helps.size);
});

it("INFO and /metrics count each commit by its way and reason", async () => {
  const server = await startServer(testConfig(), silent, memoryOpener(freshDisk(1)));
  const client = new RespClient(server.client.port);
  onTestFinished(async () => {
    client.close();
    await server.close();
  });
  await client.ask("HSET", "hash", "a", "1");
  await client.ask("HSET", "hash", "b", "2");
  await client.ask("MSET", "a", "1"); // this is a SET, which needs no commit
  const fields = JSON.stringify(await client.ask("INFO", "plogdb")).split("\\r\\n");
  expect(fields.filter((field) => /^(way_|commits_declined)/.test(field))).toEqual([
    "commits_declined:0",
    "way_replace:one-key=2",
  ]);
  const page = await (await fetch(`http://127.0.0.1:${server.http?.port}/metrics`)).text();
  expect(page.split("\n").filter((line) => /^plogdb_(commit_ways|node_commits_declined)/.test(line))).toEqual([
    "plogdb_node_commits_declined_total 0",
    'plogdb_commit_ways_total{way="replace",reason="one-key"} 2',
  ]);
});

it("the groups of a node are merged: counts added, the worst state, the shared store once", () => {
  const one = { ...new NaiveService().stats(), writes: 2, flushes: 7, sweepPasses: 3, waitingFor: ["n3"] };
  const [peer] = one.peers;
  if (peer === undefined) throw new Error("no peer");
  const connected = { ...peer, nodeId: "n2", state: "connected", rttUs: 300 } as const;
  const refused = { ...connected, state: "refused", detail: "why", rttUs: 0 } as const;
  const other = { ...one, state: "waiting", writes: 5, sweepPasses: 1, waitingFor: ["n2"], peers: [refused] } as const;
  const merged = mergeStatistics([{ ...one, peers: [connected] }, other], ["n0", "n1", "n2"]);
  expect(merged).toMatchObject({ replica: 1, state: "waiting", writes: 7, flushes: 7, sweepPasses: 1 });
  expect(merged.waitingFor).toEqual(["n2", "n3"]);
  expect(merged.peers).toEqual([{ ...refused, replica: 2, rttUs: 300 }]);
});
