/** Schedules for mutants that a random search seldom catches. Each returns a violation, or null. */
import { userKey } from "../../../../src/base/key.ts";
import { IntentCoordinator } from "../../../../src/executor/transactions/intents/coordinator.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { Keyspace } from "../../../../src/values/keyspace.ts";
import { NodesScene } from "../scene.ts";
import { pinnedKeys } from "./workload.ts";
import { INTENTS } from "./tuning.ts";

const [A, B] = [userKey("a"), userKey("b")];

export function call(scene: NodesScene, id: string, run: (keyspace: Keyspace) => unknown): unknown {
  const results: unknown[] = [];
  scene
    .node(id)
    .executor.submit({ keys: [], access: "write", run }, (outcome) =>
      results.push(outcome.status === "ok" ? outcome.result : outcome.status),
    );
  scene.until("the call ends", () => results.length > 0);
  return results[0];
}

/** A read finds a committed intent. The transaction is finished before the read gets to the primary key (T9). */
export function slowRead(): string | null {
  const scene = new NodesScene(3, { tuning: { commits: { ...INTENTS, stagedBytes: 0 } } });
  const [coordinator, { reads }] = [scene.node("n1"), scene.node("n2").commits];
  const [write, complete] = [coordinator.write.bind(coordinator), reads.complete.bind(reads)];
  coordinator.write = (...all) => void scene.time.after(all[1].kind === "resolve" ? 10_000 : 1, () => write(...all));
  reads.complete = (...all) => void scene.time.after(100_000, () => complete(...all));
  call(scene, "n1", (keyspace) => [A, B].map((key) => keyspace.setString(key, Buffer.from("new"))));
  const value = scene.get("n2", B);
  scene.end();
  return value === "new" ? null : `a read after the commit returned ${value}`;
}

/** A watched key is created and deleted (C1). */
export function createdAndDeleted(): string | null {
  const scene = new NodesScene(3);
  const stamp = Number(call(scene, "n1", (keyspace) => keyspace.stampOf(A)));
  scene.set("n2", A, "brief");
  call(scene, "n2", (keyspace) => keyspace.delete(A));
  const isUnchanged = call(scene, "n1", (keyspace) => keyspace.isUnchanged(A, stamp));
  scene.end();
  return isUnchanged === false ? null : "the key counts as unchanged";
}

/** One of two keys always exists. A transaction finds each of them absent, at its load and again at its check (T18). */
export function neverAbsentTogether(): string | null {
  const scene = new NodesScene(3, { tuning: { commits: { ...INTENTS, checkedKeys: 1, stagedBytes: 0 } } });
  const { commits } = scene.node("n1");
  const leaveOnly = (key: typeof A): void => {
    scene.set("n2", key, "here");
    call(scene, "n2", (keyspace) => keyspace.delete(key === A ? B : A));
  };
  const absent = (key: typeof A) => {
    const stamp = Number(call(scene, "n2", (keyspace) => keyspace.stampOf(key)));
    return { key, base: { content: null, stamp, position: 0 }, next: "unchanged", needsOnlyAbsence: true } as const;
  };
  const branches = [A, B].map((key) => {
    leaveOnly(key === A ? B : A);
    return absent(key);
  });
  const held: (() => void)[] = [];
  const outcomes: string[] = [];
  const restore = around(IntentCoordinator, "checkMany", (checkMany, [attempt, some, then]) => {
    let left = some.length;
    for (const branch of some) held.push(() => checkMany(attempt, [branch], () => --left === 0 && then()));
  })();
  commits.commit([{ ...absent(userKey("c")), next: null }, ...branches], 0, Infinity, ({ status }) =>
    outcomes.push(status),
  );
  scene.until("the checks begin", () => held.length === 2);
  restore();
  for (const [at, check] of held.entries()) {
    leaveOnly(at === 0 ? B : A);
    check();
    scene.run(20);
  }
  scene.until("the commit ends", () => outcomes.length > 0);
  scene.end();
  return outcomes[0] === "lost" ? null : `the transaction has ended as ${outcomes[0]}`;
}

/** A coordinator dies after its decision. The sweep finishes its record while some resolutions fail (T20). */
export function deathWithLists(): string | null {
  const scene = new NodesScene(3, { tuning: { commits: { ...INTENTS, recordBytes: 12 } } });
  const keys = Array.from({ length: 9 }, (_, at) => userKey(`key${at}`));
  let isFailing = true;
  for (const id of ["n1", "n2", "n3"]) {
    const node = scene.node(id);
    const write = node.write.bind(node);
    node.write = (key, operation, sink, tag) => {
      if (!isFailing || operation.kind !== "resolve" || key !== keys[5]) write(key, operation, sink, tag);
      else if (id !== "n1") scene.time.after(1, () => sink.onWrite(tag, { status: "unknown", message: "" }));
    };
  }
  call(scene, "n1", (keyspace) => keys.map((key) => keyspace.setString(key, Buffer.from("new"))));
  scene.kill(scene.host("n1"));
  scene.run(6000);
  isFailing = false;
  scene.start(scene.host("n1"));
  scene.until("the node is back", () => scene.isServing);
  const values = keys.map((key) => scene.get("n1", key));
  const isFinished = scene.runUntil(() => pinnedKeys(scene).length === 0, 60_000, 200);
  scene.end();
  if (!isFinished) return "keys stay pinned";
  return values.every((value) => value === "new") ? null : `the keys have ${values.join()}`;
}

/** A resolution leaves together with an intent that fails (T19). */
export function failedFollow(): string | null {
  const scene = new NodesScene(3, { tuning: { commits: { ...INTENTS, stagedBytes: 0 } } });
  for (const value of ["first", "second"])
    call(scene, "n1", (keyspace) => [A, B].map((key) => keyspace.setString(key, Buffer.from(value))));
  const outdated = [A, B].map((key) => ({ key, base: { content: null, stamp: 0, position: 0 }, next: null }));
  scene.node("n1").commits.commit(outdated, 0, Infinity, () => undefined);
  scene.run(500);
  const value = scene.get("n2", B);
  scene.end();
  return value === "second" ? null : `a read after the commit returned ${value}`;
}
