/**
 * The lines of the sweep. Along a line, one size of a load grows step by step, from below the smallest threshold of the code
 * to above the largest. No point is placed at a threshold, so a new one is found too.
 */
import type { Setting } from "./counted-cluster.ts";
import { LIBRARY_LOADS } from "./library-loads.ts";
import type { Load, Shape } from "./load.ts";
import { REDIS_LOADS } from "./redis-loads.ts";

export interface Axis {
  readonly sizes: readonly number[];
  readonly shapeAt: (size: number) => Partial<Shape>;
  /** The work of a call, in any unit. */
  readonly workAt: (size: number) => number;
}

export interface Line {
  /** Such as "batch 6-hdd bytes". */
  readonly name: string;
  readonly load: Load;
  readonly setting: Setting;
  readonly axis: Axis;
  /** One for each size of the axis. */
  readonly shapes: readonly Shape[];
}

export const USUAL_SHAPE: Shape = { keys: 4, bytes: 128, nameBytes: 24, callers: 1, pool: 0, isCold: false };

export const SETTINGS = {
  "3-ssd": { nodes: 3, disk: "ssd", callers: "embedded" },
  "3-hdd": { nodes: 3, disk: "hdd", callers: "clients" },
  "6-ssd": { nodes: 6, disk: "ssd", callers: "clients" },
  "6-hdd": { nodes: 6, disk: "hdd", callers: "embedded" },
} as const satisfies Record<string, Setting>;

export const LOADS: Readonly<Record<string, Load>> = { ...LIBRARY_LOADS, ...REDIS_LOADS };

function ladder(first: number, last: number, factor: number): number[] {
  return first > last ? [] : [first, ...ladder(first * factor, last, factor)];
}

const grows = (size: number): number => size;
const stays = (): number => 1;

export const AXES = {
  keys: { sizes: ladder(1, 4096, 4), shapeAt: (keys) => ({ keys }), workAt: grows },
  /** Of a structure, of which a call uses one. A tree gets deeper, and its root longer. */
  elements: { sizes: ladder(64, 4096, 8), shapeAt: (keys) => ({ keys }), workAt: Math.sqrt },
  bytes: { sizes: ladder(128, 512 << 10, 8), shapeAt: (bytes) => ({ bytes, keys: 2 }), workAt: grows },
  names: { sizes: ladder(32, 8192, 16), shapeAt: (nameBytes) => ({ nameBytes, keys: 16 }), workAt: grows },
  /** Large calls of many callers, with the same bytes in ever more keys. */
  parts: {
    sizes: ladder(2, 16, 2),
    shapeAt: (keys) => ({ keys, bytes: (128 << 10) / keys, callers: 16 }),
    workAt: Math.sqrt,
  },
  callers: { sizes: ladder(1, 216, 6), shapeAt: (callers) => ({ callers, keys: 2 }), workAt: stays },
  /** Ever more callers, each of which draws 16 of 512 keys. */
  conflicts: {
    sizes: [1, ...ladder(2, 32, 4)],
    shapeAt: (callers) => ({ callers, keys: 16, pool: 512 }),
    workAt: stays,
  },
  /** Ever more callers, which all use the same keys. */
  hot: { sizes: ladder(1, 36, 6), shapeAt: (callers) => ({ callers, pool: USUAL_SHAPE.keys }), workAt: stays },
  /** Ever more keys, whose values are only on the disks. */
  cold: { sizes: ladder(16, 256, 16), shapeAt: (keys) => ({ keys, isCold: true }), workAt: grows },
} as const satisfies Record<string, Axis>;

/** A call on one key has no further ones. */
const ON_ONE_KEY = {
  bytes: { ...AXES.bytes, shapeAt: (bytes) => ({ bytes, keys: 1 }) },
  hot: { ...AXES.hot, shapeAt: (callers) => ({ callers, keys: 1, pool: 1 }) },
  cold: { ...AXES.cold, sizes: [1] },
} as const satisfies Record<string, Axis>;

function axesOf({ uses, data, consumes, mostKeys = 1024 }: Load): Readonly<Record<string, Axis>> {
  const { elements, bytes, names, parts, callers, conflicts, hot, cold } = AXES;
  const keys = { ...AXES.keys, sizes: AXES.keys.sizes.filter((size) => size <= mostKeys) };
  switch (uses) {
    case "many":
      return { keys, bytes, names, parts, callers, conflicts, hot, cold };
    case "element":
      return { elements };
    case "all":
      return data === "strings" || data === "hashes"
        ? { keys, bytes, cold }
        : { keys: { ...keys, sizes: elements.sizes } };
    case "one":
      if (data === "nothing") return { hot: ON_ONE_KEY.hot };
      return consumes === true ? { bytes: ON_ONE_KEY.bytes, cold: ON_ONE_KEY.cold } : ON_ONE_KEY;
  }
}

/**
 * Six nodes on HDDs have the most ways to commit, so each load on several keys runs there. Beyond that, the lines take the
 * settings in turn, by the length of their names.
 */
function settingsOf(name: string, { uses, data }: Load, axis: Axis): (keyof typeof SETTINGS)[] {
  const inTurn = <Item>(items: readonly Item[]): Item[] => items.filter((_, at) => at === name.length % items.length);
  const others = ["3-ssd", "6-ssd", "3-hdd"] as const;
  if (axis === AXES.parts) return ["6-hdd"];
  const hasSeveralKeys = uses === "many" || (uses === "all" && data === "strings");
  return hasSeveralKeys ? [...inTurn(others), "6-hdd"] : inTurn([...others, "6-hdd"] as const);
}

export const LINES: readonly Line[] = Object.entries(LOADS).flatMap(([name, load]) =>
  Object.entries(axesOf(load)).flatMap(([axisName, axis]) =>
    settingsOf(name + axisName, load, axis).map((setting) => ({
      name: `${name} ${setting} ${axisName}`,
      load,
      setting: SETTINGS[setting],
      axis,
      shapes: axis.sizes.map((size) => ({ ...USUAL_SHAPE, ...axis.shapeAt(size) })),
    })),
  ),
);
