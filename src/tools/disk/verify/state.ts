/** The file of `verify_state_save`: how far a verifying job has come. It has fio's name, but not its format. */
import { open, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { z } from "zod";
import { readText } from "../../../storage/places/read-text.ts";
import { placeShape } from "../crash/rounds.ts";
import { usage } from "../target.ts";
import { geometryShape } from "./sequence.ts";

const stateShape = z.object({
  run: z.number(),
  geometry: geometryShape,
  /** The writes below these serials have ended, and were flushed. */
  completed: z.int().min(0),
  flushed: z.int().min(0),
  /** Absent up to version 0.6.0. */
  hasHeaders: z.boolean().optional(),
  /** Other streams have written the same blocks. All passes then have the number 0. */
  isShared: z.boolean(),
  /** The writer has stopped in order. */
  isFinal: z.boolean(),
  /** This file is on the tested disk. */
  isBeside: z.boolean(),
  place: placeShape,
});
export type State = z.infer<typeof stateShape>;

export async function flushFolderOf(path: string): Promise<void> {
  const folder = await open(dirname(path), "r");
  await folder.sync().finally(() => folder.close());
}

/** On the tested disk, a flush would also flush the data. So only the final state is flushed there. */
export async function saveState(path: string, state: State): Promise<void> {
  const [text, flushes] = [`${JSON.stringify(state)}\n`, state.isFinal || !state.isBeside];
  const file = await open(`${path}.new`, "w", 0o600);
  try {
    await file.writeFile(text);
    if (flushes) await file.datasync();
  } finally {
    await file.close();
  }
  await rename(`${path}.new`, path);
  if (flushes) await flushFolderOf(path);
}

export function loadState(path: string): State {
  const text =
    readText(path) ?? usage(`verify_state_load: there is no ${path}; use the name and folder of the job that wrote`);
  try {
    return stateShape.parse(JSON.parse(text));
  } catch {
    return usage(`verify_state_load: ${path} is damaged, or fio has written it; each tool reads only its own state`);
  }
}
