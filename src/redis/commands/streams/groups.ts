/** The subcommands of XGROUP. */
import type { Stream } from "../../../values/structures/stream.ts";
import type { ConsumerGroup } from "../../../values/structures/stream-group.ts";
import { refuse, integerOf, type Options, readOptions } from "../../plans/words.ts";
import { DONE, type StreamCommand, type StreamKey } from "./stream-call.ts";
import { boundOf, idOf, refuseGroup, refuseSubcommand } from "./words.ts";

function existingStream(at: StreamKey): Stream {
  const stream = at.open();
  if (stream.exists) return stream;
  return refuse(
    "ERR The XGROUP subcommand requires the key to exist. " +
      "Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.",
  );
}

function existingGroup(at: StreamKey, name: string): ConsumerGroup {
  return existingStream(at).group(name) ?? refuseGroup(at, name);
}

/** Reads the options behind group and id, and returns the value of ENTRIESREAD. */
function entriesReadOf(words: readonly string[], subcommand: string, others: Options): bigint | null {
  let read = -1n;
  const entriesread = (word: string): void => {
    read = integerOf(word);
    if (read < -1n) refuse("ERR value for ENTRIESREAD must be positive or -1");
  };
  if (readOptions(words, 2, { ...others, entriesread }) < words.length) refuseSubcommand("XGROUP", subcommand);
  return read < 0n ? null : read;
}

export const create: StreamCommand = (at, words, subcommand) => {
  const [name = "", id] = words;
  let mayCreate = false;
  const entriesRead = entriesReadOf(words, subcommand, { mkstream: () => (mayCreate = true) });
  const stream = mayCreate ? at.open() : existingStream(at);
  if (words.length > 5) refuseSubcommand("XGROUP", subcommand);
  const lastId = id === "$" ? stream.lastId : idOf(id);
  if (stream.group(name) !== null) refuse("BUSYGROUP Consumer Group name already exists");
  stream.createGroup(name, { lastId, entriesRead });
  at.notify("xgroup-create");
  return DONE;
};

export const setid: StreamCommand = (at, words, subcommand) => {
  const [name = "", id = ""] = words;
  const entriesRead = entriesReadOf(words, subcommand, {});
  const group = existingGroup(at, name);
  if (words.length > 4) refuseSubcommand("XGROUP", subcommand);
  group.position = { lastId: id === "$" ? at.open().lastId : boundOf(id), entriesRead };
  at.notify("xgroup-setid");
  return DONE;
};

export const destroy: StreamCommand = (at, [name = ""]) => {
  const group = existingStream(at).group(name);
  if (group === null) return 0;
  group.destroy();
  at.notify("xgroup-destroy");
  return 1;
};

export const createConsumer: StreamCommand = (at, [name = "", consumer = ""]) => {
  const group = existingGroup(at, name);
  if (group.consumer(consumer) !== null) return 0;
  at.noteRequest(group, consumer, 0);
  return 1;
};

export const deleteConsumer: StreamCommand = (at, [name = "", consumer = ""]) => {
  const group = existingGroup(at, name);
  if (group.consumer(consumer) === null) return 0;
  at.notify("xgroup-delconsumer");
  return group.deleteConsumer(consumer);
};
