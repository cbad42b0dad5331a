// Goal: calls that only overwrite need no load and no run, and still do what a run would have done (C54, C55).
// Method: whole nodes with Redis servers on virtual time.
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Loads } from "../../../../src/executor/loads.ts";
import type { Words } from "../connections/server.ts";
import { inScene, type JointScene, textOf } from "./scene.ts";

function withServers(nodes: number, play: (scene: JointScene) => void): void {
  inScene((scene) => {
    scene.serve();
    play(scene);
  }, nodes);
}

/** Sends all commands at once through one connection, and waits for their replies. */
function pipe(scene: JointScene, ...commands: string[]): string[] {
  const replies: string[] = [];
  const line = scene.server("n1").connect((reply) => replies.push(textOf(reply)));
  line.sendAtOnce(commands.map((command): Words => command.split(" ")));
  scene.until("all commands have replies", () => replies.length === commands.length);
  return replies;
}

const commitsOf = (scene: JointScene): number => scene.node("n1").stats().jointCommits;

describe.each([1, 3])("with %i nodes", (nodes) => {
  it("MSET, SETs and a MULTI of them load nothing, and the last write of a key counts", () => {
    withServers(nodes, (scene) => {
      pipe(scene, "MSET a old b old");
      const load = vi.spyOn(Loads.prototype, "loadKeys");
      onTestFinished(() => load.mockRestore());
      expect(pipe(scene, "MSET a 1 b 1 c 1 a 2")).toEqual(["OK"]);
      expect(pipe(scene, "SET b 2", "SETEX d 100 2", "SET b 3")).toEqual(["OK", "OK", "OK"]);
      expect(pipe(scene, "MULTI", "SET e 4", "MSET f 4 c 4", "EXEC").at(-1)).toBe("OK,OK");
      expect(load).not.toHaveBeenCalled();
      expect(pipe(scene, "MGET a b c d e f", "TTL d", "VGET a")).toEqual(["2,3,4,2,4,4", "100", "2,2"]);
    });
  });

  it("writes that see anything of the old value still run", () => {
    withServers(nodes, (scene) => {
      pipe(scene, "SET a old EX 100", "SET b old", "SET c old");
      expect(pipe(scene, "SET x 1", "SET a new KEEPTTL")).toEqual(["OK", "OK"]);
      expect(pipe(scene, "SET x 2", "SET b new NX")).toEqual(["OK", "null"]);
      expect(pipe(scene, "SET x 3", "SET c new GET")).toEqual(["OK", "old"]);
      expect(pipe(scene, "MGET a b c", "TTL a")).toEqual(["new,old,new", "100"]);
    });
  });

  it("an overwrite replaces a structure, an expired value and an expiry time, and a time in the past deletes", () => {
    withServers(nodes, (scene) => {
      pipe(scene, "HSET hash field 1", "SET short old PX 5", "SET long old EX 100", "SET gone old");
      scene.run(10);
      expect(pipe(scene, "MSET short 1 long 1")).toEqual(["OK"]);
      expect(pipe(scene, "MSET hash 1 other 1")).toEqual(["OK"]);
      expect(scene.node("n1").commits.figures.conflicts).toBe(0);
      expect(pipe(scene, "SET other 2", "SET gone new PXAT 1000")).toEqual(["OK", "OK"]);
      expect(pipe(scene, "MGET hash short long other gone", "TTL long")).toEqual(["1,1,1,2,null", "-1"]);
    });
  });

  it("small MSETs of different clients share a commit, and large ones do not", () => {
    withServers(nodes, (scene) => {
      const commitsFor = (keys: number): number => {
        const before = commitsOf(scene);
        const replies: string[] = [];
        for (const client of ["a", "b", "c", "d"]) {
          const pairs = Array.from({ length: keys }, (_, at) => [`${client}${at}`, client]);
          const line = scene.server("n1").connect((reply) => replies.push(textOf(reply)));
          line.sendAtOnce([["MSET", ...pairs.flat()]]);
        }
        scene.until("all clients have replies", () => replies.length === 4);
        expect(replies).toEqual(["OK", "OK", "OK", "OK"]);
        return commitsOf(scene) - before;
      };
      expect(commitsFor(2)).toBe(1);
      expect(commitsFor(20)).toBe(4);
      expect(pipe(scene, "MGET a0 b1 c19 d0")).toEqual(["a,b,c,d"]);
    });
  });
});
