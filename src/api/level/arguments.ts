/**
 * abstract-level keeps the buffers of its callers in chained batches, and in the calls that wait for a database to open.
 * These parts copy them, so that a caller can fill its buffer again as soon as a call has returned.
 */
import { AbstractChainedBatch, AbstractSublevel } from "abstract-level";
import { callersContext, copied } from "../../callers/context.ts";

interface Database {
  readonly status: string;
  _batch(operations: readonly object[], options: object): Promise<void>;
}

type Method = (this: Database, ...given: unknown[]) => unknown;

const DEFERRED = ["get", "getMany", "has", "hasMany", "put", "del", "batch", "clear", "iterator", "keys", "values"];

/** Copies bytes, also those in arrays, and in the fields of options and operations. */
export function withOwnBytes<Given>(given: Given): Given {
  if (Array.isArray(given)) return given.map(withOwnBytes) as Given; // the casts keep the shape
  if (typeof given !== "object" || given === null || Object.getPrototypeOf(given) !== Object.prototype)
    return copied(given);
  const copy = { ...given };
  for (const name in copy) copy[name] = copied(copy[name]);
  return copy;
}

/** The types of abstract-level omit the options of this constructor. */
const BatchWithOptions: new (db: Database, options: object) => AbstractChainedBatch<Database, unknown, unknown> =
  AbstractChainedBatch;

class ChainedBatch extends BatchWithOptions {
  #operations: object[] = [];

  constructor(db: Database) {
    super(db, { add: true });
  }

  /** Hooks and the event `write` keep the arguments. */
  override put(key: unknown, value: unknown, options: object = {}): this {
    return super.put(copied(key), copied(value), options);
  }

  override del(key: unknown, options: object = {}): this {
    return super.del(copied(key), options);
  }

  /** An encoding can reuse its buffer too. */
  _add(operation: object): void {
    this.#operations.push(withOwnBytes(operation));
  }

  _clear(): void {
    this.#operations = [];
  }

  _write(options: object): Promise<void> {
    return this.db._batch(this.#operations, options);
  }
}

class Sublevel extends AbstractSublevel<Database, unknown, unknown, unknown> {}

/** Changes a subclass of AbstractLevel, and gives it sublevels that do the same. */
export function takeArgumentsAtOnce(prototype: object): void {
  const define = (name: string, value: (this: Database, ...given: never[]) => unknown): unknown =>
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  for (const name of DEFERRED) {
    const inherited = Reflect.get(prototype, name) as Method;
    define(name, function (...given: unknown[]) {
      return inherited.apply(this, this.status === "opening" ? given.map(withOwnBytes) : given);
    });
  }
  for (const name of ["defer", "deferAsync"]) {
    const inherited = Reflect.get(prototype, name) as Method;
    define(name, function (run: unknown, options: unknown) {
      const inContext = callersContext();
      return inherited.call(this, typeof run === "function" ? () => inContext(run as () => unknown) : run, options);
    });
  }
  define("_chainedBatch", function () {
    return new ChainedBatch(this);
  });
  define("_sublevel", function (name: string, options: object) {
    return new Sublevel(this, name, options);
  });
}

takeArgumentsAtOnce(Sublevel.prototype);
