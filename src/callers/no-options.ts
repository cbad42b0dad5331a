/**
 * Refuses arguments that a method does not take, as in `node.delete("x", "y")` or `store.get(key, { timeout })`. Other
 * libraries have such calls, and JavaScript would drop the arguments in silence.
 */
import { types } from "node:util";
import { isOptions, refuseUnknownOptions } from "../config/known-options.ts";

type Method = (this: unknown, ...values: unknown[]) => unknown;
type MethodName<T> = { [K in keyof T]: T[K] extends (...values: never[]) => unknown ? K : never }[keyof T] & string;

export type ArgumentCounts<T> = Readonly<Record<MethodName<T>, number>>;

/**
 * `counts` has for every method the number of arguments that the method checks itself. Further ones cause a TypeError.
 * The type demands all methods, so a new one cannot be forgotten.
 */
export function refuseSurplusArguments<T extends object>(prototype: T, counts: ArgumentCounts<T>): void {
  for (const [name, count] of Object.entries<number>(counts)) {
    const method = Reflect.get(prototype, name) as Method; // the type of `counts` admits only methods
    const rejects = types.isAsyncFunction(method);
    const checked: Method = function (...values) {
      try {
        takenArguments(name, values, count);
      } catch (error) {
        if (rejects && error instanceof TypeError) return Promise.reject(error);
        throw error;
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

/** Drops from `values` what a loop passes besides its element. Throws a TypeError for other surplus arguments. */
export function takenArguments(call: string, values: unknown[], count: number): unknown[] {
  if (values.length === 3 && (count <= 1 || count === Infinity) && isFromLoop(values))
    values.length = Math.min(1, count);
  if (call === "close" && isFromSignal(values)) values.length = 0;
  refuseSurplus(call, values, count);
  return values;
}

/** Throws a TypeError. Undefined, null and empty options ask for nothing. */
export function refuseSurplus(call: string, values: ArrayLike<unknown>, taken: number): void {
  for (let at = taken; at < values.length; at++) {
    const value = values[at];
    if (value === undefined || value === null) continue;
    if (isOptions(value)) refuseUnknownOptions<object>(call, value, {});
    else throw new TypeError(`${call} takes ${taken === 1 ? "1 argument" : `${taken} arguments`}, not ${at + 1}`);
  }
}

/** `map` and `forEach` pass an element, its place, and the collection. */
function isFromLoop([element, place, all]: readonly unknown[]): boolean {
  return Array.isArray(all)
    ? typeof place === "number" && all[place] === element
    : all instanceof Set || all instanceof Map;
}

/** `process.on` passes the name of a signal, and its number. */
function isFromSignal([name, number, ...rest]: readonly unknown[]): boolean {
  return (
    typeof name === "string" && /^SIG[A-Z\d]+$/.test(name) && typeof (number ?? 0) === "number" && rest.length === 0
  );
}
