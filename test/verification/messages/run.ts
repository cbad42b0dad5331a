/**
 * One seed: clients send messages, while they and the nodes die, pause and lose links. Logs are trimmed and deleted. The seed also
 * chooses what the operator does meanwhile. Senders repeat messages, their own and those of dead senders.
 */
import { type PlogDatabase, PlogError } from "../../../src/api/simulation.ts";
import { Log, REQUEST_MEMORY_MS } from "../../../src/values/structures/log.ts";
import { oneOf } from "../draw.ts";
import { all, around } from "../swarm/mutants/replaced.ts";
import { Chat, type Message, orNull, ROOMS } from "./chat.ts";
import { type Process, Site } from "./site.ts";

export const EVENTS = ["restore", "flush", "move", "groups"] as const;
const SENDERS = 3;
const FAULTY_MS = 4000;
/** The snapshot with which a log forgets its ids as if they were old. */
const FORGET = "!";

export interface MessagesReport {
  readonly violations: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
}

class MessagesRun {
  readonly site: Site;
  readonly chat: Chat;
  readonly #event: (typeof EVENTS)[number];
  readonly #senders: Process[] = [];
  /** The loops of the senders that live. */
  readonly #loops = new Map<Process, Promise<unknown>>();
  readonly #failure = Promise.withResolvers<never>();
  #restored: ReadonlyMap<Message, number> = new Map();
  #isOver = false;

  constructor(seed: number) {
    this.#event = EVENTS[seed % EVENTS.length] ?? "groups";
    this.site = new Site(seed, this.#event === "groups" || (this.#event !== "move" && seed % 3 === 0) ? 6 : 3);
    this.chat = new Chat(this.site.random);
  }

  readonly scenario = (): Promise<void> => Promise.race([this.#phases(), this.#failure.promise]);

  async #phases(): Promise<void> {
    const { site, chat } = this;
    const { db } = await site.connect();
    for (let at = 0; at < SENDERS; at++) await this.#startSender(at);
    site.faults.begin();
    const others = Promise.all([this.#disturb(), this.#tidy(db)]);
    others.catch(this.#failure.reject);
    await Promise.all([site.sleep(FAULTY_MS), this.#operate(db)]);
    this.#isOver = true;
    await others;
    site.faults.end();
    site.cluster.network.heal();
    await Promise.all(this.#loops.values());
    // Tries that nobody waits for have ended by then.
    await site.sleep(5000);
    await site.serving();
    await chat.check(db, this.#restored);
    for (const kind of Object.keys(site.faults.counts)) chat.count(kind);
  }

  async #startSender(at: number): Promise<void> {
    const sender = (this.#senders[at] = await this.site.connect());
    const loops = Promise.all([this.#talk(sender.db), this.#talk(sender.db)]);
    this.#loops.set(sender, loops.catch(this.#failure.reject));
  }

  async #talk(db: PlogDatabase): Promise<void> {
    const { site, chat } = this;
    const { random } = site;
    for (; !this.#isOver; await site.sleep(random.below(120))) {
      const recent = chat.messages.slice(-12).filter(({ room }) => room !== "deleted");
      const message = recent.length > 0 && random.chance(0.25) ? oneOf(random, recent) : await chat.compose(db);
      if (message !== null) await chat.send(db, message);
      if (random.chance(0.1)) await chat.look(db, oneOf(random, ROOMS), 1 + random.below(8));
    }
  }

  /** Senders die, pause, and lose their requests or their answers. */
  async #disturb(): Promise<void> {
    const { site, chat } = this;
    const { random, cluster } = site;
    for (; !this.#isOver; await site.sleep(random.below(400))) {
      const at = random.below(SENDERS);
      const sender = this.#senders[at] as Process;
      const ends = [[sender.machine.host], [oneOf(random, cluster.hosts).id]] as const;
      const fault = oneOf(random, [
        "sender dies",
        "sender pauses",
        "requests lost",
        "answers lost",
        "answers lost",
        "heal",
      ]);
      chat.count(fault);
      if (fault === "sender pauses") sender.machine.pause(random.below(600));
      else if (fault === "requests lost") cluster.network.cut(ends[0], ends[1]);
      else if (fault === "answers lost") cluster.network.cut(ends[1], ends[0]);
      else if (fault === "heal") cluster.network.heal();
      else {
        sender.machine.kill();
        this.#loops.delete(sender);
        await this.#startSender(at);
      }
    }
  }

  async #tidy(db: PlogDatabase): Promise<void> {
    const { site, chat } = this;
    for (; !this.#isOver; await site.sleep(site.random.below(300))) {
      const room = oneOf(site.random, ROOMS);
      if (room === "deleted") {
        if (await orNull(db.delete(room))) chat.count("deletion");
        continue;
      }
      const info = await orNull(db.logs.info(room));
      if (info === null) continue;
      const options = { keep: site.random.below(4), logId: info.logId };
      const trim = db.logs.checkpoint(room, info.last, room === "forgetful" ? FORGET : "state", options);
      const isTrimmed = await orNull(trim).catch((error: unknown) => {
        if (!(error instanceof PlogError && error.code === "FOREIGN")) throw error;
      });
      if (isTrimmed === true) chat.count("trim");
    }
  }

  async #operate(db: PlogDatabase): Promise<void> {
    const { site, chat } = this;
    await site.sleep(500 + site.random.below(FAULTY_MS / 2));
    if (this.#event === "move") await site.grow();
    if (this.#event === "flush") {
      // This sees the messages whose answers are lost. No repetition may bring them back.
      await Promise.all(ROOMS.map((room) => chat.look(db, room, 100)));
      await this.#newEra(() => site.flush());
      chat.isFlushed = true;
    }
    if (this.#event === "restore") {
      const saved = new Map(chat.messages.flatMap((one) => (one.index === null ? [] : [[one, one.index] as const])));
      let backups = 0;
      await this.#insist(() => site.backUp(`/backup/${++backups}`));
      await site.sleep(site.random.below(500));
      await this.#newEra(() => site.restore(`/backup/${backups}`));
      this.#restored = saved;
    }
    chat.count(this.#event);
    await site.sleep(1000);
  }

  async #newEra(change: () => Promise<void>): Promise<void> {
    this.chat.era++;
    await this.#insist(change);
    this.chat.era++;
  }

  /** The faults can keep long work from its end, so those of the nodes cease after some failures. */
  async #insist(work: () => Promise<void>): Promise<void> {
    for (let failures = 1; ; failures++) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof PlogError) || failures === 20) throw error;
      }
      if (failures === 3) this.site.faults.end();
      await this.site.sleep(300);
    }
  }
}

const forgetsAtOnce = around(Log, "completeUpload", (complete, [index, bytes, keep, nowMs]) =>
  complete(index, bytes, keep, bytes === FORGET.length ? nowMs + 2 * REQUEST_MEMORY_MS : nowMs),
);

/** `patches` of the product hold during the run. */
export async function runMessages(seed: number, ...patches: (() => () => void)[]): Promise<MessagesReport> {
  const remove = all(forgetsAtOnce, ...patches)();
  const { site, chat, scenario } = new MessagesRun(seed);
  try {
    await site.live(scenario);
  } catch (error) {
    chat.violations.push(error instanceof Error ? (error.stack ?? error.message) : String(error));
  } finally {
    remove();
  }
  return { violations: chat.violations, counts: chat.counts };
}
