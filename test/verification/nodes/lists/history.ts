/** What a list of keys may contain, given the writes that began before its end. */

export interface Span {
  readonly startUs: number;
  /** Infinity while the outcome is unknown. */
  endUs: number;
}

export interface Write extends Span {
  /** What the key holds afterwards, as TYPE names it. */
  readonly type: string;
  readonly value?: string;
  isRefused: boolean;
}

export interface Listing extends Span {
  readonly what: string;
  readonly prefix: string;
  readonly type: string | null;
  /** Of a range: its bounds, and the values that it has returned. */
  readonly covers?: (key: string) => boolean;
  readonly values?: ReadonlyMap<string, string>;
  /** The names, their number, or one of them. */
  readonly result: readonly string[] | number | { readonly drawn: string | null };
}

const BEFORE_ALL: Write = { startUs: -1, endUs: -1, type: "none", isRefused: false };

/** The writes whose result a key can have had at some moment of the span. */
function writesDuring(all: readonly Write[], { startUs, endUs }: Span): readonly Write[] {
  const writes = [BEFORE_ALL, ...all].filter((write) => !write.isRefused && write.startUs <= endUs);
  const replacedBefore = Math.max(...writes.filter((write) => write.endUs < startUs).map((write) => write.startUs));
  return writes.filter((write) => write.endUs >= replacedBefore);
}

/** Returns a violation, or null. */
export function judgeListing(keys: ReadonlyMap<string, readonly Write[]>, listing: Listing): string | null {
  const { prefix, result } = listing;
  const fits = ({ type }: Write): boolean => type !== "none" && (listing.type ?? type) === type;
  const matching = [...keys].filter(([key]) => key.startsWith(prefix) && (listing.covers?.(key) ?? true));
  const types = matching.map(([key, writes]) => [key, writesDuring(writes, listing)] as const);
  const certain = types.filter(([, all]) => all.every(fits)).map(([key]) => key);
  const possible = types.filter(([, all]) => all.some(fits)).map(([key]) => key);
  if (typeof result === "number") {
    const isRight = result >= certain.length && result <= possible.length;
    return isRight ? null : `counts ${result} keys, not ${certain.length} to ${possible.length}`;
  }
  const names = "drawn" in result ? [result.drawn ?? []].flat() : result;
  const wrong = names.find((key, at) => !possible.includes(key) || names.indexOf(key) < at);
  if (wrong !== undefined) return `has ${wrong}, which is absent or repeated`;
  for (const [key, writes] of types) {
    const value = listing.values?.get(key);
    if (value !== undefined && !writes.some((write) => write.value === value)) return `has the stale ${key} = ${value}`;
  }
  const missing = "drawn" in result && names.length > 0 ? undefined : certain.find((key) => !names.includes(key));
  return missing === undefined ? null : `lacks ${missing}`;
}
