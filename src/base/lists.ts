/** Helpers for arrays on the path of every request. */

/** Removes all items. Setting the length to 0 is a slow call in V8, and releases memory that the next use needs. */
export function empty(list: unknown[]): void {
  while (list.length > 0) list.pop();
}
