// Medians, quantiles, and tables with aligned columns.

export function medianOf(values) {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
}

/** One row with the medians of all numbers, with six digits. The other fields are those of the first row. */
export function medianRow(rows) {
  const median = (name) => Number(medianOf(rows.map((row) => row[name])).toPrecision(6));
  const fields = Object.entries(rows[0]).map(([name, value]) => [
    name,
    typeof value === "number" ? median(name) : value,
  ]);
  return Object.fromEntries(fields);
}

/** The value below which the share `q` of all values lies. 0: there are no values. */
export function quantile(sorted, q) {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * q))] ?? 0;
}

/** The longest part of an interval that contains none of the times. */
export function longestGap(times, fromMs, toMs) {
  let last = fromMs;
  let longest = 0;
  for (const time of [...times.filter((one) => one > fromMs && one < toMs).sort((a, b) => a - b), toMs]) {
    longest = Math.max(longest, time - last);
    last = time;
  }
  return Math.round(longest);
}

export function printTable(rows) {
  const widths = rows[0].map((_, column) => Math.max(...rows.map((row) => String(row[column] ?? "").length)));
  for (const row of rows) {
    console.log(
      row.map((cell, i) => (i < 2 ? String(cell).padEnd(widths[i]) : String(cell).padStart(widths[i]))).join("  "),
    );
  }
}

/** Prints a result as soon as it is there: as JSON, or as a line of a table whose header precedes the first. */
export function printResult(result, isFirst, json) {
  const cells = (texts) => console.log(texts.map((text) => ` ${text}`.padStart(13)).join(""));
  if (json) {
    console.log(JSON.stringify(result));
    return;
  }
  if (isFirst) cells(Object.keys(result));
  cells(Object.values(result));
}
