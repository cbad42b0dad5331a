/** A random name of this very cluster, which its backups carry. One that is set up anew gets another, whatever its configuration (E10). */
import { randomUUID } from "node:crypto";
import { settingKey } from "../../base/key.ts";
import { readKey, writeKey } from "../../node/promises.ts";
import type { Keys } from "../../values/keys.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import { PURPOSE } from "../../values/purpose.ts";

const KEY = settingKey("lineage");

/** `name` is undefined until the first backup. */
type Lineage = { readonly name: string | undefined } | { readonly problem: string };

export async function readLineage(service: Keys): Promise<Lineage> {
  const read = await readKey(service, KEY);
  if (read.status !== "ok") return { problem: `${read.code} ${read.message}` };
  return { name: read.found ? Buffer.from(read.value).toString() : undefined };
}

/** A cluster that takes no write can still be backed up. Its backup then counts as that of another one. */
export async function ensureLineage(service: Keys): Promise<Lineage> {
  const found = await readLineage(service);
  if ("problem" in found || found.name !== undefined) return found;
  const value = Buffer.from(randomUUID());
  const set = { kind: "set", value, expiryMs: NO_EXPIRY, condition: { kind: "absent" }, returnOld: false } as const;
  const operation = { ...set, purpose: PURPOSE.removes }; // also on a full node
  await writeKey(service, KEY, operation);
  return readLineage(service);
}
