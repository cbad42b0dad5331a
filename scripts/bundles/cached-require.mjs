// @ts-check
// Loads the files of command.mjs from V8's bytecode, which the first process saves beside them. Node 20 has no such
// cache of its own.
import { createRequire } from "node:module";

// An import of these would also load all that they export lazily.
const { existsSync, readFileSync, renameSync, writeFileSync } = process.getBuiltinModule("node:fs");
const { cachedDataVersionTag, setFlagsFromString } = process.getBuiltinModule("node:v8");
const { Script } = process.getBuiltinModule("node:vm");

/** @param {string} filename */
function compile(filename) {
  const code = `(function (exports, require, module, __filename) {${readFileSync(filename, "utf8")}\n})`;
  const cache = `${filename}.${cachedDataVersionTag()}`; // it depends on the options of V8
  if (existsSync(cache)) return new Script(code, { filename, cachedData: readFileSync(cache) });
  setFlagsFromString("--no-lazy");
  const script = new Script(code, { filename });
  setFlagsFromString("--lazy");
  try {
    writeFileSync(`${cache}.${process.pid}`, script.createCachedData());
    renameSync(`${cache}.${process.pid}`, cache);
  } catch {
    // some tests run as another user, or limit the size of files
  }
  return script;
}

/** @type {Map<string, { exports: unknown }>} */
const modules = new Map();

/** @param {string} filename */
export function cachedRequire(filename) {
  const known = modules.get(filename);
  if (known !== undefined) return known.exports;
  const module = { exports: {} };
  modules.set(filename, module);
  const plain = createRequire(filename);
  const require = (/** @type {string} */ id) => (id.startsWith(".") ? cachedRequire(plain.resolve(id)) : plain(id));
  compile(filename).runInThisContext()(module.exports, require, module, filename);
  return module.exports;
}
