/**
 * Several groups of real replicas on virtual time, whose slots move from each group to the next one, for scripted tests.
 * The test decides when each step is written, and which replica learns of it. ../nodes searches moves of whole nodes.
 */
import { slotOfName } from "../../../src/base/hash-slot.ts";
import { ByteReader, ByteWriter, joinPieces } from "../../../src/base/cursor.ts";
import type { Key } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import { decodeMove, encodeMove } from "../../../src/replica/moves/messages.ts";
import {
  type MemberProgress,
  MoveAgreement,
  type MoveStep,
  type ProgressQuery,
} from "../../../src/replica/moves/agreement.ts";
import type { Member, MoveMessage } from "../../../src/replica/moves/exchange.ts";
import { fixedMap, holderOf, rangeOfSlot, type ClusterMap, type SlotRange } from "../../../src/map/cluster-map.ts";
import { beginCopy, close, complete, reopen, take, withGroup } from "../../../src/map/map-changes.ts";
import { KnownMap } from "../../../src/map/known-map.ts";
import type { Replica } from "../../../src/replica/replica.ts";
import { type ClusterOptions, nameOf, QUIET, SimulatedCluster } from "../group/cluster.ts";
import { VirtualTime } from "../../../src/sim/virtual-time.ts";
import { encodeMap } from "../../../src/map/index.ts";

const SLOTS = 16_384;
/** A range that stays closed for longer is opened again. */
const MOST_CLOSED_US = 400_000;
/** After this time a majority is enough. */
const PATIENT_US = 100_000;
const ANSWER_US = 20_000;

export interface GroupsOptions {
  readonly seed: number;
  /** Number of replicas of each group. */
  readonly sizes: readonly number[];
  /** Number of ranges that move one by one. */
  readonly ranges: number;
  readonly log: (text: string) => void;
  readonly cluster?: Partial<ClusterOptions>;
  /** Called when a process gets a newer map, before its replica acts on it. */
  readonly onMap?: (machine: number, map: ClusterMap) => void;
}

interface Attempt {
  readonly token: number;
  readonly agreement: MoveAgreement;
  readonly sinceUs: number;
  mayFreeze: boolean;
}

export class MovingGroups {
  readonly time = new VirtualTime();
  readonly groups: readonly SimulatedCluster[];
  readonly random: Random;
  readonly #options: GroupsOptions;
  /** By group and machine: the map that the process knows, and the maps that it stored, the newest one last. */
  readonly #caches: KnownMap[][];
  readonly #stored: Uint8Array[][][];
  /** Machines that get no map from outside of their group, as "group/machine". */
  readonly uninformed = new Set<string>();
  /** Chance that a message between groups takes up to 20 ms. */
  slowChance = 0.02;
  /** The newest version of the map: the value of one key, which is decided elsewhere in this simulation. */
  map: ClusterMap;

  constructor(options: GroupsOptions) {
    this.#options = options;
    this.random = new Random(options.seed * 7_919 + 3);
    const { sizes } = options;
    const membersOf = (size = 0): string[] => Array.from({ length: size }, (_, machine) => nameOf(machine));
    const members = membersOf(sizes[0]);
    let map: ClusterMap = {
      ...fixedMap([{ number: 0, space: 0, members, first: 0, last: SLOTS - 1 }]),
      lineage: "00000000000000aa",
    };
    for (const size of sizes.slice(1)) map = changed(withGroup(map, membersOf(size)));
    this.map = map;
    this.#caches = sizes.map(() => []);
    this.#stored = sizes.map((size) => membersOf(size).map(() => [encodeMap(map)]));
    this.groups = sizes.map((size, group) => this.#newGroup(group, size));
  }

  #newGroup(group: number, replicas: number): SimulatedCluster {
    return new SimulatedCluster({
      ...QUIET,
      replicas,
      repair: { verifySeconds: 1 },
      ...this.#options.cluster,
      seed: this.#options.seed * 31 + group,
      time: this.time,
      group: { number: group, isAdded: group > 0 },
      mapOf: (machine) => this.#newCache(group, machine),
      movesOf: (replica) => ({
        send: (to, message) => {
          this.#send({ group, replica }, to, message);
          return true;
        },
      }),
    });
  }

  /** A process begins with the last map that its node stored, or with the one before. */
  #newCache(group: number, machine: number): KnownMap {
    const cache = new KnownMap();
    const stored = this.#stored[group]?.[machine] ?? [];
    cache.offer(stored.at(this.random.chance(0.3) ? -2 : -1) ?? encodeMap(this.map));
    cache.listen(() => {
      stored.push(cache.bytes);
      if (cache.slots !== null) this.#options.onMap?.(machine, cache.slots);
    });
    (this.#caches[group] ?? [])[machine] = cache;
    return cache;
  }

  #send(from: Member, to: Member, message: MoveMessage): void {
    const out = new ByteWriter();
    encodeMove(out, message);
    const bytes = joinPieces(out.pieces());
    this.time.after(this.#delayUs(), () => {
      const read = decodeMove(new ByteReader(bytes));
      if (read === null) throw new Error(`unreadable: ${message.type}`);
      this.enter(to, (node) => {
        node.moves.receiveMove(from, read);
      });
    });
  }

  #delayUs(): number {
    return 50 + this.random.below(this.random.chance(this.slowChance) ? 20_000 : 150);
  }

  /** Runs something at this replica, as an event of its process. */
  enter({ group, replica }: Member, run: (node: Replica) => void): void {
    this.groups[group]?.enterNode(replica, run);
  }

  log(text: string): void {
    this.#options.log(`${this.time.nowUs} ${text}`);
  }

  groupOf(key: Key): number {
    return holderOf(rangeOfSlot(this.map, slotOfName(key)));
  }

  /** The machine gets the newest map. */
  inform(group: number, machine: number): void {
    if (this.uninformed.has(`${group}/${machine}`)) return;
    if (this.groups[group]?.isUp(machine) === true) this.#caches[group]?.[machine]?.offer(encodeMap(this.map));
  }

  /** Writes the map if `seen` is still the newest one (M1). */
  write(seen: ClusterMap, next: ClusterMap | string): boolean {
    if (typeof next === "string" || seen.version !== this.map.version) return false;
    this.map = { ...next, version: this.map.version + 1 };
    const text = next.ranges.map(({ first, group, stage, to, token }) => `${first}: ${group} ${stage} ${to} ${token}`);
    this.log(`MAP ${next.version}: ${text.join(", ")}`);
    for (const [group, size] of this.#options.sizes.entries()) {
      for (let machine = 0; machine < size; machine++) {
        this.time.after(this.#delayUs(), () => {
          this.inform(group, machine);
        });
      }
    }
    return true;
  }

  /** Runs a coordinator until `isOver`. Several may run at once. */
  coordinate(isOver: () => boolean, attempts = new Map<number, Attempt>()): void {
    if (isOver()) return;
    const again = (): void => {
      this.time.after(200 + this.random.below(1000), () => {
        this.coordinate(isOver, attempts);
      });
    };
    const seen = this.map;
    const range = this.#nextRange(seen);
    if (range === null) {
      again();
      return;
    }
    if (range.stage === "held") {
      this.write(seen, beginCopy(seen, range, range.group + 1));
      again();
      return;
    }
    const id = range.token ?? -range.first - 1;
    const attempt = attempts.get(id) ?? this.#newAttempt(range);
    attempts.set(id, attempt);
    this.#askAll(range, attempt, (old, fresh) => {
      const ageUs = this.time.nowUs - attempt.sinceUs;
      const step = attempt.agreement.next(range.stage, old, fresh, ageUs < PATIENT_US);
      if (step.kind === "wait") attempt.mayFreeze = step.mayFreeze;
      else this.write(seen, this.#after(seen, range, step, attempt));
      if (step.kind === "close") attempts.delete(id); // the next attempt has another number
      if (step.kind === "wait" && range.stage === "close" && ageUs > MOST_CLOSED_US)
        this.write(seen, reopen(seen, range));
      again();
    });
  }

  #newAttempt({ token = 1 + this.random.below(2 ** 30) }: SlotRange): Attempt {
    return { token, agreement: new MoveAgreement(), sinceUs: this.time.nowUs, mayFreeze: false };
  }

  #after(map: ClusterMap, range: SlotRange, step: MoveStep, { token }: Attempt): ClusterMap | string {
    if (step.kind === "close") return close(map, range, token);
    if (step.kind === "take") return take(map, range, { digest: step.digest, horizon: step.horizon });
    return step.kind === "complete" ? complete(map, range) : "nothing to write";
  }

  /** The next part of the slots that is not in the last group yet. */
  #nextRange(map: ClusterMap): SlotRange | null {
    const moving = map.ranges.filter(({ stage }) => stage !== "held");
    if (moving.length > 0) return moving[this.random.below(moving.length)] ?? null;
    const size = SLOTS / this.#options.ranges;
    const lowest = Math.min(...map.ranges.map(({ group }) => group));
    // A group without slots ends. So it keeps some as long as it is to get others.
    const left = map.ranges.filter(({ group, first, last }) => {
      const others = map.ranges.filter((other) => other.group === group && other.first !== first);
      return group < this.groups.length - 1 && (group === lowest || others.length > 0 || last - first + 1 > size);
    });
    const range = left[this.random.below(left.length)];
    if (range === undefined) return null;
    const first = range.first - (range.first % size);
    return { ...range, first: Math.max(range.first, first), last: Math.min(range.last, first + size - 1) };
  }

  #askAll(
    range: SlotRange,
    { token, mayFreeze }: Attempt,
    done: (old: (MemberProgress | null)[], fresh: (MemberProgress | null)[]) => void,
  ): void {
    const { sizes } = this.#options;
    const { first, last } = range;
    const answers = [range.group, range.to].map((group) =>
      new Array<MemberProgress | null>(sizes[group] ?? 0).fill(null),
    );
    let left = answers.flat().length;
    const end = (): void => {
      if (--left === 0) done(answers[0] ?? [], answers[1] ?? []);
    };
    for (const [side, group] of [range.group, range.to].entries()) {
      for (const replica of Array(sizes[group] ?? 0).keys()) {
        const query = { first, last, token, mayFreeze: mayFreeze && side === 0, version: 0 };
        this.#ask({ group, replica }, query, (progress) => {
          const list = answers[side];
          if (list !== undefined) list[replica] = progress;
          end();
        });
      }
    }
  }

  #ask(member: Member, query: ProgressQuery, done: (answer: MemberProgress | null) => void): void {
    let isOpen = true;
    const end = (answer: MemberProgress | null): void => {
      if (!isOpen) return;
      isOpen = false;
      done(answer);
    };
    this.time.after(ANSWER_US, () => {
      end(null);
    });
    this.time.after(this.#delayUs(), () => {
      this.enter(member, (node) => {
        const answer = node.moves.moveProgress(query);
        this.time.after(this.#delayUs(), () => {
          end(answer);
        });
      });
    });
  }

  /** All slots are in the last group, and all its replicas take part in them. */
  get isMoved(): boolean {
    const last = this.groups.length - 1;
    const isThere = this.map.ranges.every(({ group, stage }) => group === last && stage === "held");
    const all = { first: 0, last: SLOTS - 1, token: 0, mayFreeze: false, version: 0 };
    const hasAll = (replica: number): boolean =>
      this.groups[last]?.node(replica)?.moves.moveProgress(all).hasImported === true;
    return isThere && [...Array(this.#options.sizes[last] ?? 0).keys()].every(hasAll);
  }

  end(): void {
    for (const group of this.groups) group.end();
  }
}

export function changed(map: ClusterMap | string): ClusterMap {
  if (typeof map === "string") throw new Error(map);
  return map;
}
