/** The part of a simulated server in backups: the product's code that answers them, and that of `node.backup`. */
import type * as Library from "../../../../src/api/node/backup.ts";
import { type BackupRequest, requestShape } from "../../../../src/backup/cluster/calls.ts";
import type { Account } from "../../../../src/base/budget.ts";
import { Random } from "../../../../src/base/random.ts";
import { waitFor } from "../../../../src/base/task.ts";
import type * as Calls from "../../../../src/services/backup/calls.ts";
import type { Admission } from "../../../../src/services/common/admission.ts";
import type { Services } from "../../../../src/services/services.ts";
import type { NodeProcess } from "../../../../src/sim/nodes.ts";
import type * as Timers from "../../../../src/storage/real-timers.ts";
import { oneOf } from "../../draw.ts";
import type { World } from "../profile.ts";
import { type Owner, realm } from "./realm.ts";

/** Each backup draws how many of its requests leave late, as on a busy machine. So clients get between any two of its steps. */
const DELAY_CHANCES = [0, 0.2, 0.5] as const;
const MOST_DELAY_MS = 150;

export class NodeBackups {
  readonly #world: World;
  readonly #process: NodeProcess;
  readonly #services: Services;
  readonly #admission: Admission;
  /** Made on first use, so that runs without backups neither load the code nor draw a number. */
  #parts: { readonly owner: Owner; readonly backups: Calls.BackupCalls } | null = null;

  /** Takes over the requests of other nodes. */
  constructor(world: World, process: NodeProcess, services: Services, admission: Admission) {
    this.#world = world;
    this.#process = process;
    this.#services = services;
    this.#admission = admission;
    services.calls.serveTask("backup", requestShape, (request) => waitFor((done) => this.#serve(request, done)));
  }

  /** Nothing is called if the process dies. */
  backUp(
    directory: string,
    options: Library.NodeBackupOptions,
    done: (result: Library.NodeBackupResult) => void,
    fail: (error: unknown) => void,
  ): void {
    const { owner, backups } = this.#open();
    const { backUp } = realm.load("api/node/backup.ts") as typeof Library;
    const { signal } = new AbortController();
    const { sleep } = realm.load("storage/real-timers.ts") as typeof Timers;
    const { random } = owner;
    const delayChance = oneOf(random, DELAY_CHANCES);
    const ask: Calls.BackupCalls["ask"] = (member, request) =>
      random.chance(delayChance)
        ? realm.after(sleep(random.below(MOST_DELAY_MS)), () => backups.ask(member, request))
        : backups.ask(member, request);
    const services = { ...this.#services, backups: overlaid(backups, { ask }) };
    realm.run(owner, () => backUp(services, directory, options, signal), done, fail);
  }

  #serve(request: BackupRequest, done: (answer: Buffer) => void): void {
    const { owner, backups } = this.#open();
    const fail = (error: unknown): void => this.#world.report("assertion", `a request of a backup: ${String(error)}`);
    realm.run(owner, () => backups.serve(request), done, fail);
  }

  #open(): { readonly owner: Owner; readonly backups: Calls.BackupCalls } {
    if (this.#parts !== null) return this.#parts;
    const { cluster, random } = this.#world;
    const services = this.#services;
    const { BackupCalls } = realm.load("services/backup/calls.ts") as typeof Calls;
    const owner = { process: this.#process, time: cluster.time, random: new Random(random.next32()) };
    // The budget and the admission call code that makes promises.
    const account = services.service.budget.account("backup");
    const whenFree: Account["whenFree"] = (ms, run) => account.whenFree(ms, () => realm.enter(owner, run));
    const budget = overlaid(services.service.budget, { account: () => overlaid(account, { whenFree }) });
    const admits: Admission["admits"] = (waiter, bytes) =>
      this.#admission.admits({ ...waiter, onAdmitted: () => realm.enter(owner, () => waiter.onAdmitted()) }, bytes);
    const host = {
      ...services,
      nodeId: services.config.nodeId,
      service: overlaid(services.service, { budget }),
      admission: overlaid(this.#admission, { admits }),
      calls: overlaid(services.calls, { serve: () => undefined }),
    };
    this.#parts = { owner, backups: realm.enter(owner, () => new BackupCalls(host)) };
    return this.#parts;
  }
}

/** A view of `target` in which some members are others. */
function overlaid<T extends object>(target: T, members: Partial<T>): T {
  return new Proxy(target, {
    get: (_, name): unknown => {
      const member: unknown = Reflect.get(name in members ? members : target, name);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
