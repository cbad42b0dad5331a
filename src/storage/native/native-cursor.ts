/**
 * An iteration over the keys of a native store. It holds the engine's cursor and decodes the keys from the buffer that
 * each native call returns.
 */
import { shortText } from "../../base/cursor.ts";
import { rawKey } from "../../base/key.ts";
import type { OpenHandle } from "./addon.ts";
import { LAYOUT } from "./layout.ts";
import { type Cursor, HEADER_BYTES, type KeyVisitor } from "../store.ts";

export class NativeCursor implements Cursor {
  /** The engine's calls advance it. */
  readonly state = new ArrayBuffer(LAYOUT.cursorBytes);
  readonly #words = new Uint32Array(this.state);
  readonly #place = new BigUint64Array(this.state, 0, 1);
  readonly #until: bigint;

  constructor(from: bigint, until: bigint) {
    this.#place[0] = from;
    new BigUint64Array(this.state, LAYOUT.cursorUntil, 1)[0] = until;
    this.#until = until;
  }

  get position(): bigint {
    return this.#place[0] ?? 0n;
  }

  get done(): boolean {
    return this.#words[LAYOUT.cursorDone >>> 2] === 1 || this.position >= this.#until;
  }

  /** With `due`, visits only keys with an expiry time at or before that second. */
  advance(handle: OpenHandle, limit: number, visit: KeyVisitor, due = -1): void {
    const packed = due < 0 ? handle.iterate(this.state, limit) : handle.iterate(this.state, limit, due);
    visitScanned(packed, visit);
  }
}

export function visitScanned(packed: ArrayBuffer, visit: KeyVisitor): void {
  if (packed.byteLength === 0) return;
  const [scanned, view] = [Buffer.from(packed), new DataView(packed)];
  let at = 0;
  while (at < scanned.length) {
    const keyAt = at + LAYOUT.scanFixedBytes;
    const end = keyAt + view.getUint32(at + LAYOUT.scanKeyBytes, true);
    const key = rawKey(shortText(scanned, keyAt, end) ?? scanned.toString("latin1", keyAt, end));
    const header = new Uint8Array(packed, at + LAYOUT.scanHeader, HEADER_BYTES);
    visit(key, view.getFloat64(at + LAYOUT.scanPosition, true), header);
    at = Math.ceil(end / 8) * 8;
  }
}
