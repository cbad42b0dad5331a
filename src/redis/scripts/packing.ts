/**
 * Flattens plain data for their way between two threads. V8's own copy spends most of its time on the names of fields and
 * on small arrays of bytes. Here the names of each kind of object travel once, and small arrays share a buffer. So one
 * Unpacker must get all messages of one Packer, in their order.
 */

export interface Packed {
  /** A word for each value: its tag, and above that a number. */
  readonly words: Int32Array;
  readonly bytes: Uint8Array;
  /** What V8 copies. */
  readonly others: readonly unknown[];
  readonly newShapes: readonly (readonly string[])[];
}

const [CONSTANT, INTEGER, OTHER, ARRAY, OBJECT, BYTES, MAP] = [0, 1, 2, 3, 4, 5, 6];
const TAG_BITS = 3;
const CONSTANTS = [undefined, null, false, true];
/** Larger arrays go to V8, which copies each only once, however often a message has it. */
const SMALL_BYTES = 64;
/** A text of up to this length travels once in a message. The calls of a batch repeat most names of keys and commands. */
const SHARED_TEXT = 128;
/** Objects that are used as tables can have any number of shapes. Further ones go to V8. */
const MOST_SHAPES = 4096;
const KEPT_LENGTH = 16 << 10;

/** The names of an object's first fields. */
interface Shape {
  readonly next: Map<string, Shape>;
  /** -1 until an object has had only these. */
  id: number;
}

export class Packer {
  readonly #empty: Shape = { next: new Map(), id: -1 };
  #shapes = 0;
  #ids = 0;
  #words = new Int32Array(KEPT_LENGTH);
  #wordCount = 0;
  #bytes = new Uint8Array(KEPT_LENGTH);
  #byteCount = 0;
  #others: unknown[] = [];
  #newShapes: string[][] = [];
  /** The index of each short text in `#others`. */
  readonly #texts = new Map<string, number>();
  readonly #copies = new Map<Uint8Array, Uint8Array>();

  pack(value: unknown): Packed {
    this.#add(value);
    const [words, bytes] = [this.#words.slice(0, this.#wordCount), this.#bytes.slice(0, this.#byteCount)];
    const packed = { words, bytes, others: this.#others, newShapes: this.#newShapes };
    if (words.length > KEPT_LENGTH) this.#words = new Int32Array(KEPT_LENGTH);
    if (bytes.length > KEPT_LENGTH) this.#bytes = new Uint8Array(KEPT_LENGTH);
    [this.#wordCount, this.#byteCount, this.#others, this.#newShapes] = [0, 0, [], []];
    this.#texts.clear();
    if (this.#copies.size > 0) this.#copies.clear();
    return packed;
  }

  #word(tag: number, number: number): void {
    if (this.#wordCount === this.#words.length) {
      const larger = new Int32Array(2 * this.#wordCount);
      larger.set(this.#words);
      this.#words = larger;
    }
    this.#words[this.#wordCount++] = (number << TAG_BITS) | tag;
  }

  #other(value: unknown): void {
    this.#word(OTHER, this.#others.push(value) - 1);
  }

  #add(value: unknown): void {
    if (typeof value === "object" && value !== null) this.#addComposite(value);
    else if (typeof value === "boolean") this.#word(CONSTANT, value ? 3 : 2);
    else if (value === undefined || value === null) this.#word(CONSTANT, value === null ? 1 : 0);
    else if (typeof value === "number" && Object.is((value << TAG_BITS) >> TAG_BITS, value)) this.#word(INTEGER, value);
    else if (typeof value === "string" && value.length <= SHARED_TEXT) this.#addText(value);
    else this.#other(value);
  }

  #addText(text: string): void {
    let index = this.#texts.get(text);
    if (index === undefined) this.#texts.set(text, (index = this.#others.push(text) - 1));
    this.#word(OTHER, index);
  }

  #addComposite(value: object): void {
    if (Array.isArray(value)) {
      this.#word(ARRAY, value.length);
      for (const item of value) this.#add(item);
    } else if (value.constructor === Object) this.#addObject(value as Record<string, unknown>);
    else if (value instanceof Uint8Array) this.#addBytes(value);
    else if (value instanceof Map) {
      this.#word(MAP, value.size);
      for (const [key, item] of value) {
        this.#add(key);
        this.#add(item);
      }
    } else this.#other(value);
  }

  #addObject(value: Record<string, unknown>): void {
    let shape = this.#empty;
    for (const name in value) {
      let next = shape.next.get(name);
      if (next === undefined) {
        if (++this.#shapes > MOST_SHAPES) {
          this.#other(value);
          return;
        }
        shape.next.set(name, (next = { next: new Map(), id: -1 }));
      }
      shape = next;
    }
    if (shape.id < 0) {
      shape.id = this.#ids++;
      this.#newShapes.push(Object.keys(value));
    }
    this.#word(OBJECT, shape.id);
    for (const name in value) this.#add(value[name]);
  }

  #addBytes(bytes: Uint8Array): void {
    const { length } = bytes;
    if (length > SMALL_BYTES) {
      // V8 would copy the whole buffer of which the bytes are a part.
      if (length < bytes.buffer.byteLength && !this.#copies.has(bytes)) this.#copies.set(bytes, new Uint8Array(bytes));
      this.#other(this.#copies.get(bytes) ?? bytes);
      return;
    }
    if (this.#byteCount + length > this.#bytes.length) {
      const larger = new Uint8Array(2 * this.#bytes.length);
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    this.#bytes.set(bytes, this.#byteCount);
    this.#byteCount += length;
    this.#word(BYTES, length);
  }
}

interface Template {
  readonly names: readonly string[];
  readonly object: Readonly<Record<string, unknown>>;
}

export class Unpacker {
  readonly #templates: Template[] = [];
  #wordAt = 0;
  #byteAt = 0;

  unpack(packed: Packed): unknown {
    for (const names of packed.newShapes) {
      // An object from JSON has its fields inside it, and so has each copy.
      const object = JSON.parse(
        `{${names.map((name) => `${JSON.stringify(name)}:null`).join()}}`,
      ) as Template["object"];
      this.#templates.push({ names, object });
    }
    this.#wordAt = this.#byteAt = 0;
    return this.#take(packed);
  }

  #take(packed: Packed): unknown {
    const word = packed.words[this.#wordAt++] ?? 0;
    const number = word >> TAG_BITS;
    switch (word & ((1 << TAG_BITS) - 1)) {
      case CONSTANT:
        return CONSTANTS[number];
      case INTEGER:
        return number;
      case ARRAY: {
        const items = [];
        for (let left = number; left > 0; left--) items.push(this.#take(packed));
        return items;
      }
      case OBJECT: {
        const { names, object } = this.#templates[number] as Template;
        const copy = { ...object };
        for (const name of names) copy[name] = this.#take(packed);
        return copy;
      }
      case BYTES:
        return packed.bytes.slice(this.#byteAt, (this.#byteAt += number));
      case MAP: {
        const map = new Map<unknown, unknown>();
        for (let left = number; left > 0; left--) map.set(this.#take(packed), this.#take(packed));
        return map;
      }
      default:
        return packed.others[number];
    }
  }
}
