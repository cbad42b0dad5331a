// Goal: a node repairs each of its own records that a start finds damaged. No read and no scrub reports those (D19).
// Method: simulated nodes. One record after the other is damaged while the node is down.
import { expect, it } from "vitest";
import { isReplicated } from "../../src/base/key.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { A, B, C, inScene } from "../verification/nodes/joint/scene.ts";

const COMMANDS = [["MSET", "a", "1", "b", "1"], ["FLUSHDB"], ["MSET", "a", "2", "b", "2"], ["SET", "c", "2"]];

it("a node repairs each of its own records that was damaged while it was down", { tags: "slow" }, () => {
  inScene((scene) => {
    scene.serve();
    for (const words of COMMANDS) expect(scene.answerOf(scene.command("n2", ...words))).toBe("OK");
    scene
      .node("n2")
      .groupNames(0)
      ?.source.records?.passed.raise(scene.node("n2").now().wallMs - 1000);
    scene.run(2000);
    const { disk } = scene.host("n2");
    if (!(disk instanceof MemoryDisk)) throw new Error("the disk is not in memory");
    const own = [...disk.keys.keys()].filter((key) => !isReplicated(key));
    expect(own.join()).toMatch(/passed-time/);
    const stayDamaged = own.filter((key) => {
      scene.kill(scene.host("n2"));
      const position = disk.topOf(key)?.position;
      if (position !== undefined) disk.corrupt(key, position);
      scene.start(scene.host("n2"));
      scene.untilWhole();
      return !scene.runUntil(() => disk.topOf(key)?.corrupt !== true, 5000);
    });
    expect(stayDamaged).toEqual([]);
    expect([A, B, C].map((key) => scene.get("n2", key))).toEqual(["2", "2", "2"]);
  });
});
