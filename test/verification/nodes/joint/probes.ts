/** Watches all joint commits of a run, and disturbs their messages: connections alone neither repeat nor reorder any. */
import type { Commit, Verdict } from "../../../../src/codec/joint.ts";
import { countVotes } from "../../../../src/paxos/quorum.ts";
import { Coordinator } from "../../../../src/replica/joint/coordinator.ts";
import { Holds } from "../../../../src/replica/joint/holds.ts";
import { JointCommits } from "../../../../src/replica/joint/joint-commits.ts";
import { nameOf } from "../../../../src/replica/joint/ledger.ts";
import { JointRecovery } from "../../../../src/replica/joint/recovery.ts";
import { TurnLoop } from "../../../../src/replica/loop/turn.ts";
import { oneOf } from "../../draw.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { World } from "../profile.ts";

const DELAYS_MS = [1, 10, 10, 100, 300, 1500];
const CRASH_CHANCE = 0.0005;
/** Changes of the cluster go on after the time for faults. */
const LAST_US = 2_000_000;

export const JOINT_COUNTS = [
  ...["unanimous commits", "commits by a majority", "aborted commits", "declined commits", "restored holds"],
  ...["recovered commit", "recovered abort", "testimony lost", "vote older", "vote changed", "vote unfit"],
];

/** Incarnations differ between groups, except between the first ones. The keys tell those apart. */
function textOf({ id, parts }: Commit): string {
  return `${nameOf(id)} on ${parts.map(({ key, position }) => `${key}@${position}`).join()}`;
}

/** No replica writes the entries of a commit that another one has released without them. */
export function checkVerdicts(world: Pick<World, "report" | "count" | "log">): (() => () => void)[] {
  const verdicts = new Map<string, Verdict>();
  const note = (commit: Commit, verdict: Verdict): void => {
    const text = textOf(commit);
    if ((verdicts.get(text) ?? verdict) !== verdict) world.report("verdicts", `commit ${text} has two verdicts (J3)`);
    verdicts.set(text, verdict);
  };
  return [
    around(Holds, "begin", (begin, [commit, views, onEnded]) => {
      world.log(`holds ${textOf(commit)}`);
      if (views === null) world.count("restored holds");
      return begin(commit, views, onEnded);
    }),
    around(Holds, "release", (release, [hold, changes]) => {
      const verdict = changes === undefined ? "abort" : hold.parts === hold.commit.parts ? "commit" : "intents";
      world.log(`ends with "${verdict}" ${textOf(hold.commit)}`);
      note(hold.commit, verdict);
      release(hold, changes);
    }),
    around(Coordinator, "onVerdict", (onVerdict, [round, verdict]) => {
      note(round.commit, verdict);
      world.count(
        verdict === "abort"
          ? "aborted commits"
          : countVotes(round.holders) === round.commit.losses.length
            ? "unanimous commits"
            : "commits by a majority",
      );
      return onVerdict(round, verdict);
    }),
    around(Coordinator, "answer", (answer, [proposal, outcome]) => {
      if (outcome.status === "declined") world.count("declined commits");
      return answer(proposal, outcome);
    }),
    around(JointRecovery, "onTestimony", (onTestimony, [inquiry, from, testimony]) => {
      const finding = onTestimony(inquiry, from, testimony);
      world.count(`testimony ${testimony}`);
      if (finding !== null) world.count(`recovered ${finding}`);
      return finding;
    }),
    around(JointCommits, "receive", (receive, [from, message]) => {
      if (message.type === "vote") world.count(`vote ${message.vote}`);
      receive(from, message);
    }),
  ];
}

/** For some seconds, a message of a peer can be lost, late or repeated, or be followed by the death of a node. */
export function disturbMessages(world: World): () => () => void {
  const { random, cluster, plan } = world;
  const chance = plan.isHealthy === true ? 0 : oneOf(random, [0, 0.01, 0.05, 0.15]);
  return around(TurnLoop, "enqueueJoint", (enqueue, all, turns) => {
    if (chance === 0 || world.nowUs() > 1000 * plan.faultyMs + LAST_US) return enqueue(...all);
    if (random.chance(CRASH_CHANCE)) world.crash(oneOf(random, cluster.members).id);
    if (!random.chance(chance)) enqueue(...all);
    const again = (): void => turns.afterTurn(() => enqueue(...all));
    if (random.chance(chance)) cluster.time.after(1 + random.below(1000 * oneOf(random, DELAYS_MS)), again);
    return undefined;
  });
}
