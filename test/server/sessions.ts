/**
 * Sessions: commands with their expected replies, sent to a server over a service in memory one at a time and all in
 * one pipeline.
 */
import { describe, expect, it } from "vitest";
import { startTestServer } from "./harness.ts";
import type { Reply } from "../support/reply.ts";

export const OK: Reply = { simple: "OK" };
export const bulk = (text: string): Reply => ({ bulk: text });
export const error = (text: string): Reply => ({ error: text });
export const errorLike = (pattern: RegExp): Reply => ({ error: expect.stringMatching(pattern) as string });
export const NOT_INTEGER = error("ERR value is not an integer or out of range");
export const SYNTAX = error("ERR syntax error");
export const arity = (name: string): Reply => error(`ERR wrong number of arguments for '${name}' command`);

export type Step = readonly [command: string, reply: Reply];
/** Steps by what they show. */
export type Sessions = Readonly<Record<string, readonly Step[]>>;

/** Words are split at spaces; "" stands for an empty argument. */
function words(command: string): string[] {
  return command.split(" ").map((word) => (word === '""' ? "" : word));
}

export function playSessions(what: string, sessions: Sessions): void {
  const claims = Object.entries(sessions);
  describe(what, () => {
    it.each(claims)("%s", async (_claim, steps) => {
      const { client } = await startTestServer();
      for (const [command, reply] of steps) {
        expect([command, await client.ask(...words(command))]).toEqual([command, reply]);
      }
    });

    it.each(claims)("%s, all in one pipeline", async (_claim, steps) => {
      const { client } = await startTestServer({}, {}, 7);
      client.send(...steps.map(([command]) => words(command)));
      expect(await client.receiveMany(steps.length)).toEqual(steps.map(([, reply]) => reply));
    });
  });
}
