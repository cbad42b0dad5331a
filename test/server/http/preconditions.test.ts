// Goal: a tag that is no version matches nothing, and never becomes the condition of a write.
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { expect, it } from "vitest";
import { preconditionsOf } from "../../../src/server/http/preconditions.ts";

it("ignores a tag above the largest version, which no message between nodes can carry", () => {
  const headers = { "if-match": `"9999999999999999", "${Number.MAX_SAFE_INTEGER}"` };
  const { match } = preconditionsOf(Object.assign(new IncomingMessage(new Socket()), { method: "PUT", headers }));
  expect(match).toEqual([{ version: Number.MAX_SAFE_INTEGER, isWeak: false }]);
});
