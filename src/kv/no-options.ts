/**
 * Warns of arguments that a method does not take, as in `node.delete("x", "y")` or `store.get(key, { timeout })`. Other
 * libraries have such calls, and JavaScript would drop the arguments in silence.
 */
import { warnOfUnknownOptions, warnOnce } from "../config/known-options.js";

type Method = (this: unknown, ...values: unknown[]) => unknown;
type MethodName<T> = { [K in keyof T]: T[K] extends (...values: never[]) => unknown ? K : never }[keyof T] & string;

/**
 * `counts` has for every method the number of arguments that the method checks itself. Further ones are
 * reported. The type demands all methods, so a new one cannot be forgotten.
 */
export function warnOfSurplusOptions<T extends object>(
  prototype: T,
  counts: Readonly<Record<MethodName<T>, number>>,
): void {
  for (const [name, count] of Object.entries<number>(counts)) {
    const method = Reflect.get(prototype, name) as Method; // the type of `counts` admits only methods
    const checked: Method = function (...values) {
      if (values.length === 3 && (count <= 1 || count === Infinity) && isFromLoop(values))
        values.length = Math.min(1, count);
      if (count === Infinity) dropOptions(name, values);
      for (let at = count; at < values.length; at++) {
        const value = values[at];
        if (isPlainObject(value)) warnOfUnknownOptions(name, value, {});
        else if (value !== undefined && value !== null) warnOfSurplus(name, at + 1, count);
      }
      return method.apply(this, values);
    };
    Reflect.set(
      prototype,
      name,
      Object.defineProperties(checked, { name: { value: name }, length: { value: method.length } }),
    );
  }
}

export function warnOfSurplus(call: string, given: number, taken: number): void {
  if (given > taken)
    warnOnce(
      `${call} takes ${taken === 1 ? "1 argument" : `${taken} arguments`}, and further arguments have no effect`,
    );
}

/** What follows the elements of a call such as `push(a, b, { ttl })` is no element. */
function dropOptions(name: string, values: unknown[]): void {
  const last = values.at(-1);
  if (values.length < 2 || !(last === undefined || last === null || isPlainObject(last))) return;
  if (isPlainObject(last)) warnOfUnknownOptions(name, last, {});
  else warnOnce(`${name}: ${String(last)} is no element, and has no effect`);
  values.pop();
}

/** `map` and `forEach` pass an element, its place, and the collection. */
function isFromLoop([element, place, all]: readonly unknown[]): boolean {
  return Array.isArray(all)
    ? typeof place === "number" && all[place] === element
    : all instanceof Set || all instanceof Map;
}

function isPlainObject(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
