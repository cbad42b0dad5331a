/** What a list of keys may contain, given the writes that began before its end. */

export interface Span {
  readonly startUs: number;
  /** Infinity while the outcome is unknown. */
  endUs: number;
}

export interface Write extends Span {
  /** What the key holds afterwards, as TYPE names it. */
  readonly type: string;
  isRefused: boolean;
}

export interface Listing extends Span {
  readonly what: string;
  readonly prefix: string;
  readonly type: string | null;
  /** The names, their number, or one of them. */
  readonly result: readonly string[] | number | { readonly drawn: string | null };
}

const BEFORE_ALL: Write = { startUs: -1, endUs: -1, type: "none", isRefused: false };

/** The types that a key can have had at some moment of the span. */
function typesDuring(all: readonly Write[], { startUs, endUs }: Span): readonly string[] {
  const writes = [BEFORE_ALL, ...all].filter((write) => !write.isRefused && write.startUs <= endUs);
  const replacedBefore = Math.max(...writes.filter((write) => write.endUs < startUs).map((write) => write.startUs));
  return writes.filter((write) => write.endUs >= replacedBefore).map(({ type }) => type);
}

/** Returns a violation, or null. */
export function judgeListing(keys: ReadonlyMap<string, readonly Write[]>, listing: Listing): string | null {
  const { prefix, result } = listing;
  const fits = (type: string): boolean => type !== "none" && (listing.type ?? type) === type;
  const matching = [...keys].filter(([key]) => key.startsWith(prefix));
  const types = matching.map(([key, writes]) => [key, typesDuring(writes, listing)] as const);
  const certain = types.filter(([, all]) => all.every(fits)).map(([key]) => key);
  const possible = types.filter(([, all]) => all.some(fits)).map(([key]) => key);
  if (typeof result === "number") {
    const isRight = result >= certain.length && result <= possible.length;
    return isRight ? null : `counts ${result} keys, not ${certain.length} to ${possible.length}`;
  }
  const names = "drawn" in result ? [result.drawn ?? []].flat() : result;
  const wrong = names.find((key, at) => !possible.includes(key) || names.indexOf(key) < at);
  if (wrong !== undefined) return `has ${wrong}, which is absent or repeated`;
  const missing = "drawn" in result && names.length > 0 ? undefined : certain.find((key) => !names.includes(key));
  return missing === undefined ? null : `lacks ${missing}`;
}
