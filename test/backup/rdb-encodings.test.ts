// Goal: the readers of Redis's encodings return what was encoded, and refuse damaged bytes without crashing. Method: seeded
// random values. Redis encodes the present forms; the older ones are encoded here, and Redis confirms them by RESTORE.
import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { RdbBytes, sourceOfBytes } from "../../src/redis/rdb/bytes.ts";
import { itemOfDump, itemsOfRdb } from "../../src/tools/transfer/redis/rdb-file.ts";
import { hasRedis } from "../support/redis-server.mjs";
import { valueOf } from "./contents.ts";
import { startRedis, valueOfItem } from "./redis-servers.ts";
import { openPayload, payloadOf, rdbString } from "../../src/redis/rdb/payload.ts";

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const PLACE = { database: 0, key: "k", expiryMs: 0 };

const byte = String.fromCharCode;
const little = (value: number | bigint, width: number): string =>
  Buffer.from(BigInt64Array.of(BigInt(value)).buffer).toString("latin1", 0, width);
const long = (length: number): string => `\x80${little(length, 4).split("").reverse().join("")}`;
const sized = (text: string): string => long(text.length) + text;
const shortOrLong = (length: number): string => (length < 254 ? byte(length) : `\xfe${little(length, 4)}`);

function zipElement(word: string): string {
  const { length } = word;
  if (!/^-?\d+$/.test(word))
    return length < 64
      ? byte(length) + word
      : length < 16_384
        ? byte(64 + (length >> 8), length & 255) + word
        : sized(word);
  const value = BigInt(word);
  if (value >= 0 && value <= 12) return byte(0xf1 + Number(value));
  const width = [1, 2, 3, 4].find((bytes) => BigInt.asIntN(8 * bytes, value) === value) ?? 8;
  return ("-\xfe\xc0\xf0\xd0"[width] ?? "\xe0") + little(value, width);
}

function ziplist(words: readonly string[]): string {
  let [body, last] = ["", ""];
  for (const word of words) body += last = shortOrLong(last.length) + zipElement(word);
  return sized(
    `${little(body.length + 11, 4)}${little(body.length + 10 - last.length, 4)}${little(words.length, 2)}${body}\xff`,
  );
}

/** By type number. */
const OLDER: Readonly<Record<number, (words: readonly string[]) => string>> = {
  1: (words) => long(words.length) + words.map(sized).join(""),
  3: (words) =>
    long(words.length) + words.map((word, at) => sized(word) + (["\xfe", "\xff"][at] ?? "\x04-1.5")).join(""),
  9: (words) =>
    sized(
      `${byte(words.length)}${words.map((word, at) => `\x01${byte(at)}${shortOrLong(word.length)}\x02${word}--`).join("")}\xff`,
    ),
  10: ziplist,
  12: (words) => ziplist(words.flatMap((word, at) => [word, String(at / 2)])),
  13: (words) => ziplist(words.flatMap((word) => [word, word])),
  14: (words) => long(2) + ziplist(words).repeat(2),
};

const word = fc.oneof(
  fc.tuple(fc.bigInt(), fc.integer({ min: 1, max: 64 })).map(([value, bits]) => String(BigInt.asIntN(bits, value))),
  fc.uint8Array().map((bytes) => `w${Buffer.from(bytes).toString("latin1")}`),
  fc.constantFrom(0, 63, 64, 253, 254, 4095, 4096, 16_378, 16_384).map((length) => "x".repeat(length)),
);

it.runIf(hasRedis)(`reads old and new encodings as Redis does (PLOGDB_SEED=${SEED})`, async () => {
  const { client } = await startRedis(["--enable-debug-command", "yes", "--hash-max-listpack-value", "99999"]);
  await client.must("DEBUG", "SET-SKIP-CHECKSUM-VALIDATION", "1");
  const types = fc.constantFrom(...Object.entries(OLDER));
  const property = fc.property(types, fc.uniqueArray(word, { minLength: 1 }), async ([type, encode], words) => {
    const older = `${byte(Number(type))}${encode(words)}\x09${"\0".repeat(9)}`;
    await client.must("RESTORE", "k", "0", older, "REPLACE");
    for (const dump of [older, (await client.must("DUMP", "k")) as string]) {
      expect(await valueOfItem(itemOfDump(PLACE, Buffer.from(dump, "latin1")))).toEqual(await valueOf(client, "k"));
    }
  });
  await fc.assert(property, { seed: SEED, numRuns: 200 });
});

it(`reads a changed value or calls it damaged (PLOGDB_SEED=${SEED})`, async () => {
  const words = ["a", "-1", "5", "70000", "x".repeat(70)];
  const older = Object.entries(OLDER).map(
    ([type, encode]) => `REDIS0004${byte(Number(type))}\x01k${encode(words)}\xff`,
  );
  const files = fc.oneof(
    fc.constant(readFileSync(new URL("redis-7.0.rdb", import.meta.url))),
    fc.constantFrom(...older.map((text) => Buffer.from(text, "latin1"))),
  );
  const property = fc.property(files, fc.nat(), fc.nat(255), (good, at, value) => {
    try {
      Array.from(itemsOfRdb(new RdbBytes(sourceOfBytes("file", Buffer.from(good.with(at % good.length, value))))));
    } catch (error) {
      expect(error).toMatchObject({ exitCode: 3 });
    }
  });
  await fc.assert(property, { seed: SEED, numRuns: 1000, plugins: [fc.unbiased()] });
});

it("reads a payload that it has written, and no changed one", async () => {
  const property = fc.property(word, fc.nat(), (text, place) => {
    const payload = payloadOf(rdbString(text));
    const at = place % payload.length;
    expect(openPayload(payload)?.body.text()).toBe(text);
    expect(openPayload(payload.with(at, ~(payload[at] ?? 0)))).toBeNull();
  });
  await fc.assert(property, { seed: SEED });
});
