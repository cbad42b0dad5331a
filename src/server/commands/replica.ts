/**
 * REPLICA, for operators. Its subcommands show the state of this replica, make it a learner or a voter again (P30),
 * give up data that two replicas have lost (P31), and start a full comparison with the peers (P28). Others change the
 * cluster: they drain and replace nodes, and move slots.
 */
import { assert } from "../../base/assert.ts";
import { error } from "../../redis/plans/data-plan.ts";
import type { MoveCommand } from "../../services/orders/move-slots.ts";
import { replicaStatus } from "../../services/monitoring/replica-status.ts";
import { mapText } from "../../map/index.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import { SYNTAX_ERROR, wordsFrom } from "../../redis/plans/arguments.ts";
import { loadReport } from "../monitoring/shown-load.ts";
import { BACKUP_ENTRIES } from "./backup.ts";
import { RESTORE_ENTRY } from "./restore.ts";
import { ADMIN, ANY_TIME, FILTERED, flags, help, VARYING } from "../../redis/plans/command-entry.ts";
import { type AskPlan, change, type Handler, LOADING, reply, keylessEntries } from "../calls/plan.ts";

const ownStatus = reply((out, { node }) => {
  if (node === null) out.error(LOADING.text);
  else out.verbatim(JSON.stringify(replicaStatus(node)));
});

/** With the name of another member, this node asks that member. */
const status: Handler = (args) => {
  if (args.argc === 2) return ownStatus;
  if (args.argc > 3) return SYNTAX_ERROR;
  const nodeId = args.latin1(2);
  return ask((answer, { queries }) => {
    void queries.reports().then((reports) => {
      const report = reports.get(nodeId);
      answer(report === undefined ? `${REFUSED}no member of this name answers` : JSON.stringify(report));
    });
  });
};

const map = reply((out, server) => {
  if (server.node === null) out.error(LOADING.text);
  else out.verbatim(mapText(server.node.map.shownMap));
});

/** For a tool without a configuration file: what the map leaves to that file. */
const facts = reply((out, { node, config, limits }) => {
  if (node === null) out.error(LOADING.text);
  else {
    const { clusterId, placement } = config;
    out.verbatim(
      JSON.stringify({ clusterId, nodes: node.layout.nodes, placement, maxValueBytes: limits.maxValueBytes }),
    );
  }
});

/** Prefixes of answers that are errors. */
const REFUSED = "ERR ";
const NO_PEER = "NOQUORUM ";

function ask(begin: AskPlan["begin"]): AskPlan {
  return { kind: "ask", begin, render: renderAnswer };
}

function renderAnswer(out: ReplyWriter, answer: string): void {
  if (answer.startsWith(REFUSED) || answer.startsWith(NO_PEER)) out.error(answer);
  else if (answer === "OK") out.simple(answer);
  else out.verbatim(answer);
}

const NEITHER = error("ERR syntax error, say ON or OFF");

/** Null: neither ON nor OFF. */
function switchAt(args: Arguments, index: number): boolean | null {
  return args.is(index, "on") ? true : args.is(index, "off") ? false : null;
}

const learner: Handler = (args) => {
  const on = switchAt(args, 2);
  if (on === null) return NEITHER;
  return ask((answer, { service }) => service.setLearner(on, () => answer("OK")));
};

const acceptLoss = ask((answer, { service }) => answer(service.acceptLoss() ? "OK" : "NOTHING"));

const largest = ask((answer, { slotSizes }) => {
  void slotSizes.largestEntry().then((bytes) => answer(typeof bytes === "string" ? REFUSED + bytes : String(bytes)));
});

const load: Handler = (_args, { user }) =>
  ask((answer, { queries }) => {
    assert(user !== null, "only a user runs REPLICA");
    void loadReport(queries, user.rights).then((report) => answer(JSON.stringify(report)));
  });

const restart = change((out, _client, server) => {
  out.simple("OK");
  server.shutdown("REPLICA RESTART");
});

/** Interval at which a running comparison checks that it still has a peer. */
const VERIFY_CHECK_MS = 1000;

const verify = ask((answer, { service }) => {
  // Without a peer in one of the groups, the comparison would wait until one connects.
  const isAlone = (): boolean =>
    service
      .groupStats()
      .some(
        ({ stats: { peers } }) =>
          peers.length > 1 && peers.every(({ state, role }) => state === "self" || role === "silent"),
      );
  const refusal = `${NO_PEER}no other node can be reached to compare with`;
  if (isAlone()) {
    answer(refusal);
    return;
  }
  let timer: NodeJS.Timeout | undefined;
  void new Promise<string>((resolve) => {
    timer = setInterval(() => {
      if (isAlone()) resolve(refusal);
    }, VERIFY_CHECK_MS);
    service.verifyNow((found, isWhole) => resolve(JSON.stringify(isWhole ? found : { ...found, unfinished: 1 })));
  }).then((text) => {
    clearInterval(timer);
    answer(text);
  });
});

/**
 * Drains a node, or ends that. Clients of the whole cluster use a drained node last. The command works only at members
 * of the group that keeps the cluster map.
 */
const drain: Handler = (args) => {
  const on = switchAt(args, 3);
  if (on === null) return NEITHER;
  const nodeId = args.latin1(2);
  return ask((answer, { map }) => {
    map.drain(nodeId, on, (result) => answer(result instanceof Error ? `${REFUSED}${result.message}` : "OK"));
  });
};

function order(command: MoveCommand): AskPlan {
  return ask((answer, { orders }) => {
    void orders.give(command).then((result) => answer("refusal" in result ? `${REFUSED}${result.refusal}` : "OK"));
  });
}

const replace: Handler = (args) => order({ kind: "replace", node: args.latin1(2), by: args.latin1(3) });

const SYNTAX = error(
  "ERR syntax error, say ADD node [node ...], REMOVE node [node ...], REPLICAS 3|5, MOVE first-slot last-slot node [node ...], REBALANCE, PAUSE or RESUME",
);

function moveCommand(args: Arguments): MoveCommand | null {
  const kind = args.latin1(2).toLowerCase();
  if (kind === "rebalance-overlapping") return args.argc === 3 ? { kind: "rebalance", groups: "overlapping" } : null;
  if (kind === "rebalance" || kind === "rebalance-bytes" || kind === "pause" || kind === "resume")
    return args.argc === 3 ? { kind } : null;
  if (kind === "add") return args.argc > 3 ? { kind, nodes: wordsFrom(args, 3) } : null;
  if (kind === "remove" || kind === "remove-anyway")
    return args.argc > 3 ? { kind: "remove", nodes: wordsFrom(args, 3), isForced: kind === "remove-anyway" } : null;
  if (kind === "replicas" || kind === "replicas-anyway") {
    const copies = Number(args.latin1(3));
    const isValid = args.argc === 4 && (copies === 3 || copies === 5);
    return isValid ? { kind: "replicas", copies, isForced: kind !== "replicas" } : null;
  }
  if (kind !== "move" || args.argc < 6) return null;
  const [first, last] = [args.latin1(3), args.latin1(4)].map((slot) => (/^\d{1,5}$/.test(slot) ? Number(slot) : -1));
  return { kind, first: first ?? -1, last: last ?? -1, nodes: wordsFrom(args, 5) };
}

const moves: Handler = (args) => {
  const command = moveCommand(args);
  return command === null ? SYNTAX : order(command);
};

const REPLICA = [
  ...keylessEntries("server", flags(...ADMIN, "no_multi"), [
    [
      "replica|accept-loss",
      2,
      "0.1.0",
      "Accepts the loss of data that two replicas have lost. This replica votes again.",
      () => acceptLoss,
    ],
    ["replica|drain", 4, "0.1.0", "Drains a node, or ends that: clients use a drained node last.", drain],
    [
      "replica|largest",
      2,
      "0.9.0",
      "Returns the bytes that the largest value of the cluster takes in a store.",
      () => largest,
      VARYING,
    ],
    ["replica|learner", 3, "0.1.0", "Makes this node a learner, which does not vote, or a voter again.", learner],
    [
      "replica|load",
      2,
      "0.11.0",
      "Returns the users and prefixes that cause the load of all nodes, as JSON.",
      load,
      { ...VARYING, ...FILTERED },
    ],
    ["replica|map", 2, "0.1.0", "Returns the cluster map, as JSON.", () => map, VARYING],
    [
      "replica|facts",
      2,
      "0.10.0",
      "Returns the name, the nodes and the first placement of the cluster, as JSON.",
      () => facts,
      VARYING,
    ],
    ["replica|moves", -3, "0.2.0", "Changes which nodes hold which slots.", moves],
    ["replica|replace", 4, "0.2.0", "Lets a new node take the place of another one.", replace],
    [
      "replica|restart",
      2,
      "0.5.0",
      "Stops the node with exit code 75, so that its supervisor starts it again.",
      () => restart,
    ],
    ["replica|status", -2, "0.1.0", "Returns the state of this replica or another one, as JSON.", status, VARYING],
    ["replica|verify", 2, "0.1.0", "Compares all data with the other replicas now.", () => verify, VARYING],
    ...BACKUP_ENTRIES,
    RESTORE_ENTRY,
  ]),
  ...keylessEntries("server", ANY_TIME, [help("replica", "0.1.0")]),
];

export const REPLICA_COMMANDS = keylessEntries("server", flags(), [
  ["replica", -2, "0.1.0", "Commands about this replica.", null, { subcommands: REPLICA }],
]);
