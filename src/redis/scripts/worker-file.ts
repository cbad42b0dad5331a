/** Where the program of the thread is. This module stays out of the package's bundles, so that it knows its folder. */
export function workerFile(): URL {
  const compiled = new URL("./worker.js", import.meta.url); // tracers copy the file only if they see this form
  return import.meta.url.endsWith(".ts") ? new URL(compiled.href.replace(/js$/, "ts")) : compiled;
}

/** Never called, so a bundle would drop it. Tracers, such as that of Next.js, copy Lua only if they see this form. */
export const tracedFile = (): string => import.meta.resolve("wasmoon-lua5.1/dist/liblua5.1.wasm");
