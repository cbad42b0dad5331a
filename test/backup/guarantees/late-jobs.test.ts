// Goal: a restore, import or backup that stalls at any moment, and continues after a second run, undoes nothing (W1 to W3).
// Method: real nodes. A run is held before a drawn one of its steps: a request, a commit at its node, or a change of a file.
import { AsyncLocalStorage } from "node:async_hooks";
import { globSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { NodeTarget } from "../../../src/api/node/node-target.ts";
import { backupsIn } from "../../../src/backup/backup-list.ts";
import { DirectoryClaim } from "../../../src/backup/directory-claim.ts";
import { Random } from "../../../src/base/random.ts";
import { Executor } from "../../../src/executor/executor.ts";
import { BackupCalls } from "../../../src/services/backup/calls.ts";
import { elapsedMs } from "../../../src/storage/real-timers.ts";
import { Connection } from "../../../src/tools/common/connection.ts";
import { checkBackups } from "../../../src/tools/transfer/backup/check.ts";
import { backupCluster } from "../../../src/tools/transfer/backup/cluster-backup.ts";
import { letClientsIn, type RestoreOptions } from "../../../src/tools/transfer/backup/cluster-restore.ts";
import { importFromFile } from "../../../src/tools/transfer/redis/file-import.ts";
import { importFromRedis } from "../../../src/tools/transfer/redis/redis-import.ts";
import { openCluster } from "../../api/real-nodes.ts";
import { LONG, SEED } from "../../support/cluster.mjs";
import { hasRedis } from "../../support/redis-server.mjs";
import { encodeCommand } from "../../support/resp.mjs";
import type { RespClient } from "../../support/resp-client.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { backup, restore } from "../commands.ts";
import { contentsOf } from "../contents.ts";
import { Printed, TestCluster } from "../nodes.ts";
import { startRedis } from "../redis-servers.ts";

const MOMENTS = LONG ? 40 : 5;
const KEYS = Array.from({ length: 12 }, (_, at) => `shop:${at}`);

type Methods = readonly (readonly [prototype: object, name: string])[];

/** Counts the calls of some methods within one run, and holds them back from one on. A run does not wait for each of them. */
class Stall {
  steps = 0;
  #moment = Infinity;
  #reached: PromiseWithResolvers<void> = Promise.withResolvers();
  #thaw: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #inside = new AsyncLocalStorage<boolean>();

  constructor(methods: Methods) {
    for (const [prototype, name] of methods) {
      const original = Reflect.get(prototype, name) as (...all: unknown[]) => unknown;
      const step = (call: () => unknown): unknown => this.#step(call);
      Reflect.set(prototype, name, function (this: unknown, ...all: unknown[]) {
        return step(() => original.apply(this, all));
      });
      onTestFinished(() => void Reflect.set(prototype, name, original));
    }
  }

  #step(call: () => unknown): unknown {
    if (this.#inside.getStore() !== true || this.steps++ < this.#moment) return call();
    this.#reached.resolve();
    return this.#thaw.promise.then(call);
  }

  /** Resolves when the run is held, or has ended. The result lets it continue, and resolves with its end. */
  async begin(moment: number, run: () => Promise<unknown>): Promise<() => Promise<unknown>> {
    this.steps = 0;
    this.#moment = moment;
    this.#reached = Promise.withResolvers();
    this.#thaw = Promise.withResolvers();
    const ended = this.#inside.run(true, run).catch((error: unknown) => error);
    await Promise.race([this.#reached.promise, ended]);
    return () => {
      this.#moment = Infinity;
      this.#thaw.resolve();
      return ended;
    };
  }
}

interface Trial {
  readonly methods: Methods;
  /** Gives the job something to do. */
  prepare(): Promise<unknown>;
  first(): Promise<unknown>;
  /** Runs the job again or ends it, and lets clients write. */
  meanwhile(moment: number): Promise<unknown>;
  state(): Promise<unknown>;
}

/** Returns the errors of the stalled runs. */
async function stallAtDrawnMoments(trial: Trial, earliest = 0): Promise<string> {
  const stall = new Stall(trial.methods);
  const random = new Random(SEED);
  await trial.prepare();
  expect(await (await stall.begin(Infinity, trial.first))()).not.toBeInstanceOf(Error);
  const span = (stall.steps - earliest) / MOMENTS;
  const errors: string[] = [];
  for (let part = 0; part < MOMENTS; part++) {
    const moment = earliest + Math.floor(part * span) + random.below(Math.ceil(span));
    await trial.prepare();
    const finish = await stall.begin(moment, trial.first);
    await trial.meanwhile(moment);
    const before = await trial.state();
    errors.push(String(await finish()));
    expect(await trial.state(), `step ${moment}, PLOGDB_SEED=${SEED}`).toEqual(before);
  }
  return errors.join("\n");
}

/** Each kind of write that a job has: strings, a small structure, one of several parts, and a library. */
function commandsFor(text: string): string[][] {
  return [
    ["MSET", ...KEYS.flatMap((key) => [key, text])],
    ["HSET", "shop:hash", "field", text],
    ["DEL", "shop:list"],
    ...Array.from({ length: 6 }, () => ["RPUSH", "shop:list", text.padEnd(90_000)]),
    ["FUNCTION", "LOAD", "REPLACE", `#!lua name=shop\nredis.register_function('f', function() return '${text}' end)`],
  ];
}

async function write(client: RespClient, text: string): Promise<void> {
  for (const words of commandsFor(text)) await client.must(...words);
}

/** A trial of a command against one node. Its clients also delete a key, add one, and change a user. */
function trialAt(client: RespClient, first: () => Promise<unknown>, second: () => Promise<unknown>): Trial {
  return {
    methods: [[Connection.prototype, "call"]],
    prepare: async () => {
      await write(client, "spoiled");
      await client.must("SET", "shop:extra", "spoiled");
    },
    first,
    meanwhile: async (moment) => {
      await second();
      await write(client, `new ${moment}`);
      await client.must("DEL", "shop:0");
      await client.must("SET", "shop:extra", "new");
      await client.must("ACL", "SETUSER", "ann", "resetkeys", `~new${moment}`);
    },
    state: async () => [
      await contentsOf(client),
      await client.must("FCALL", "f", "0"),
      await client.must("ACL", "LIST"),
    ],
  };
}

async function saved(): Promise<{ cluster: TestCluster; client: RespClient; from: string }> {
  const cluster = await TestCluster.start(LONG ? 3 : 1);
  const client = cluster.connect(0);
  const from = join(temporaryDirectory(), "backup");
  await write(client, "saved");
  await client.must("ACL", "SETUSER", "ann", "~saved");
  await backup(cluster, from);
  return { cluster, client, from };
}

const ENDED = "this run writes nothing more";

describe("a stalled run undoes no later write", { tags: "slow" }, () => {
  it.for<Partial<RestoreOptions>>([
    { exact: true },
    { exact: true, prefixes: ["shop:"] },
    { keepExtra: true, exclusive: false },
  ])("of a restore with %j", async (options) => {
    const { cluster, client, from } = await saved();
    const run = () => restore(cluster, from, { ...options, policy: "replace", startedMs: elapsedMs() });
    const again = async () => expect(await run()).toMatchObject({ code: 0 });
    expect(await stallAtDrawnMoments(trialAt(client, run, again))).toContain(ENDED);
  });

  it("of a restore that an operator has ended", async () => {
    const { cluster, client, from } = await saved();
    const run = () => restore(cluster, from, { policy: "replace", exact: true });
    const trial = trialAt(client, run, () => letClientsIn({ config: cluster.config }, new Printed()));
    // Before its first questions have been answered, the cluster knows of no restore.
    expect(await stallAtDrawnMoments(trial, LONG ? 16 : 8)).toContain(ENDED);
  });

  it.for(["file", ...(hasRedis ? ["server"] : [])])("of an import from a %s", async (kind) => {
    const cluster = await TestCluster.start(LONG ? 3 : 1);
    let from = join(temporaryDirectory(), "appendonly.aof");
    writeFileSync(from, Buffer.concat(commandsFor("saved").map((words) => encodeCommand(words))));
    if (kind === "server") {
      const redis = await startRedis();
      await write(redis.client, "saved");
      from = `127.0.0.1:${redis.port}`;
    }
    const options = { config: cluster.config, from, isOnce: true, isVerified: false, replace: true };
    const run = () =>
      (kind === "file" ? importFromFile : importFromRedis)({ ...options, startedMs: elapsedMs() }, new Printed());
    const again = async () => expect(await run()).toBe(0);
    expect(await stallAtDrawnMoments(trialAt(cluster.connect(0), run, again))).toContain(ENDED);
  });

  it("of a restore of the library, also between the check of its right and its commit", async () => {
    const { first, last } = await openCluster(3);
    const from = join(temporaryDirectory(), "backup");
    const fill = (value: string) => last.batch(KEYS.map((key) => ({ type: "put", key, value })));
    await fill("saved");
    await first.backup(from);
    const errors = await stallAtDrawnMoments({
      methods: [
        [BackupCalls.prototype, "serve"],
        [NodeTarget.prototype, "order"],
        [Executor.prototype, "submit"],
      ],
      prepare: () => fill("spoiled"),
      first: () => first.restore(from, { exact: true }),
      meanwhile: async (moment) => {
        await last.restore(from, { exact: true });
        await fill(`new ${moment}`);
        await last.delete("shop:0");
      },
      state: () => last.getMany(KEYS),
    });
    expect(errors).toContain(ENDED);
  });

  it("of a backup with retention, in another container", async () => {
    const { cluster } = await saved();
    const to = join(temporaryDirectory(), "backups");
    const run = async () =>
      expect(await backupCluster({ config: cluster.config, to, keep: 2, rate: 0 }, new Printed())).toBe(0);
    const { pid } = process;
    onTestFinished(() => void Object.defineProperty(process, "pid", { value: pid }));
    const errors = await stallAtDrawnMoments({
      methods: [[DirectoryClaim.prototype, "withDraft"]],
      prepare: run,
      first: () => {
        Object.defineProperty(process, "pid", { value: 2 ** 30 }); // no process here has it
        return run();
      },
      meanwhile: async () => {
        Object.defineProperty(process, "pid", { value: pid });
        for (const claim of globSync(join(to, "running-*"))) utimesSync(claim, 1, 1); // a minute has passed
        await run();
      },
      state: async () => {
        expect(await checkBackups(to, new Printed())).toBe(0);
        return [backupsIn(to), readFileSync(join(to, "backups.json"), "utf8")];
      },
    });
    expect(errors).toContain("taken by another backup");
  });
});

it("gives no effect to a request that a stalled node serves after its restore has ended", {
  tags: "slow",
}, async () => {
  const { cluster, client, from } = await saved();
  await write(client, "spoiled");
  const { call } = Connection.prototype;
  const sent: (string | Buffer)[][] = [];
  onTestFinished(() => void (Connection.prototype.call = call));
  Connection.prototype.call = function (this: Connection, ...words) {
    if (words[0] === "REPLICA") sent.push(words.map((word) => (typeof word === "string" ? word : Buffer.from(word))));
    return call.call(this, ...words);
  };
  const trial = trialAt(client, Promise.resolve.bind(Promise), () =>
    restore(cluster, from, { policy: "replace", exact: true }),
  );
  await trial.meanwhile(0);
  const before = await trial.state();
  for (const words of sent) await client.ask(...words);
  expect(sent.length).toBeGreaterThan(10);
  expect(await trial.state()).toEqual(before);
});
