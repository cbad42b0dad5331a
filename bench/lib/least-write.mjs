// The parts of a replicated write that no program can avoid: the time of a flush, and that of a round trip.
import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { RespClient } from "../../test/support/resp-client.mjs";
import { medianOf } from "./table.mjs";

const SAMPLES = 1000;
const BLOCK = Buffer.alloc(4096, 1);

/** The median time of `run` in microseconds. */
async function medianUs(run) {
  const times = [];
  for (let i = 0; i < SAMPLES; i++) {
    const startedMs = performance.now();
    await run(i);
    times.push((performance.now() - startedMs) * 1000);
  }
  return Math.round(medianOf(times));
}

/** Overwrites blocks of a file in `dir`, so that a flush changes no metadata. */
async function flushUs(dir) {
  const path = join(dir, "flushes");
  const file = openSync(path, "w");
  writeSync(file, Buffer.alloc(SAMPLES * BLOCK.length));
  fdatasyncSync(file);
  const time = await medianUs((i) => {
    writeSync(file, BLOCK, 0, BLOCK.length, i * BLOCK.length);
    fdatasyncSync(file);
  });
  closeSync(file);
  rmSync(path);
  return time;
}

/** `port`: a RESP server on this machine. The time of a PING stands for a round trip. */
export async function measureLeastWrite(dir, port) {
  const client = await RespClient.connect(port);
  const ping = () => client.must("PING");
  await medianUs(ping); // V8 compiles both sides meanwhile
  const roundTripUs = await medianUs(ping);
  client.close();
  return { flushUs: await flushUs(dir), roundTripUs };
}
