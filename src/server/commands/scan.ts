/** Lists, counts and flushes of keys outside of transactions and scripts. They work in steps, beside other clients. */
import { clientBytes, type Key } from "../../base/key.ts";
import { type Task } from "../../base/task.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import {
  listCall,
  listCommands,
  type ListRequest,
  writeKey,
  writeKeys,
  writePage,
} from "../../redis/commands/key-lists.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import { ALL_SLOTS, type Slots } from "../../replica/group-names.ts";
import { allKeys } from "../../services/keys/all-keys.ts";
import type { Services } from "../../services/services.ts";
import type { ClusterKeys } from "../../services/keys/cluster-keys.ts";
import type { KeyFilter, KeyPage } from "../../values/key-lists.ts";
import { type AskPlan, type Handler, type ServerFacts, type ServerState, tasked } from "../calls/plan.ts";
import type { ClientFacts } from "../state/client.ts";
import { flushText, logAction } from "../state/client-lines.ts";
import { listedIntervals } from "../state/cluster-view.ts";

/** The head of an array has at most this size. */
const HEAD_BYTES = 16;

function isProblem(result: unknown): result is ListProblem {
  return typeof result === "object" && result !== null && "code" in result;
}

function ask<Result>(
  find: (keys: ClusterKeys, server: ServerState) => Task<Result | ListProblem>,
  write: (out: ReplyWriter, result: Result) => void,
): AskPlan {
  return tasked(
    (server, { clusterKeys }) => find(clusterKeys, server),
    (out, result) => (isProblem(result) ? out.error(`${result.code} ${result.message}`) : write(out, result)),
  );
}

export function countPlan(filter: KeyFilter, slots: Slots): AskPlan {
  return ask<number>(
    (keys) => keys.count(filter, slots),
    (out, count) => out.integer(count),
  );
}

/** Pages are encoded one at a time, so that other clients need not wait. */
function keysPlan(filter: KeyFilter, slots: Slots): AskPlan {
  const parts: string[] = [];
  let count = 0;
  const textOf = (key: Key): string => `$${key.length - 1}\r\n${clientBytes(key)}\r\n`;
  const sizeOf = ({ length }: Key): number => length + String(length - 1).length + "\r\n\r\n".length;
  function* find({ limits: { maxOutputBytes } }: ServerState, node: Services): Task<ListProblem | null> {
    const pages = yield* allKeys(node, filter, slots, { most: maxOutputBytes - HEAD_BYTES, sizeOf });
    if (pages === "too large") return tooLarge(maxOutputBytes);
    if ("code" in pages) return pages;
    for (let keys = pages.shift(); keys !== undefined; keys = pages.shift()) {
      parts.push(keys.map(textOf).join(""));
      count += keys.length;
      if (pages.length > 1) yield (resume) => node.clock.after(0, resume);
    }
    return null;
  }
  return tasked(find, (out, problem) => {
    if (problem !== null) out.error(`${problem.code} ${problem.message}`);
    else out.array(count);
    for (const part of parts.splice(0)) out.rawText(part);
  });
}

/** The first keys of a list, which need not be those of one moment. */
export function someKeysPlan(filter: KeyFilter, slots: Slots, most: number): AskPlan {
  const all: Key[] = [];
  let bytes = HEAD_BYTES;
  function* find(keys: ClusterKeys, { limits: { maxOutputBytes } }: ServerState): Task<ListProblem | null> {
    const add = (page: KeyPage): boolean => {
      for (const key of page.keys.slice(0, most - all.length)) {
        all.push(key);
        bytes += key.length + HEAD_BYTES;
      }
      return all.length < most && bytes <= maxOutputBytes;
    };
    const problem = yield* keys.walk(filter, 0, add, slots);
    return bytes > maxOutputBytes ? tooLarge(maxOutputBytes) : problem;
  }
  return ask(find, (out) => writeKeys(out, all));
}

function tooLarge(maxOutputBytes: number): ListProblem {
  return { code: "ERR", message: `the reply is too large (limits.maxOutput is ${maxOutputBytes} bytes); use SCAN` };
}

function flushPlan({ databases, how }: Extract<ListRequest, { kind: "flush" }>, client: ClientFacts): AskPlan {
  return {
    kind: "ask",
    begin: (answer, { flush }, { log }) => {
      logAction(log, client, `has sent ${flushText(databases.length > 1 ? "flushall" : "flushdb", databases[0] ?? 0)}`);
      flush.begin(databases, (problem) => answer(problem ?? ""), how);
    },
    render: (out, problem, { tracking }, { writtenKeys }) => {
      tracking.onFlushed();
      writtenKeys.hasForgotten = true;
      if (problem === "") out.simple("OK");
      else out.error(problem);
    },
  };
}

/** A cluster client asks every master, so its port lists a part. Any other port lists all keys. */
function planAlone(request: ListRequest, client: ClientFacts, { cluster }: ServerFacts): AskPlan {
  const slots = (client.audience === "cluster" ? listedIntervals(cluster) : null) ?? ALL_SLOTS;
  switch (request.kind) {
    case "flush":
      return flushPlan(request, client);
    case "keys":
      return keysPlan(request.filter, slots === ALL_SLOTS ? slots : cluster.pastShares.listedFor(client, slots));
    case "count":
      return countPlan(request.filter, slots);
    case "random":
      return ask((keys) => keys.randomKey(request.filter), writeKey);
    case "scan":
      return ask(function* (keys) {
        const [{ filter, from, count }, { pastShares, clock }] = [request, cluster];
        if (slots === ALL_SLOTS) return yield* keys.page(filter, from, count);
        if (from === 0) pastShares.onScanBegun(client, clock.tick());
        const page = yield* keys.page(filter, from, count, pastShares.scannedBy(client, slots, from));
        if (!isProblem(page)) pastShares.onPage(client, from, page.next);
        return page;
      }, writePage);
  }
}

export const SCAN_COMMANDS = listCommands<Handler>((parse) => (args, client, server) => {
  const request = parse(args, client);
  return request.kind === "error" ? request : { ...planAlone(request, client, server), asCall: listCall(request) };
});
