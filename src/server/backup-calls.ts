/** REPLICA DIGESTS and REPLICA EXPORT (commands/backup.ts) as calls between nodes, for backups that a node makes itself. */
import { randomUUID } from "node:crypto";
import { z } from "zod";
import type { ReadOutcome } from "../values/operation.js";
import { DIGEST_BUCKETS } from "../storage/store.js";
import type { ClusterKeysHost } from "./cluster-keys.js";
import { itemsOf } from "./backup-items.js";
import { readEach } from "./existing-keys.js";
import { decodeMessage, encodeMessage } from "./node-message.js";

const SILENCE_MS = 3000;
/** An answer is a line of JSON, followed by bytes. */
const NEWLINE = 0x0a;

const bucketShape = z.int().min(0).max(DIGEST_BUCKETS);
const cursorShape = z.string().refine((text) => /^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n);
const requestShape = z
  .object({
    group: z.int(),
    first: bucketShape,
    end: bucketShape,
    /** Null asks for the digests. */
    page: z.object({ cursor: cursorShape, isCurrent: z.boolean() }).nullable(),
  })
  .refine(({ first, end }) => first < end);
export type BackupRequest = z.infer<typeof requestShape>;

const headShape = z.object({
  /** Differs after each start of the member. */
  process: z.string(),
  mapVersion: z.int(),
  problem: z.string().optional(),
  isComplete: z.boolean().default(false),
  next: cursorShape.default("0"),
  count: z.int().default(0),
  damaged: z.int().default(0),
});
export type BackupAnswer = z.infer<typeof headShape> & { readonly bytes: Buffer };

type Host = Pick<ClusterKeysHost, "service" | "calls" | "admission" | "layout" | "nodeId"> & {
  readonly mapVersion: () => number;
};

export class BackupCalls {
  readonly #host: Host;
  readonly #process = randomUUID();

  constructor(host: Host) {
    this.#host = host;
    host.calls.serve("backup", requestShape, (request) => this.#serve(request));
  }

  /** Null: the member does not answer. */
  async ask(member: string, request: BackupRequest): Promise<BackupAnswer | null> {
    const answer = await (member === this.#host.nodeId ? this.#serve(request) : this.#askOther(member, request));
    if (answer === undefined) return null;
    const bytes = Buffer.from(answer.buffer, answer.byteOffset, answer.length);
    const headBytes = bytes.indexOf(NEWLINE) + 1;
    const head = decodeMessage(headShape, bytes.subarray(0, headBytes));
    return head === null ? null : { ...head, bytes: bytes.subarray(headBytes) };
  }

  #askOther(member: string, request: BackupRequest): Promise<Uint8Array | undefined> {
    return new Promise((resolve) => {
      this.#host.calls.ask("backup", [member], encodeMessage(request), SILENCE_MS, (all) => resolve(all.get(member)));
    });
  }

  async #serve({ group, first, end, page }: BackupRequest): Promise<Uint8Array> {
    const { service, admission, layout } = this.#host;
    const held = service.groupKeys(group);
    if (held === null) return this.#answer({ problem: "LOADING this node does not serve the group" });
    if (page === null) return this.#answer({ isComplete: held.isComplete }, held.digests(first, end - first));
    const { keys: stored, next, damaged } = held.page(first, end, BigInt(page.cursor), page.isCurrent);
    const keys = stored.filter(({ key }) => layout.groupOf(key) === group);
    const unknown = keys.filter(({ entry }) => entry === null).map(({ key }) => key);
    const { wallMs } = service.now();
    const reads: ReadOutcome[] = [];
    const problem = await readEach(service, admission, unknown, (at, outcome) => {
      reads[at] = outcome;
    });
    if (problem !== null) return this.#answer({ problem });
    const { count, bytes } = itemsOf(keys, reads, wallMs);
    return this.#answer({ next: String(next), count, damaged }, bytes);
  }

  #answer(head: Partial<z.infer<typeof headShape>>, bytes: Uint8Array = new Uint8Array(0)): Uint8Array {
    const line = encodeMessage({ ...head, process: this.#process, mapVersion: this.#host.mapVersion() });
    return Buffer.concat([line, Uint8Array.of(NEWLINE), bytes]);
  }
}
