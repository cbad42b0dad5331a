// Compares the opening of a large volume with that of a small one with the same data, on the model of the disk.
import { printTable } from "../lib/table.mjs";
import { runModel } from "./engines.mjs";

/** The small volume has so many times the size of the data. */
const SMALL_FACTOR = 8;

export function measureStart({ diskGib, dataMib, dataRewrites, dataValueBytes, ...options }) {
  const load = ["--data-mib", dataMib, "--rewrites", dataRewrites, "--value-bytes", dataValueBytes];
  const [small, large] = [SMALL_FACTOR * dataMib, diskGib * 1024].map((mib) =>
    runModel("start", options, [...load, "--volume-mib", mib]),
  );
  const seconds = (rows, state) => rows.find(({ store }) => store === state).seconds;
  const per100Gb = (state) =>
    Math.round(((seconds(large, state) - seconds(large, "empty")) * 100e9) / (dataMib * 2 ** 20));
  const summary = {
    summary: "bench:hdd start",
    agedLargeOverSmall: Number((seconds(large, "aged") / seconds(small, "aged")).toFixed(2)),
    filledSecondsPer100Gb: per100Gb("filled"),
    agedSecondsPer100Gb: per100Gb("aged"),
  };
  const rows = [...small, ...large];
  if (options.json) for (const row of rows) console.log(JSON.stringify(row));
  else
    printTable([
      ["volume GiB", "store", "seconds", "reads", "MB read"],
      ...rows.map((row) => [
        (row.volumeBytes / 2 ** 30).toFixed(1),
        row.store,
        row.seconds.toFixed(2),
        String(row.reads),
        (row.bytesRead / 1e6).toFixed(0),
      ]),
    ]);
  console.log(JSON.stringify(summary));
}
