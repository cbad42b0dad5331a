/**
 * Warns of options for methods that have none, such as `store.keys({ prefix })` or `store.put(key, value, { ttl })`.
 * Other libraries have such options, and JavaScript would drop them in silence.
 */
import { warnOfUnknownOptions } from "../config/known-options.js";

type Method = (this: unknown, ...values: unknown[]) => unknown;
type MethodName<T> = { [K in keyof T]: T[K] extends (...values: never[]) => unknown ? K : never }[keyof T] & string;

/**
 * `counts` has for every method the number of arguments that the method checks itself. A plain object after these is
 * reported. The type demands all methods, so a new one cannot be forgotten.
 */
export function warnOfSurplusOptions<T extends object>(
  prototype: T,
  counts: Readonly<Record<MethodName<T>, number>>,
): void {
  for (const [name, count] of Object.entries<number>(counts)) {
    const method = Reflect.get(prototype, name) as Method; // the type of `counts` admits only methods
    const checked: Method = function (...values) {
      for (let at = count; at < values.length; at++) {
        const value = values[at];
        if (isPlainObject(value)) warnOfUnknownOptions(name, value, {});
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

/** False for instances of classes, such as the further arguments that `forEach` and event emitters pass to a method. */
function isPlainObject(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
