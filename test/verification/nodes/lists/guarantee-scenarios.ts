/** Cases that a search of the profile "guarantees" seldom reaches. Each scenario returns a violation, or null. */
import { Random } from "../../../../src/base/random.ts";
import { wallMsAt } from "../../../../src/sim/virtual-time.ts";
import { ask, threeServers } from "../connections/scenarios.ts";
import { attachServers } from "../connections/server.ts";

/** A user is deleted while a node is cut off, and tries that node at once (C53). */
export function userDeletedDuringPartition(): string | null {
  const [scene, ...servers] = threeServers();
  const [first, , third] = servers;
  for (const server of servers) server.shareUsers();
  scene.run(500);
  ask(scene, first, ["ACL", "SETUSER", "leaver", "on", "nopass", "+@all"]);
  if (ask(scene, third, ["ECHO", "in"], "leaver") !== "in") throw new Error("the user does not work at first");
  scene.isolate(third.nodeId);
  if (ask(scene, first, ["ACL", "DELUSER", "leaver"]) !== 1) throw new Error("the user is not deleted");
  return ask(scene, third, ["ECHO", "in"], "leaver") === "in" ? "a deleted user works at a node that is cut off" : null;
}

/** Two of three nodes start after a session has expired, and the clock of one is an hour behind (P25). */
export function sessionBesideWrongClock(): string | null {
  const [scene, server] = threeServers();
  ask(scene, server, ["SET", "session", "in", "PXAT", String(Math.ceil(wallMsAt(scene.time.nowUs)) + 500)]);
  scene.run(100);
  for (const host of scene.hosts) scene.kill(host);
  scene.run(1000);
  const running = scene.hosts.slice(0, 2);
  for (const host of running) scene.start(host);
  running[1]?.process?.clock.jump(-3_600_000);
  scene.run(1000);
  const [reader] = attachServers(scene, new Random(1));
  if (reader === undefined) throw new Error("no node is open");
  const reads = [
    ["GET", "session"],
    ["MGET", "session", "other"],
    ["GETDEL", "session"],
  ];
  const wrong = reads.find((read) => [ask(scene, reader, read)].flat().includes("in"));
  return wrong === undefined ? null : `${wrong.join(" ")} returns an expired session`;
}
