/** Schedules for mutants that a random search seldom catches. Each returns a violation, or null. */
import { userKey } from "../../../../src/base/key.js";
import type { Keyspace } from "../../../../src/values/keyspace.js";
import { NodesScene } from "../scene.js";

const [A, B] = [userKey("a"), userKey("b")];

function call(scene: NodesScene, id: string, run: (keyspace: Keyspace) => unknown): unknown {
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
  const scene = new NodesScene(3);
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
