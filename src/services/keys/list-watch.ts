/**
 * Finds a moment at which all lists of a command or call were true (L11). A key on which the members agreed stays as it was
 * while none of them notes it. Each other key is read before that moment and after it.
 */
import { z } from "zod";
import type { Key } from "../../base/key.ts";
import { runTask, type Task, waitFor, waitForAll } from "../../base/task.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import type { KeyFilter } from "../../values/key-lists.ts";
import { decodeMessage, encodeMessage, keyShape } from "../common/node-message.ts";
import { type Found, isListed, readKeys } from "./existing-keys.ts";
import { type Answer, countShape, type KeysHost, type NotesPlace } from "./questions.ts";

/** Then the keys count as changing for ever. */
const MOST_ROUNDS = 12;
/** After so many rounds, the writers of the database have to wait. */
const FREE_ROUNDS = 2;

const requestShape = z.union([z.object({ group: countShape, id: z.string() }), z.object({ end: z.string() })]);
const answerShape = z.object({ keys: z.array(keyShape).nullable() });
type Noted = z.infer<typeof answerShape>;

export function serveNotes(host: KeysHost): void {
  host.calls.serveTask("list-notes", requestShape, (request) => answerNotes(host, request));
}

function* answerNotes({ service, layout }: KeysHost, request: z.infer<typeof requestShape>): Task<Noted> {
  if ("end" in request) {
    for (const { number } of layout.groups) service.groupNames(number)?.source.notes.end(request.end);
    return { keys: null };
  }
  // A joint commit is acknowledged before its keys get records (J2).
  const whenStored = service.groupNames(request.group)?.source.whenStored;
  if (whenStored !== undefined && !(yield* waitFor(whenStored))) return { keys: null };
  return { keys: service.groupNames(request.group)?.source.notes.take(request.id) ?? null };
}

export class ListWatch {
  readonly name: string;
  /** A member has answered without a place for its notes. */
  #lacksNotes = false;
  readonly #host: KeysHost;
  readonly #places = new Map<string, NotesPlace>();
  /** The keys that were read, with the state before the moment. */
  readonly #read = new Map<Key, Found>();

  constructor(host: KeysHost) {
    this.#host = host;
    this.name = `${host.nodeId} ${host.random().toString(36)}`;
  }

  /** A page or count rests on these answers. */
  onAnswers(answers: readonly Answer[]): void {
    for (const answer of answers) {
      const place = "notes" in answer ? answer.notes : undefined;
      if (place === undefined) this.#lacksNotes = true;
      else this.#places.set(JSON.stringify([place.node, place.group, place.id]), place);
    }
  }

  /** Each key is read only once, so that all lists agree on it. */
  *absentAmong(keys: readonly Key[], filter: KeyFilter): Task<ReadonlySet<Key> | ListProblem> {
    const changed = yield* this.#readAgain(keys.filter((key) => !this.#read.has(key)));
    return "code" in changed ? changed : new Set(keys.filter((key) => !isListed(this.#read.get(key), filter)));
  }

  /** True if the lists were right when this call began, except perhaps for the keys that the caller checks itself. */
  *isUnchanged(except: ReadonlySet<Key>): Task<boolean | ListProblem> {
    const noted = yield* this.takeNotes();
    if (noted === null || noted.some((key) => !except.has(key) && !this.#read.has(key))) return false;
    const changed = yield* this.confirmReads(except);
    return "code" in changed ? changed : changed.length === 0;
  }

  /**
   * Corrects a list until it shows one moment. Returns, for each key that may be wrong in it, whether the key belongs
   * there. Null: the list must begin again. `pause` lets the writers wait.
   */
  *corrections(filter: KeyFilter, pause: Task<void>): Task<ReadonlyMap<Key, boolean> | ListProblem | null> {
    for (let round = 0; round < MOST_ROUNDS; round++) {
      if (round === FREE_ROUNDS) yield* pause;
      const noted = yield* this.takeNotes();
      if (noted === null) return null;
      const changed = yield* noted.length > 0 ? this.#readAgain(noted) : this.confirmReads(new Set());
      if ("code" in changed) return changed;
      if (noted.length + changed.length === 0)
        return new Map([...this.#read].map(([key, found]) => [key, isListed(found, filter)]));
    }
    return null;
  }

  /** Null: a member has lost its notes, or does not answer. */
  *takeNotes(): Task<readonly Key[] | null> {
    const all = yield* waitForAll<Noted | null>([...this.#places.values()].map((place) => this.#ask.bind(this, place)));
    if (this.#lacksNotes || all.some((one) => (one?.keys ?? null) === null)) return null;
    return [...new Set(all.flatMap((one) => one?.keys ?? []))];
  }

  /** An undecided entry or an intent can take effect without a record at the members. Returns the keys that have changed. */
  *confirmReads(except: ReadonlySet<Key>): Task<readonly Key[] | ListProblem> {
    return yield* this.#readAgain([...this.#read.keys()].filter((key) => !except.has(key)));
  }

  /** Members that have answered too late keep notes too, so all nodes are told. */
  end(): void {
    const { calls, clock, layout, nodeId, requestMs } = this.#host;
    const others = layout.nodeIds.filter((id) => id !== nodeId);
    calls.ask("list-notes", others, encodeMessage({ end: this.name }), requestMs, () => undefined);
    runTask(clock, answerNotes(this.#host, { end: this.name }));
  }

  #ask({ node, group, id }: NotesPlace, done: (noted: Noted | null) => void): void {
    const { calls, clock, nodeId, requestMs } = this.#host;
    if (node === nodeId) runTask(clock, answerNotes(this.#host, { group, id }), done);
    else {
      calls.ask("list-notes", [node], encodeMessage({ group, id }), requestMs, (answers) => {
        const bytes = answers.get(node);
        done(bytes === undefined ? null : decodeMessage(answerShape, bytes));
      });
    }
  }

  /** Returns the keys whose stamps differ from the last read. */
  *#readAgain(keys: readonly Key[]): Task<readonly Key[] | ListProblem> {
    if (keys.length === 0) return [];
    const all = yield* waitFor<ReadonlyMap<Key, Found> | ListProblem>((done) =>
      readKeys(this.#host, keys, "list", done),
    );
    if ("code" in all) return all;
    const changed = keys.filter((key) => stampOf(this.#read.get(key)) !== stampOf(all.get(key)));
    for (const [key, found] of all) this.#read.set(key, found);
    return changed;
  }
}

function stampOf(found: Found | undefined): number | string | undefined {
  return typeof found === "object" ? found.stamp : found;
}
