// A client that collects messages and invalidations, and the comparison of two such clients. A node of plogdb that may have
// missed changes invalidates whole caches, and counts that as a *gap*. Only then may it send more than Redis.
// @ts-check
import { PATIENT_MS } from "../../test/support/patience.mjs";
import { RespClient } from "../../test/support/resp-client.mjs";
import { decodeReply, plainValue, RespFailure } from "../../test/support/resp.mjs";

/**
 * @typedef {object} Heard what a listener has got in one step
 * @property {string} text the bytes of the messages
 * @property {ReadonlySet<unknown>} invalidated null stands for all keys
 * @property {ReadonlySet<unknown> | null} cached the keys that were read and are still valid; null if reads are not tracked
 * @property {boolean} hasGap
 */

export class Listener {
  #client;
  #countGaps;
  #invalidated = new Set();
  /** @type {Set<unknown> | null} */
  #cached = null;
  /** The node's counter before the last message of each step that is not over. @type {number[]} */
  #gaps = [];

  constructor(/** @type {number} */ port, /** @type {() => number | Promise<number>} */ countGaps) {
    this.#client = new RespClient(port);
    this.#countGaps = countGaps;
  }

  /** Tracks the keys with this prefix, or else those that `read` names. @param {string} [prefix] */
  async track(prefix) {
    if (prefix === undefined) this.#cached = new Set();
    await this.noteGaps();
    await this.ask("HELLO", "3");
    await this.ask("CLIENT", "TRACKING", "ON", ...(prefix === undefined ? [] : ["BCAST", "PREFIX", prefix]));
  }

  async ask(/** @type {string[]} */ ...words) {
    this.#client.send(words);
    const { text, value } = await this.#next();
    if (value === undefined || value instanceof RespFailure) throw new Error(`${words[0]}: ${text}`);
  }

  async read(/** @type {readonly string[]} */ keys) {
    await this.ask("EXISTS", ...keys);
    for (const key of keys) this.#cached?.add(key);
  }

  /** Call it before the last message of a step is published. The invalidations of a later gap can fall into the next step. */
  async noteGaps() {
    this.#gaps.push(await this.#countGaps());
  }

  /** Ends a step with the next message of this channel. @returns {Promise<Heard>} */
  async hearUntil(/** @type {string} */ channel) {
    let text = "";
    for (;;) {
      const next = await this.#next();
      if (Array.isArray(next.value) && next.value[1] === channel) break;
      text += next.text;
      if (next.value === undefined) break;
    }
    const [invalidated, gaps] = [this.#invalidated, this.#gaps.shift()];
    this.#invalidated = new Set();
    const hasGap = gaps !== undefined && (await this.#countGaps()) > gaps;
    return { text, invalidated, cached: this.#cached && new Set(this.#cached), hasGap };
  }

  close() {
    this.#client.close();
  }

  /** The next reply or message. Invalidations can come at any time. Without a value, the text says why nothing came. */
  async #next() {
    for (;;) {
      const bytes = await this.#client.receiveBytes(2 * PATIENT_MS);
      if (typeof bytes === "string") return { text: ` (${bytes})`, value: undefined };
      const value = plainValue(decodeReply(bytes));
      if (!Array.isArray(value) || value[0] !== "invalidate") return { text: bytes.toString("latin1"), value };
      for (const key of [value[1]].flat()) {
        this.#invalidated.add(key);
        this.#cached?.delete(key);
      }
    }
  }
}

/** Null if both agree. The order and grouping of invalidations may differ. */
export function differenceOf(/** @type {Heard} */ ours, /** @type {Heard} */ theirs) {
  if (ours.text !== theirs.text) {
    let from = 0;
    while (ours.text[from] === theirs.text[from]) from++;
    const part = (/** @type {Heard} */ { text }) => JSON.stringify(text.slice(Math.max(0, from - 40), from + 160));
    return { ours: part(ours), theirs: part(theirs) };
  }
  const { invalidated, cached, hasGap } = ours;
  // A key that an earlier gap has taken out of the cache needs no second invalidation.
  const stale = [...theirs.invalidated].find(
    (key) => cached?.has(key) ?? !(invalidated.has(key) || invalidated.has(null)),
  );
  if (stale !== undefined) return { ours: "no invalidation", theirs: `invalidates ${JSON.stringify(stale)}` };
  const further = hasGap ? undefined : [...invalidated].find((key) => !theirs.invalidated.has(key));
  return further === undefined
    ? null
    : { ours: `invalidates ${JSON.stringify(further)} without a gap`, theirs: "no invalidation" };
}
