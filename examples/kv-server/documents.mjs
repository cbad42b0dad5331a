// Documents with an index by tag, pages, and a feed of changes. It runs on a real node, and on a simulated one.

/** All keys of this service begin with it. */
export const RESERVED = "\0";
const COUNT = `${RESERVED}count`;

export function documentsAt(node) {
  const documents = node.view({ prefix: `${RESERVED}doc/`, encoding: "json" });
  /** One empty key for each document that has the tag. */
  const tagged = (tag) => node.view({ prefix: `${RESERVED}tag/${JSON.stringify(tag)}/`, encoding: "text" });

  return {
    get: (id) => documents.get(id),
    count: async () => Number(await node.view({ encoding: "text" }).get(COUNT)),

    /** Stores a document with its index entries, or with null deletes it. It may be repeated after any error. */
    async put(id, document) {
      for (;;) {
        const old = await documents.getWithVersion(id);
        const isWritten = await node.batch([
          documents.operation({ type: "check", key: id, version: old?.version ?? 0 }),
          documents.operation(document ? { type: "put", key: id, value: document } : { type: "delete", key: id }),
          ...(old?.value.tags ?? []).map((tag) => tagged(tag).operation({ type: "delete", key: id })),
          ...(document?.tags ?? []).map((tag) => tagged(tag).operation({ type: "put", key: id, value: "" })),
          { type: "increment", key: COUNT, by: (document ? 1 : 0) - (old ? 1 : 0) }, // shared, and yet no conflict
        ]);
        if (isWritten) return;
      }
    },

    /** All documents or those with a tag, in the order of their ids. Any node takes the cursor. */
    async page({ tag, cursor, limit = 20 }) {
      const range = (tag === undefined ? documents : tagged(tag)).range({ cursor, limit });
      const entries = await range.toArray();
      const found =
        tag === undefined ? entries.map(({ value }) => value) : await documents.getMany(entries.map(({ key }) => key));
      const items = entries.map(({ key }, at) => ({ id: key, document: found[at] }));
      // A document can have changed since its index entry was read.
      return {
        items: items.filter(({ document }) => tag === undefined || document?.tags?.includes(tag)),
        cursor: range.cursor,
      };
    },

    /** All present documents, then each change. A deleted document is null. */
    async *changes(signal) {
      for await (const { key, value } of documents.watch({ initial: true, signal })) yield { id: key, document: value };
    },
  };
}
