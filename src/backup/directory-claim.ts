/**
 * Allows one backup at a time into a directory. Each backup creates a folder there whose name identifies its process, and
 * then looks for the folders of others. Of two that start together, at least one sees the other.
 *
 * Each change of the directory is a rename out of that folder, or into it. A backup that takes the directory over removes the
 * folder. So the file system refuses every later change of the former holder, wherever that one has stalled (W3).
 */
import { createHash, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readlinkSync, rmSync, statSync } from "node:fs";
import { rename, rm, utimes } from "node:fs/promises";
import { join } from "node:path";
import { startOf } from "../storage/locks.ts";
import { BackupError } from "./backup-error.ts";
import { clearInterval, setInterval, sleep } from "../storage/real-timers.ts";

/** The machine with its namespace of process ids, the process id, its start, and a random part. */
export const CLAIM_NAME = /^running-(\w+)-(\d+)-(\w+)-\w+$/;
const REFRESH_MS = 5000;
/** Processes of other machines and containers are invisible. Their claim ends if it is not refreshed for this long. */
const ABANDONED_MS = 60_000;
/** Two backups that see each other both step back, and try again after a random pause. */
const ATTEMPTS = 3;
const MOST_PAUSE_MS = 50;
const PID_NAMESPACE = "/proc/self/ns/pid";

export class DirectoryClaim {
  readonly directory: string;
  readonly #path: string;
  readonly #timer: NodeJS.Timeout;

  private constructor(directory: string, name: string) {
    this.directory = directory;
    this.#path = join(directory, name);
    mkdirSync(this.#path, { mode: 0o700 });
    const refresh = (): void => {
      utimes(this.#path, new Date(), new Date()).catch(() => undefined); // `check` reports a lost claim
    };
    this.#timer = setInterval(refresh, REFRESH_MS).unref();
  }

  /** Throws a BackupError if another backup is running. */
  static async take(directory: string): Promise<DirectoryClaim> {
    const machine = machineId();
    const own = `running-${machine}-${process.pid}-${shortHash(startOf(process.pid))}-${randomBytes(4).toString("hex")}`;
    for (let attempt = 1; ; attempt++) {
      const claim = new DirectoryClaim(directory, own);
      const others = readdirSync(directory).filter((name) => name !== own && CLAIM_NAME.test(name));
      const running = others.map((name) => holderOf(directory, name, machine)).find((holder) => holder !== null);
      if (running === undefined) {
        await Promise.all(others.map((name) => claim.remove(name))).catch((error: unknown) => {
          claim.release();
          throw error;
        });
        return claim;
      }
      claim.release();
      if (attempt === ATTEMPTS) {
        throw new BackupError("usage", `another backup is writing to ${directory} (${running}): name a new directory`);
      }
      await sleep(Math.random() * MOST_PAUSE_MS);
    }
  }

  /** Throws a BackupError if the files in the directory may no longer be those of this backup. */
  check(): void {
    if (existsSync(this.#path)) return;
    throw new BackupError("usage", `${this.directory} was emptied or taken by another backup meanwhile: back up again`);
  }

  /** Calls `use` with the path at which a file of this name is prepared. If that fails for a lost claim, the error says so. */
  async withDraft<T>(name: string, use: (path: string) => Promise<T>): Promise<T> {
    try {
      return await use(join(this.#path, name));
    } catch (error) {
      this.check();
      throw error;
    }
  }

  /** Moves a prepared file into the directory. */
  publish(name: string): Promise<void> {
    return this.withDraft(name, (draft) => rename(draft, join(this.directory, name)));
  }

  /** Deletes a file or folder of the directory. It vanishes at once, also if the process ends meanwhile. */
  remove(name: string): Promise<void> {
    return this.withDraft(name, async (draft) => {
      await rename(join(this.directory, name), draft).catch((error: unknown) => {
        if (existsSync(join(this.directory, name))) throw error;
      });
      await rm(draft, { recursive: true, force: true });
    });
  }

  /** Also deletes the files that were not published. */
  release(): void {
    clearInterval(this.#timer);
    rmSync(this.#path, { recursive: true, force: true });
  }
}

/** Describes the process that holds the claim. Null: it has ended. */
function holderOf(directory: string, name: string, ownMachine: string): string | null {
  const [, machine, pid, start] = CLAIM_NAME.exec(name) ?? [];
  if (machine === ownMachine) return shortHash(startOf(Number(pid))) === start ? `process ${pid}` : null;
  const refreshedMs = statSync(join(directory, name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const holder = `on another machine or in another container; if it was killed, wait ${ABANDONED_MS / 1000} s`;
  return Date.now() - refreshedMs < ABANDONED_MS ? holder : null;
}

/** Without /proc it is random, so that all other processes count as invisible. */
function machineId(): string {
  const boot = startOf(process.pid)?.split(":")[0];
  if (boot === undefined || !existsSync(PID_NAMESPACE)) return randomBytes(6).toString("hex");
  return shortHash(`${boot} ${readlinkSync(PID_NAMESPACE)}`);
}

function shortHash(text: string | null): string {
  return createHash("sha256").update(String(text)).digest("hex").slice(0, 12);
}
