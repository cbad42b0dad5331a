/** Weaker rules for pages, stamps and blocking calls. Each wraps methods of the real classes. */
import { isUserKey, type Key } from "../../../../src/base/key.ts";
import { Job } from "../../../../src/executor/job.ts";
import { Orphans } from "../../../../src/executor/pages/orphans.ts";
import { Parking } from "../../../../src/executor/parking.ts";
import type { Branch, CommitOutcome, Loaded } from "../../../../src/executor/transactions/commits.ts";
import { IntentReads } from "../../../../src/executor/transactions/intents/reads.ts";
import type { Node } from "../../../../src/node/node.ts";
import { absentEntry } from "../../../../src/paxos/entry.ts";
import type { KeyState } from "../../../../src/values/content.ts";
import { type Sealed, Tree } from "../../../../src/values/structures/tree.ts";
import { replaced } from "../../swarm/mutants/replaced.ts";
import type { NodesMutant, NodesPlan } from "../profile.ts";
import { Mishaps } from "./mishaps.ts";
import { lateOwner, missedRoot } from "./scenarios.ts";
import { storedKeys } from "../../../support/stored-keys.ts";
import { AttemptTasks } from "../../../../src/executor/tasks/attempt-tasks.ts";
import { INTENTS } from "../transactions/tuning.ts";

type Undo = () => void;
type Method = (...args: never[]) => unknown;

/** `make` gets the original method, bound to the object of the call. */
function wrap<K extends string, T extends Record<K, Method>>(
  target: T,
  name: K,
  make: (original: T[K], self: T) => T[K],
): Undo {
  return replaced(
    target,
    name,
    (original) =>
      function (this: T, ...args: never[]) {
        return make(original.bind(this) as T[K], this)(...args);
      } as T[K],
  );
}

function atEachNode(change: (node: Node, later: (run: () => void) => void) => unknown): Undo {
  return wrap(Mishaps.prototype, "cover", (cover) => (node, nodeId, later) => {
    cover(node, nodeId, later);
    change(node, later);
  });
}

const together =
  (...undos: Undo[]): Undo =>
  () =>
    undos.forEach((undo) => undo());

/** Calls `act` with each tree of a commit that has this outcome. */
function afterCommit(
  status: CommitOutcome["status"],
  act: (node: Node, tree: Sealed, branches: readonly Branch[]) => void,
): Undo {
  const byRoot = new WeakMap<Uint8Array, Sealed>();
  return together(
    wrap(Tree.prototype, "seal", (seal) => (at) => {
      const sealed = seal(at);
      byRoot.set(sealed.root, sealed);
      return sealed;
    }),
    atEachNode((node) =>
      wrap(node.commits, "commit", (commit) => (branches, age, deadline, done, terms) => {
        commit(
          branches,
          age,
          deadline,
          (outcome) => {
            for (const { next } of outcome.status === status ? branches : []) {
              const tree = next === null || next === "unchanged" ? undefined : byRoot.get(next.value);
              if (tree !== undefined) act(node, tree, branches);
            }
            done(outcome);
          },
          terms,
        );
      }),
    ),
  );
}

/** Commits succeed on the present states, if `matches` takes them for their bases. */
function commitIf({ commits }: Node, matches: (now: KeyState, base: KeyState) => boolean): void {
  const load = commits.load.bind(commits);
  wrap(commits, "commit", (commit) => (branches, age, deadline, done, terms) => {
    load(
      branches.map(({ key }) => key),
      "strong",
      (all) => {
        const rebased = branches.map((branch, at) => {
          const now = all[at];
          return now?.status === "ok" && matches(now, branch.base) ? { ...branch, base: now } : branch;
        });
        commit(rebased, age, deadline, done, terms);
      },
    );
  });
}

/** Loads show these stamps, and commits compare them. */
function withStamps(stampOf: (state: KeyState) => number): Undo {
  const shown = (one: Loaded): Loaded => (one.status === "ok" ? { ...one, stamp: stampOf(one) } : one);
  return atEachNode((node) => {
    commitIf(node, (now, base) => stampOf(now) === base.stamp);
    wrap(
      node.commits,
      "load",
      (load) => (keys, how, done) => load(keys, how, (all, areJoint) => done(all.map(shown), areJoint)),
    );
  });
}

/** A key that the node's store lacks is loaded as absent. The stamp is the worst that a horizon could give: the true one. */
function believeOwnStore(applies: (how: "past" | "strong") => boolean): Undo {
  return atEachNode((node) =>
    wrap(node.commits, "load", (load) => (keys, how, done) => {
      const lacking = new Set(applies(how === "past" ? how : "strong") ? keys.filter(isUserKey) : []);
      if (lacking.size > 0)
        for (const key of node.groupStats().flatMap(({ group }) => storedKeys(node, group))) lacking.delete(key);
      const believed = (one: Loaded, at: number): Loaded =>
        one.status === "ok" && lacking.has(keys[at] as Key) ? { ...one, content: null } : one;
      load(keys, lacking.size > 0 ? "strong" : how, (all, areJoint) => done(all.map(believed), areJoint));
    }),
  );
}

const BUSY: Partial<NodesPlan> = {
  nodes: 3,
  changes: [],
  faults: [],
  clients: 6,
  thinkMs: 10,
  faultyMs: 1500,
  patienceMs: 10_000,
};
const FORGETFUL: Partial<NodesPlan> = {
  thinkMs: 60,
  faultyMs: 6000,
  tuning: { collection: { collects: true, passSeconds: 0.05, retryMs: 5 } },
};
const LOST_DISKS: Partial<NodesPlan> = { faults: ["disk-lost", "kill"], faultEveryMs: 200 };

function mutant(name: string, rule: string, apply: () => Undo, plan: Partial<NodesPlan> = {}): NodesMutant {
  // Most of these rules are about pages that are written apart from their root.
  return { name, rule, apply, plan: { ...BUSY, ...plan, tuning: { commits: INTENTS, ...plan.tuning } } };
}

const PAGES = [
  mutant("root-first", "C16", () =>
    atEachNode(({ pages }) =>
      wrap(pages, "write", (write) => (all, done) => {
        write(all, () => undefined);
        done(null);
      }),
    ),
  ),
  mutant("reuse-pages", "C16", () =>
    atEachNode(({ pages }) => {
      const unused: Key[] = [];
      wrap(pages, "discard", (discard) => (all) => {
        unused.push(...all.map(({ name }) => name));
        discard(all);
      });
      wrap(pages.names, "next", (next) => (owner) => unused.pop() ?? next(owner));
    }),
  ),
  mutant("free-at-base", "C18", () =>
    wrap(
      Orphans.prototype,
      "judge",
      (judge) => (name, page, owner, done) => judge(name, page, { ...owner, stamp: owner.stamp + 1 }, done),
    ),
  ),
  {
    name: "two-reads",
    rule: "C18",
    scenario: lateOwner,
    apply: () =>
      wrap(Orphans.prototype, "readOwner", (read) => (owner, done) => {
        read(owner, (first) => read(owner, (second) => done(first && second && { ...first, stamp: second.stamp })));
      }),
  },
  {
    name: "sweep-at-learner",
    rule: "C18",
    scenario: missedRoot,
    apply: () => {
      let isSweeping = false;
      return together(
        believeOwnStore(() => isSweeping),
        wrap(Orphans.prototype, "readOwner", (read) => (owner, done) => {
          isSweeping = true;
          read(owner, done);
          isSweeping = false;
        }),
      );
    },
  },
  mutant("free-after-fence", "C20", () =>
    wrap(Orphans.prototype, "judge", (judge, orphans) => (name, page, owner, done) => {
      if (owner.stamp !== page.base) return judge(name, page, owner, done);
      orphans.fence(page.owner, page.base);
      done(true);
    }),
  ),
  mutant("no-fence", "C20", () => wrap(Orphans.prototype, "fence", () => () => undefined), { faultyMs: 200 }),
  mutant("free-new-after-unknown", "C19", () => afterCommit("unknown", (node, tree) => node.pages.discard(tree.pages))),
  mutant("free-old-after-unknown", "C19", () => afterCommit("unknown", (node, tree) => node.pages.free(tree.garbage))),
  mutant("free-on-intent", "C19", () =>
    afterCommit("lost", (node, tree, branches) => node.pages.free(branches.length > 1 ? tree.garbage : [])),
  ),
  mutant("no-second-read", "C17", () =>
    atEachNode(({ pages, commits }) => {
      const known = new Map<Key | undefined, Loaded>();
      let hasMissed = false;
      wrap(
        pages,
        "load",
        (load) => (names, done) =>
          load(names, (all) => {
            hasMissed = all.includes(null);
            done(all);
            hasMissed = false;
          }),
      );
      wrap(commits, "load", (load) => (keys, how, done) => {
        const old = hasMissed ? keys.map((key) => known.get(key)) : [];
        load(keys, how, (all, areJoint) => {
          for (const [at, one] of all.entries()) known.set(keys[at], one);
          done(
            all.map((one, at) => old[at] ?? one),
            areJoint,
          );
        });
      });
    }),
  ),
  mutant("root-read-ignores-intent", "C17", () =>
    wrap(IntentReads.prototype, "complete", () => (_key, found, done) => done(found)),
  ),
];

const STAMPS = [
  mutant("absent-is-zero", "C1", () => withStamps(({ content, stamp }) => (content === null ? 0 : stamp))),
  mutant(
    "forgotten-is-zero",
    "C1",
    () => withStamps(({ position, stamp }) => (stamp === absentEntry(position).version ? 0 : stamp)),
    FORGETFUL,
  ),
  mutant("version-restarts", "F17", () => withStamps(({ stamp }) => stamp % absentEntry(1).version), FORGETFUL),
  mutant("learner-is-source", "C7", () => believeOwnStore((how) => how === "past"), LOST_DISKS),
  mutant("read-key-unchecked", "C9", () =>
    atEachNode(({ commits }) =>
      wrap(commits, "commit", (commit) => (branches, age, deadline, done, terms) => {
        const changed = branches.filter(({ next }) => next !== "unchanged");
        commit(
          changed,
          age,
          deadline,
          (outcome) => {
            if (outcome.status !== "ok") done(outcome);
            else done({ ...outcome, states: branches.map((one) => outcome.states[changed.indexOf(one)] ?? one.base) });
          },
          terms,
        );
      }),
    ),
  ),
  mutant(
    "read-unconfirmed",
    "C9",
    () =>
      atEachNode(({ commits }) =>
        wrap(commits, "load", (load) => (keys, how, done) => {
          load(keys, keys.length > 1 && keys.every(isUserKey) ? "past" : how, done);
        }),
      ),
    LOST_DISKS,
  ),
];

const BLOCKING = [
  mutant("no-comparison", "C22", () => {
    const newest = new WeakMap<Parking, Map<Key, number>>();
    return together(
      wrap(Parking.prototype, "observe", (observe, parking) => (key, stamp, exists) => {
        const stamps = newest.get(parking) ?? new Map<Key, number>();
        newest.set(parking, stamps.set(key, Math.max(stamp, stamps.get(key) ?? 0)));
        observe(key, stamp, exists);
      }),
      wrap(Parking.prototype, "park", (park, parking) => (job, seen) => {
        park(
          job,
          new Map([...seen].map(([key, one]) => [key, { ...one, stamp: newest.get(parking)?.get(key) ?? one.stamp }])),
        );
      }),
    );
  }),
  mutant("wake-one", "C22", () =>
    wrap(Parking.prototype, "park", (park, parking) => (job, seen) => {
      const isFirst = !parking.jobs.some((other) => parking.isParked(other) && other.keys[0] === job.keys[0]);
      park(job, isFirst ? seen : new Map());
    }),
  ),
  mutant("no-poll", "C22", () => wrap(Parking.prototype, "check", () => () => undefined)),
  mutant("no-stamp", "C2", () => atEachNode((node) => commitIf(node, () => true))),
  mutant("reply-before-commit", "C9", () =>
    atEachNode(({ executor }, later) =>
      wrap(executor, "submit", (submit) => (call, done) => {
        let answer = (outcome: Parameters<typeof done>[0]): void => {
          answer = () => undefined;
          later(() => done(outcome));
        };
        const run: typeof call.run = (keyspace) => {
          const result = call.run(keyspace);
          if (call.wait?.until(result) === true) answer({ status: "ok", result });
          return result;
        };
        return submit({ ...call, run }, (outcome) => answer(outcome));
      }),
    ),
  ),
  mutant("rerun-after-unknown", "C9", () =>
    atEachNode(({ commits, pages }) => {
      wrap(pages, "discard", () => () => undefined);
      wrap(commits, "commit", (commit) => (branches, age, deadline, done, terms) => {
        commit(
          branches,
          age,
          deadline,
          (outcome) => done(outcome.status === "unknown" ? { status: "lost", keys: [] } : outcome),
          terms,
        );
      });
    }),
  ),
  mutant("timeout-in-attempt", "C23", () =>
    wrap(Job.prototype, "cancel", (cancel, job) => () => {
      cancel();
      if (job.provisional === null) return;
      job.done(job.provisional);
      Object.assign(job, { done: () => undefined });
    }),
  ),
];

export const STRUCTURE_MUTANTS: readonly NodesMutant[] = [...PAGES, ...STAMPS, ...BLOCKING];

export const TASK_MUTANTS: readonly NodesMutant[] = [
  mutant("task-pages-freed-in-doubt", "C41", () =>
    atEachNode((node) =>
      wrap(node.commits, "commit", (commit) => (branches, age, deadline, done, terms) => {
        const onOutcome = (outcome: CommitOutcome): void => {
          const undo = wrap(
            AttemptTasks.prototype,
            "keep",
            (keep) => (used) => keep(outcome.status === "ok" ? used : 0),
          );
          done(outcome);
          undo();
        };
        commit(branches, age, deadline, onOutcome, terms);
      }),
    ),
  ),
];
