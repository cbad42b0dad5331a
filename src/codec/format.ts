/**
 * Formats: each one both writes and reads a kind of value, and small ones are combined into messages. Input is
 * validated as in fields.ts: a wrong value fails the reader, and the whole message is dropped. The messages that every
 * request needs (message.ts) are written by hand instead, because that is faster.
 */
import type { ByteReader, ByteWriter } from "../base/cursor.ts";
import type { Key } from "../base/key.ts";
import {
  readChoice,
  readDataKey,
  readFlag,
  readOwnBytes,
  readText,
  writeChoice,
  writeFlag,
  writeText,
} from "./fields.ts";

export interface Format<T> {
  readonly write: (out: ByteWriter, value: T) => void;
  readonly read: (reader: ByteReader) => T;
}

export const varint: Format<number> = {
  write: (out, value) => out.varint(value),
  read: (reader) => reader.varint(),
};
export const flag: Format<boolean> = { write: writeFlag, read: readFlag };
export const blob: Format<Uint8Array> = { write: (out, bytes) => out.blob(bytes), read: readOwnBytes };
export const text: Format<string> = { write: writeText, read: readText };
export const dataKey: Format<Key> = { write: (out, key) => out.latin1(key), read: readDataKey };

export function choice<T extends string>(choices: readonly [T, ...T[]]): Format<T> {
  return {
    write: (out, value) => writeChoice(out, choices, value),
    read: (reader) => readChoice(reader, choices),
  };
}

export function optional<T>(format: Format<T>): Format<T | null> {
  return {
    write: (out, value) => {
      writeFlag(out, value !== null);
      if (value !== null) format.write(out, value);
    },
    read: (reader) => (readFlag(reader) ? format.read(reader) : null),
  };
}

/**
 * Each item takes at least one byte. So a count above the number of remaining bytes is wrong, and fails the reader
 * before anything is allocated.
 */
export function list<T>(format: Format<T>, most = Number.POSITIVE_INFINITY): Format<readonly T[]> {
  return {
    write: (out, items) => {
      out.varint(items.length);
      for (const item of items) format.write(out, item);
    },
    read: (reader) => {
      const count = reader.varint();
      if (count > Math.min(most, reader.remaining)) reader.failed = true;
      const items: T[] = [];
      while (items.length < count && !reader.failed) items.push(format.read(reader));
      return items;
    },
  };
}

/** A value that breaks the rule fails the reader. */
export function checked<T>(format: Format<T>, isValid: (value: T) => boolean): Format<T> {
  return {
    write: format.write,
    read: (reader) => {
      const value = format.read(reader);
      if (!isValid(value)) reader.failed = true;
      return value;
    },
  };
}

/** An object: its fields in the order of `formats`. */
export function record<T extends object>(formats: { readonly [Name in keyof T]: Format<T[Name]> }): Format<T> {
  const fields = Object.entries(formats) as [keyof T, Format<T[keyof T]>][];
  return {
    write: (out, value) => {
      for (const [name, format] of fields) format.write(out, value[name]);
    },
    read: (reader) => {
      const value = {} as T;
      for (const [name, format] of fields) value[name] = format.read(reader);
      return value;
    },
  };
}

type Bodies<Message extends { readonly type: string }> = {
  readonly [Type in Message["type"]]: Format<Omit<Extract<Message, { readonly type: Type }>, "type">>;
};

/** Keeps the number of a type that no supported release sends. Such a message is malformed. */
export const retired: Format<object> = checked(record({}), () => false);

/** Messages of several types: the number of the type, then the fields of that type. */
export function messages<Message extends { readonly type: string }>(
  formats: Bodies<Message> & Readonly<Record<`retired-${number}`, typeof retired>>,
): Format<Message> {
  const types = Object.keys(formats) as [Message["type"], ...Message["type"][]];
  const bodies = formats as unknown as Readonly<Record<Message["type"], Format<object>>>; // each gets its own type only
  return {
    write: (out, message) => {
      const type: Message["type"] = message.type;
      writeChoice(out, types, type);
      bodies[type].write(out, message);
    },
    read: (reader) => {
      const type = readChoice(reader, types);
      const message = bodies[type].read(reader) as { type: Message["type"] };
      message.type = type; // a copy with `...` would cost more than reading
      return message as Message;
    },
  };
}

/** Null for a malformed message. The reader has failed then. */
export function readMessage<Message>(format: Format<Message>, reader: ByteReader): Message | null {
  const message = format.read(reader);
  return reader.failed ? null : message;
}
