/** Lists, counts and flushes of keys outside of transactions and scripts. They work in steps, beside other clients. */
import { clientBytes } from "../../base/key.js";
import { type Task } from "../../base/task.js";
import type { ListProblem } from "../../executor/lists/list-loads.js";
import { listCall, listCommands, type ListRequest, writeKey, writePage } from "../../redis/commands/key-lists.js";
import type { ReplyWriter } from "../../redis/resp/reply-writer.js";
import { ALL_SLOTS, type Slots } from "../../replica/group-names.js";
import type { ClusterKeys } from "../../services/keys/cluster-keys.js";
import type { KeyFilter, KeyPage } from "../../values/key-lists.js";
import { type AskPlan, type Handler, type ServerFacts, type ServerState, tasked } from "../calls/plan.js";
import type { ClientFacts } from "../state/client.js";
import { flushText, logAction } from "../state/client-lines.js";
import { listedIntervals } from "../state/cluster-view.js";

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

/** Each page is encoded when it arrives, so that neither its keys nor the work add up. */
export function keysPlan(filter: KeyFilter, slots: Slots, most = Infinity): AskPlan {
  const parts: string[] = [];
  let [count, bytes] = [0, HEAD_BYTES];
  function* find(keys: ClusterKeys, { limits: { maxOutputBytes } }: ServerState): Task<ListProblem | null> {
    const add = (page: KeyPage): boolean => {
      const names = page.keys.slice(0, most - count).map((key) => `$${key.length - 1}\r\n${clientBytes(key)}\r\n`);
      const text = names.join("");
      parts.push(text);
      count += names.length;
      bytes += text.length;
      return count < most && bytes <= maxOutputBytes;
    };
    const problem = yield* keys.walk(filter, 0, add, slots);
    const message = `the reply is too large (limits.maxOutput is ${maxOutputBytes} bytes); use SCAN`;
    return bytes > maxOutputBytes ? { code: "ERR", message } : problem;
  }
  return ask(find, (out) => {
    out.array(count);
    for (const part of parts.splice(0)) out.rawText(part);
  });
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
