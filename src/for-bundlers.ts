/**
 * The entry `plogdb` for tools that follow imports and do not run them. It names all that index.ts loads on demand. So
 * a bundler can put it into one file, and a tracer copies it. Only runtimes have the condition "node-addons" of package.json.
 */
import * as yaml from "yaml";
import { provideYaml } from "./config/yaml-library.ts";
import "./open-parts.ts";

export * from "./index.ts";

provideYaml(yaml);
