/** The lines of --json. Programs rely on the events "row" and "summary", and on the names of the standard rows. */
import type { Output } from "../../common/output.ts";
import type { Run, Tool } from "../measure/results.ts";
import { TRACKS } from "../measure/tracks.ts";
import { STANDARD } from "../measure/workloads.ts";
import { findingsOf } from "./findings.ts";
import { byJob } from "./tables.ts";

const ROWS = new Map([
  [STANDARD.single, "4 KiB write + flush; durable put, 1 caller"],
  [STANDARD.many, "durable puts, 64 callers"],
  [STANDARD.stream, "sequential 1 MiB + flush; values of 1 MiB"],
  [STANDARD.reads, "random 4 KiB reads; reads of records from disk"],
]);
const IN_BYTES = [STANDARD.stream, STANDARD.sheetWrites, STANDARD.sheetReads, ...TRACKS.map(({ name }) => name)];

export function printEvents(run: Run, ioMode: string | undefined, output: Output): void {
  let rows = 0;
  for (const { path, measurements } of run.disks) {
    for (const [name, own] of byJob(measurements)) {
      const inBytes = IN_BYTES.includes(name);
      const speedOf = (tool: Tool): number | null => {
        const one = own.find((measurement) => measurement.tool === tool);
        return one === undefined ? null : one.perSecond * (inBytes ? one.job.bytes : 1);
      };
      const [fio, plain, engine] = [speedOf("fio"), speedOf("plain"), speedOf("engine")];
      const ratio = fio === null || engine === null ? null : Number((engine / fio).toFixed(3));
      output.event("row", {
        work: ROWS.get(name) ?? name,
        unit: inBytes ? "bytes per second" : "per second",
        fio,
        engine,
        ratio,
        plain,
        disk: path,
      });
      rows++;
    }
  }
  for (const one of run.disks.flatMap(({ verifications = [] }) => verifications))
    output.event("verified", { ...one, passed: one.result === "passed" });
  output.event("summary", { fio: run.fio, bytes: run.bytes, ioMode, rows, findings: findingsOf(run), plogdb: run });
}
