/**
 * Disturbs the single steps of transactions, which random faults of machines rarely hit. A step is delayed, loses its
 * answer, arrives again much later, or is the last thing that its node does. So are the messages of calls that travel.
 */
import type { Key } from "../../../../src/base/key.ts";
import { isList } from "../../../../src/executor/transactions/hidden-keys.ts";
import type { Node } from "../../../../src/node/node.ts";
import { IGNORE_REPLIES, type ReplySink } from "../../../../src/values/keys.ts";
import { type AnyOperation, isTransactional } from "../../../../src/values/operation.ts";
import { HOLDING, STAGED } from "../../../../src/values/transaction-fields.ts";
import { oneOf } from "../../draw.ts";
import type { Client, World } from "../profile.ts";

/** The counts for the kinds of commit in docs/internals/transactions.md. */
export const COMMIT_KINDS = ["commits of one key", "staged commits", "decided commits", "checked commits"] as const;

const DELAYS_MS = [2, 10, 10, 100, 100, 300];
const REPLAYS_MS = [5, 100, 3000];
const CRASH_CHANCE = 0.001;

export class Disturbance {
  /** Of each kind of disturbance, for one step. */
  chance: number;
  /** Steps that will arrive again. */
  replays = 0;
  readonly nodes = new Set<Node>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    this.chance = world.plan.isHealthy === true ? 0 : oneOf(world.random, [0.002, 0.02, 0.05]);
  }

  attach({ node, nodeId }: Client): void {
    if (this.nodes.has(node)) return;
    this.nodes.add(node);
    const world = this.#world;
    const { random, cluster } = world;
    const { process } = cluster.host(nodeId);
    const perhapsLater = (chance: number, run: () => void): void => {
      if (!random.chance(chance)) run();
      else cluster.time.after(1 + random.below(1000 * oneOf(random, DELAYS_MS)), () => process?.events.enter(run));
    };
    const { hosts } = node.executor;
    const receive = hosts.receive.bind(hosts);
    hosts.receive = (from, message) => {
      world.log(`${nodeId}: ${message.type} of ${"id" in message ? message.id : "no call"} from ${from}`);
      if (message.type === "call") world.count(`${message.way} calls`);
      if (this.chance > 0 && random.chance(CRASH_CHANCE)) world.crash(random.chance(0.5) ? nodeId : from);
      if (!random.chance(this.chance / 2)) perhapsLater(this.chance, () => receive(from, message));
    };
    const { reads } = node.commits;
    const [write, complete] = [node.write.bind(node), reads.complete.bind(reads)];
    reads.complete = (key, found, ...rest) => {
      const hasIntent = found.status === "ok" && found.transactions.intents.length > 0;
      perhapsLater(hasIntent ? 4 * this.chance : 0, () => complete(key, found, ...rest));
    };
    node.write = (key, operation, sink, tag) => {
      if (!isTransactional(operation)) return write(key, operation, sink, tag);
      const chance = this.chance * (["commit", "abort", "revoke"].includes(operation.kind) ? 4 : 1);
      const isLost = random.chance(chance / 2);
      const onWrite: ReplySink["onWrite"] = (_tag, outcome) => {
        world.log(`${nodeId}: ${operation.kind} ${key} ${idOf(operation)} -> ${JSON.stringify(outcome)}`);
        if (outcome.status === "ok") this.#count(key, operation);
        if (outcome.status === "ok" && random.chance(this.chance)) this.#replay(key, operation);
        if (this.chance > 0 && random.chance(CRASH_CHANCE)) world.crash(nodeId);
        if (!isLost) sink.onWrite(tag, outcome);
      };
      if (isLost) perhapsLater(1, () => sink.onWrite(tag, { status: "unknown", message: "the answer was lost" }));
      perhapsLater(isLost ? 0.5 : chance, () => write(key, operation, { ...IGNORE_REPLIES, onWrite }, 0));
    };
  }

  #count(key: Key, operation: AnyOperation): void {
    if (operation.kind === "chain" && operation.id !== "") this.#world.count("folded resolutions");
    if (operation.kind === "chain" && operation.isEarly) this.#world.count("early resolutions");
    if (operation.kind === "chain") this.#count(key, operation.change);
    if (operation.kind === "stage" && operation.roster !== null) this.#world.count("staged commits");
    if (operation.kind === "revoke") this.#world.count("revoked commits");
    if (operation.kind === "replace") this.#world.count("commits of one key");
    if (operation.kind === "commit" && !operation.transaction.id.endsWith(STAGED))
      this.#world.count(operation.transaction.id.endsWith(HOLDING) ? "checked commits" : "decided commits");
    if (operation.kind === "place" && isList(key)) this.#world.count("lists of keys");
  }

  #replay(key: Key, operation: AnyOperation): void {
    const { random, cluster } = this.#world;
    this.replays++;
    cluster.time.after(random.below(1000 * oneOf(random, REPLAYS_MS)), () => {
      const { process } = oneOf(random, cluster.members);
      this.replays--;
      this.#world.count("late steps");
      process?.events.enter(() => process.opened?.node.write(key, operation, IGNORE_REPLIES, 0));
    });
  }
}

function idOf(operation: AnyOperation): string {
  if (operation.kind === "chain") return `${operation.id} then ${operation.change.kind} ${idOf(operation.change)}`;
  return "transaction" in operation ? operation.transaction.id : "id" in operation ? operation.id : "";
}
