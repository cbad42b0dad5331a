/** Where the program of the thread is. This module stays out of the package's bundles, so that it knows its folder. */
export function workerFile(): URL {
  return new URL("./worker.js", import.meta.url);
}
