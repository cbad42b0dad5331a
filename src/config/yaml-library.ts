/** The parser of YAML, which only programs that read a configuration load. `import()` would make `loadConfig` asynchronous. */
import { createRequire } from "node:module";
import type * as Yaml from "yaml";
import { OWN_FILE } from "../storage/package-root.ts";

let library: typeof Yaml | undefined;

export function yaml(): typeof Yaml {
  return (library ??= createRequire(OWN_FILE)("yaml") as typeof Yaml); // `require` has no types
}

/** For a bundle, which may have no node_modules. */
export function provideYaml(bundled: typeof Yaml): void {
  library = bundled;
}
