/**
 * Continues a state of the search without faults, with each majority of the replicas. The remaining replica is silent.
 * Then a write and a read at each replica of the majority must end with OK, above all chosen and acknowledged entries.
 * The result depends only on the states of these replicas, so each pair of states is tried once.
 */
import { Random } from "../../../src/base/random.ts";
import type { Effects } from "../../../src/paxos/effects.ts";
import type { Entry } from "../../../src/paxos/entry.ts";
import type { KeyInstance } from "../../../src/paxos/key-instance.ts";
import type { Input } from "../../../src/paxos/step.ts";
import type { Observer, Replica, MutantHooks, ModelCluster } from "../model/model-cluster.ts";
import { set } from "../model/scenario.ts";
import { type TransitionCache, newCluster, RETRY_TIMEOUT, REPLICAS, RECOVER_TICKS } from "./transition-cache.ts";
import type { Chosen } from "./facts.ts";
import { copyReplica, BASE_TICK } from "./replica-copy.ts";

/** Longest duration of an operation at a healed majority. */
const BOUND_TICKS = RECOVER_TICKS * 4 + RETRY_TIMEOUT * 30;
const FIRST_CLIENT = 100;

interface Healed {
  readonly problem: string | null;
  /** Entries that the replicas took as chosen meanwhile, by index. */
  readonly chosen: ReadonlyMap<number, Entry>;
  /** Highest index in an answer. */
  readonly top: number;
}

/** Records the chosen entries and answers of the healing cluster. The search has checked the rest. */
class HealingRecorder implements Partial<Observer> {
  readonly chosen = new Map<number, Entry>();
  readonly answers = new Map<number, string>();
  problem: string | null = null;
  top = 0;

  onStep(_replica: Replica, instance: KeyInstance, _input: Input, effects: Effects): void {
    if (effects.alarm !== null) this.problem ??= `ALARM while healing: ${effects.alarm}`;
    const { chosen } = instance.plog;
    if (chosen.position === 0) return;
    const known = this.chosen.get(chosen.position);
    if (known === undefined) this.chosen.set(chosen.position, chosen);
    else if (known.hash !== chosen.hash)
      this.problem ??= `AGREEMENT while healing: two entries at position ${chosen.position}`;
  }

  onWriteReply(
    _replica: Replica,
    _key: string,
    client: number,
    outcome: { readonly status: string; readonly position?: number },
  ): void {
    this.#answer(client, outcome);
  }

  onReadReply(
    _replica: Replica,
    _key: string,
    client: number,
    outcome: { readonly status: string; readonly position?: number },
  ): void {
    this.#answer(client, outcome);
  }

  #answer(client: number, { status, position = 0 }: { readonly status: string; readonly position?: number }): void {
    if (client < FIRST_CLIENT) return;
    this.answers.set(client, status);
    this.top = Math.max(this.top, position);
  }
}

/**
 * The search needs no random numbers, because it tries all orders. Here they are needed to end a duel of proposers
 * (P12).
 */
function withRandom(replica: Replica): Replica {
  return { ...replica, context: { ...replica.context, random: new Random(replica.id + 1) } };
}

export class Healer {
  readonly #cache: TransitionCache;
  readonly #hooks: MutantHooks | undefined;
  readonly #known = new Map<string, Healed>();

  constructor(cache: TransitionCache, hooks: MutantHooks | undefined) {
    this.#cache = cache;
    this.#hooks = hooks;
  }

  /** Tries every majority of voters. Returns a violation, or null. */
  heal(states: readonly number[], chosen: Chosen, acknowledged: number): string | null {
    for (let silent = 0; silent < REPLICAS; silent++) {
      const members = states.map((state, replica) => ({ state, replica })).filter(({ replica }) => replica !== silent);
      if (members.some(({ state }) => !this.#cache.state(state).votes)) continue;
      const name = members.map(({ state, replica }) => `${replica}:${state}`).join(" ");
      let healed = this.#known.get(name);
      if (healed === undefined) {
        healed = this.#healMajority(
          members.map(({ state }) => state),
          silent,
        );
        this.#known.set(name, healed);
      }
      const problem = healed.problem ?? this.#compare(healed, chosen, acknowledged);
      if (problem !== null) return `${problem} (replica ${silent} is silent)`;
    }
    return null;
  }

  #compare(healed: Healed, chosen: Chosen, acknowledged: number): string | null {
    for (const entry of chosen) {
      if (entry === undefined || entry.position === 0) continue;
      const other = healed.chosen.get(entry.position);
      if (other !== undefined && other.hash !== entry.hash)
        return `AGREEMENT: healing replaces the entry at position ${entry.position}`;
    }
    const newest = chosen.reduce((most, entry) => Math.max(most, entry?.position ?? 0), 0);
    if (healed.top <= Math.max(acknowledged, newest))
      return `LOST: position ${Math.max(acknowledged, newest)} was lost while healing`;
    return null;
  }

  #healMajority(states: readonly number[], silent: number): Healed {
    const notes = new HealingRecorder();
    const cluster = newCluster(notes, this.#hooks);
    cluster.tick = BASE_TICK;
    cluster.travelTicks = 1;
    const members = states.map((state) => withRandom(copyReplica(this.#cache.state(state).replica)));
    for (const member of members) cluster.replicas[member.id] = member;
    for (const member of members) {
      for (const other of members) {
        if (other !== member) cluster.learnIncarnation(member, other.id, other.context.incarnation);
        member.context.suspected[other.id] = false;
      }
      member.context.suspected[silent] = true;
      cluster.instanceFor(member, this.#cache.key);
    }
    const problem = this.#serve(cluster, members, notes, silent);
    return { problem: notes.problem ?? problem, chosen: notes.chosen, top: notes.top };
  }

  #serve(cluster: ModelCluster, members: readonly Replica[], notes: HealingRecorder, silent: number): string | null {
    const { key } = this.#cache;
    try {
      for (const member of members) cluster.input(member, key, { type: "tick" });
      let client = FIRST_CLIENT;
      for (const kind of ["write", "read"] as const) {
        for (const member of members) {
          client++;
          const deadlineTick = cluster.tick + BOUND_TICKS;
          const request = { replica: member.id, incarnation: member.context.incarnation, counter: client };
          const input: Input =
            kind === "read"
              ? { type: "read", client, deadlineTick }
              : { type: "write", client, request, operation: set("h"), deadlineTick };
          cluster.input(member, key, input);
          this.#run(cluster, silent, () => notes.answers.has(client));
          const answer = notes.answers.get(client) ?? "nothing";
          if (answer !== "ok") return `STUCK: a ${kind} at replica ${member.id} of a healed majority gets ${answer}`;
        }
      }
    } catch (error) {
      return error instanceof Error ? `${error.name} while healing: ${error.message}` : String(error);
    }
    return null;
  }

  #run(cluster: ModelCluster, silent: number, done: () => boolean): void {
    const end = cluster.tick + BOUND_TICKS + 2;
    while (!done() && cluster.tick < end) {
      const ready = cluster.inFlight.filter((flight) => flight.readyTick <= cluster.tick);
      cluster.inFlight = cluster.inFlight.filter((flight) => flight.readyTick > cluster.tick && flight.to !== silent);
      for (const flight of ready) if (flight.to !== silent) cluster.deliver(flight);
      for (const replica of cluster.replicas)
        if (replica.id !== silent && replica.queue.length > 0) cluster.flush(replica);
      cluster.advanceTick();
    }
  }
}
