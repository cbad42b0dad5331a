/** What a restore asks of a node with REPLICA RESTORE, apart from keys: users, and whether clients are kept out. */
import { z } from "zod";
import { DATABASES } from "../../base/key.ts";
import { savedUsersShape } from "../saved-users.ts";
import { savedVersionsShape } from "../saved-versions.ts";
import { jobId } from "./calls.ts";

/** Connections of this name are served while clients are kept out. */
export const RESTORE_CLIENT = "plogdb-restore";
/** Writes of other connections remove the mark of an unfinished import. */
export const IMPORT_CLIENT = "plogdb-import";

const database = z.int().min(0).lt(DATABASES);

/** The keys of a hold (restore/selection.ts). `prefixes` and `databases` take the place of `prefix` and `database`. */
export const selectionShape = z.object({
  /** All keys begin with this text. */
  prefix: z.string(),
  prefixes: z.array(z.string()).readonly().optional(),
  keys: z.array(z.string()).readonly().optional(),
  database: database.optional(),
  databases: z.array(database).readonly().optional(),
});
export type StoredSelection = Readonly<z.infer<typeof selectionShape>>;

export const restoreRequestShape = z.object({
  /** check: changes nothing. hold: keeps clients out. versions: raises them. finish: stores the users. */
  step: z.enum(["check", "hold", "versions", "finish"]),
  /** The step changes something only while this job has its right. */
  job: jobId.optional(),
  versions: savedVersionsShape.optional(),
  /** With "check": sets the mark of an import from this source. Null removes it. */
  importing: z.string().max(8192).nullable().optional(),
  /** With "versions": raises none, and answers as if it had. */
  isDry: z.boolean().optional(),
  /** With "hold": clients are kept from these keys only. With "finish": a hold of other keys stays. */
  only: selectionShape.optional(),
  users: savedUsersShape,
  /** What happens to a stored user with other rules. */
  policy: z.enum(["missing", "keep", "replace"]),
  /** With "finish": lets clients in, unless the policy "missing" has met such a user. */
  releases: z.boolean(),
  /** Such a user does not prevent that. */
  isLenient: z.boolean().optional(),
  /** For the log: what is about to be written. */
  begins: z.string().max(1000).optional(),
});
export type RestoreRequest = z.infer<typeof restoreRequestShape>;

export const restoreAnswerShape = z.object({
  /** The command of 0.11.0 demands it. */
  knowsExact: z.boolean().optional(),
  /** Absent at a node of 0.11.0. */
  checksJobs: z.boolean().optional(),
  /** Clients are kept from all keys, or from some. */
  isHeld: z.boolean(),
  heldFor: selectionShape.optional(),
  /** All keys stem from an unfinished import from this source. */
  importing: z.string().optional(),
  /** Clients need no login: now, and once the users of the request are stored. */
  isOpen: z.boolean(),
  staysOpen: z.boolean(),
  /** Users of the request that are stored with other rules, and that the node's configuration hides. */
  different: z.array(z.string()),
  hidden: z.array(z.string()),
  /** After the step "versions": the databases whose versions can be too low. */
  lowDatabases: z.array(z.int()).readonly().optional(),
});
export type RestoreAnswer = z.infer<typeof restoreAnswerShape>;
