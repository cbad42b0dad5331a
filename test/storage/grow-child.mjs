// Opens a store and overwrites keys until the process is killed: `node grow-child.mjs PATH BYTES KEYS VALUE_BYTES CALLERS
// FIRST`. Write n gives key n % KEYS a value that begins with n. Prints the number of every acknowledged write.
import { openStore } from "../../src/api/storage.ts";

const [path = "", ...numbers] = process.argv.slice(2);
const [size = 0, keys = 0, valueBytes = 0, callers = 0, first = 0] = numbers.map(Number);

process.stdout.write("opening\n");
const store = await openStore({ path, size });
await Promise.all(
  Array.from({ length: callers }, async (_, caller) => {
    // Each caller has keys of its own, so that the writes to a key follow each other.
    for (let n = first + caller; ; n += callers) {
      const value = Buffer.alloc(valueBytes, n % 251);
      value.writeDoubleLE(n);
      await store.put(`key-${n % keys}`, value);
      process.stdout.write(`${n}\n`);
    }
  }),
);
