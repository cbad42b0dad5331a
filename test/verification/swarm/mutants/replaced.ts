/** Replaces a method of the product, for mutants or to disable a mechanism. Returns the function that restores it. */
export function replaced<T extends object, K extends keyof T>(
  target: T,
  name: K,
  make: (original: T[K]) => T[K],
): () => void {
  const original = target[name];
  target[name] = make(original);
  return () => {
    target[name] = original;
  };
}

type Method<T, Name extends keyof T> = Extract<T[Name], (...given: never[]) => unknown>;

/** `body` runs in place of the method. It gets the bound method, the arguments and the object. */
export function around<T extends object, Name extends keyof T>(
  { prototype }: { prototype: T },
  name: Name,
  body: (original: Method<T, Name>, given: Parameters<Method<T, Name>>, self: T) => ReturnType<Method<T, Name>>,
): () => () => void {
  const make = (original: T[Name]): T[Name] =>
    function (this: T, ...given: Parameters<Method<T, Name>>) {
      return body((original as () => unknown).bind(this) as Method<T, Name>, given, this);
    } as T[Name];
  return () => replaced(prototype, name, make);
}

/** One patch that applies these, and removes them in reverse order. */
export function all(...patches: readonly (() => () => void)[]): () => () => void {
  return () => {
    const removals = patches.map((apply) => apply());
    return () => {
      for (const remove of removals.toReversed()) remove();
    };
  };
}
