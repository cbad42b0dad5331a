/**
 * `plogdb/storage`: the storage engine alone, as a durable key-value store on one machine. See docs/use/storage.md.
 *
 * @module plogdb/storage
 */
export * from "../kv/storage.ts";
