/**
 * The right of `plogdb cluster replace` to remove data. It covers only the stores that the command has found at its start, and
 * only while the command holds their locks. So a run that stalls and continues later cannot touch a store that a node has used
 * meanwhile (W4).
 */
import { closeSync, constants, existsSync, readdirSync, statSync } from "node:fs";
import type { ServerConfig } from "../../config/index.ts";
import { workerConfigs } from "../../config/workers.ts";
import { loadAddon } from "../../storage/native/addon.ts";
import type { FoundVolume } from "../../storage/native/disk-tools.ts";
import { CommandError, EXIT } from "../common/exit.ts";
import { openTarget } from "../disk/target.ts";
import { volumesOf } from "./check-disks.ts";

export function refuse(why: string): never {
  throw new CommandError(EXIT.data, `${why}. The old data are unchanged`);
}

function allVolumesOf(config: ServerConfig): readonly FoundVolume[] {
  return workerConfigs(config).flatMap((node) => volumesOf(node).volumes);
}

function storeOf({ format }: FoundVolume): string | undefined {
  return format?.storeId.join();
}

export interface LockedVolumes extends Disposable {
  /** By path. */
  readonly descriptors: ReadonlyMap<string, number>;
  /** The data directories that had any content. A later run may have begun to use the others. */
  readonly directories: readonly string[];
}

export class OldVolumes {
  readonly #config: ServerConfig;
  readonly #stores: ReadonlyMap<string, string | undefined>;

  constructor(config: ServerConfig) {
    this.#config = config;
    this.#stores = new Map(allVolumesOf(config).map((volume) => [volume.path, storeOf(volume)]));
  }

  /** Throws a CommandError if a path has got another store. */
  checkUnchanged(): void {
    const isNew = (volume: FoundVolume): boolean =>
      ![undefined, this.#stores.get(volume.path)].includes(storeOf(volume));
    const changed = allVolumesOf(this.#config).find(isNew);
    if (changed === undefined) return;
    const text = `${changed.path} has got a new store since this command began, so another run has replaced the disks`;
    throw new CommandError(EXIT.failed, `${text}. This run has changed no data`);
  }

  /** No node can open the volumes until the result is disposed. Throws a CommandError. */
  lock(): LockedVolumes {
    using locks = new DisposableStack();
    const hasContent = (path: string): boolean =>
      statSync(path, { throwIfNoEntry: false })?.isDirectory() === true && readdirSync(path).length > 0;
    const directories = this.#config.data.filter(hasContent);
    const descriptors = new Map<string, number>();
    // No node can use a volume that is refused, such as one on a dead disk.
    for (const { path } of allVolumesOf(this.#config).filter((one) => one.refusal === null && existsSync(one.path))) {
      const descriptor = locks.adopt(openTarget(path, constants.O_RDWR), closeSync);
      if (!loadAddon().tryLock(descriptor)) refuse(`${path} is in use by a store, or by another run of this command`);
      descriptors.set(path, descriptor);
    }
    this.checkUnchanged();
    const held = locks.move();
    return { descriptors, directories, [Symbol.dispose]: () => held.dispose() };
  }
}
