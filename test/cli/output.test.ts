// Goal: text of users, which errors of servers can repeat, never controls the terminal or breaks a line of --json.
import { expect, it } from "vitest";
import { jsonLine, visible } from "../../src/tools/common/output.ts";

/** Sets the title of a terminal, goes back to the start of the line, and starts a new one. */
const TRICKY = "\u001b]0;title\u0007\r\u009b2J\n{}\u2028\u202e";

it("escapes what a terminal takes for a command, and keeps bold and dim text", () => {
  expect(visible(`\u001b[1mkey\u001b[22m ${TRICKY}`)).toBe(
    "\u001b[1mkey\u001b[22m \\u001b]0;title\\u0007\\u000d\\u009b2J\\u000a{}\\u2028\\u202e",
  );
});

it("prints JSON in one line of visible characters, with the same meaning", () => {
  const line = jsonLine({ event: "error", message: TRICKY });
  expect(line).toMatch(/^[\u0020-\u007e]+$/);
  expect(JSON.parse(line)).toEqual({ event: "error", message: TRICKY });
});
