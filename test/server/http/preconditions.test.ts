// Goal: a tag that is no version matches nothing, and never becomes the condition of a write.
import type { IncomingMessage } from "node:http";
import { expect, it } from "vitest";
import { preconditionsOf } from "../../../src/server/http/preconditions.js";

it("ignores a tag above the largest version, which no message between nodes can carry", () => {
  const headers = { "if-match": `"9999999999999999", "${Number.MAX_SAFE_INTEGER}"` };
  const { match } = preconditionsOf({ method: "PUT", headers } as IncomingMessage);
  expect(match).toEqual([{ version: Number.MAX_SAFE_INTEGER, isWeak: false }]);
});
