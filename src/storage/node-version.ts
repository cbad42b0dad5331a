/**
 * Throws on a runtime that is too old, or that was built without ICU or OpenSSL, which would otherwise fail in the middle of an operation. The command and each
 * bundled entry of the library load this module first.
 */
const OLDEST_NODE = 26;

const { node, bun, deno, icu, openssl } = process.versions;

if (bun === undefined && deno === undefined) {
  if (Number.parseInt(node, 10) < OLDEST_NODE)
    throw new Error(`plogdb needs Node.js ${OLDEST_NODE} or newer, but this is Node.js ${node}.`);
  if (!icu || !openssl)
    throw new Error(`plogdb needs a Node.js with ${icu ? "OpenSSL" : "ICU"}, but this one was built without.`);
} else if (!("getOrInsert" in Map.prototype)) {
  // The version of Node that these runtimes claim says nothing about their JavaScript.
  throw new Error(
    `plogdb needs the JavaScript of Node.js ${OLDEST_NODE}: upgrade ${bun === undefined ? "Deno" : "Bun"}.`,
  );
}
