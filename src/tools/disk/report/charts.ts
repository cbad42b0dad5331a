/** The data of the report's charts. src/console/disk-report/draw.js draws them. */
import {
  type DiskResult,
  meanBytesOf,
  type Measurement,
  OPERATIONS,
  PERCENTILES,
  percentileOf,
} from "../measure/results.ts";
import { byteSize } from "../units.ts";
import { mergeSeries } from "./findings.ts";
import { operationName } from "./tables.ts";

export interface Chart {
  readonly title: string;
  readonly unit: "ns" | "ops/s" | "MiB/s";
  /** The names of the positions 0, 1, ... on the x axis. Without them, x is seconds. */
  readonly names?: readonly string[];
  readonly isLogarithmic?: boolean;
  readonly lines: readonly {
    readonly label: string;
    readonly colour: number;
    readonly isDashed?: boolean;
    readonly x: readonly number[];
    readonly y: readonly (number | null)[];
  }[];
}

/** A measurement as one line among others. */
export interface Labelled {
  readonly label: string;
  readonly colour: number;
  readonly one: Measurement;
}

/** From this size of a block on, people think in bytes per second. */
const LARGE_BYTES = 64 << 10;
const TAIL = PERCENTILES.filter((percent) => percent >= 50);

/** Throughput and latency over time, and the distribution. */
export function chartsOf(all: readonly Labelled[]): Chart[] {
  const inBytes = all.some(({ one }) => one.job.bytes >= LARGE_BYTES);
  const times = ({ timeline }: Measurement): number[] => timeline.map(({ at }) => at);
  const charts: Chart[] = [
    {
      title: inBytes ? "Throughput, MiB/s" : "Operations per second",
      unit: inBytes ? "MiB/s" : "ops/s",
      lines: all.map(({ one, ...line }) => ({
        ...line,
        x: times(one),
        y: one.timeline.map(({ perSecond }) => perSecond * (inBytes ? meanBytesOf(one) / 2 ** 20 : 1)),
      })),
    },
    {
      title: "p99 over time",
      unit: "ns",
      isLogarithmic: true,
      lines: all
        .filter(({ one }) => one.timeline.some(({ p99 }) => p99 !== undefined))
        .map(({ one, label, colour }) => ({
          label: `${label} ${operationName(one)}`,
          colour,
          x: times(one),
          y: one.timeline.map(({ p99 }) => p99 ?? null),
        })),
    },
    {
      title: "Latency distribution",
      unit: "ns",
      isLogarithmic: true,
      names: ["", "p90", "p99", "p99.9", "p99.99", "max"],
      lines: all.flatMap(({ one, label, colour }) =>
        OPERATIONS.flatMap((operation) => {
          const latency = one.latency[operation];
          if (latency === undefined) return [];
          const x = [...TAIL.map((percent) => Number((-Math.log10(1 - percent / 100)).toFixed(6))), 5];
          const y = [...TAIL.map((percent) => latency.percentiles[percent] ?? null), latency.max];
          return { label: `${label} ${operationName(one, operation)}`, colour, isDashed: operation !== one.main, x, y };
        }),
      ),
    },
  ];
  return charts.filter(({ lines }) => lines.length > 0);
}

export function mergeChartsOf(disk: DiskResult): Chart[] {
  const series = mergeSeries(disk).map((one, colour) => ({ one, colour, label: `${byteSize(one.merge.limit)}/s` }));
  const lines = [99, 90].map((percent) => ({
    label: `p${percent}`,
    colour: -1,
    isDashed: percent === 90,
    x: [...series.keys()],
    y: series.map(({ one }) => percentileOf(one, percent)),
  }));
  return [
    { title: "Latency by merge limit", unit: "ns", names: series.map(({ label }) => label), lines },
    ...chartsOf(series).slice(1),
  ];
}
