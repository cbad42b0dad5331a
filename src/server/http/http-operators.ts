/** The answers about clients, users, slow commands and recent events. http-cluster.ts has their routes, and checks the rights. */
import { rulesText } from "../../redis/access/rules.ts";
import type { ClusterQueries } from "../../services/monitoring/cluster-queries.ts";
import type {
  ClientsReport,
  EventsReport,
  SlowCommand,
  SlowReport,
  UsersReport,
} from "../../services/monitoring/cluster-report.ts";
import { mergeEvents } from "../../services/monitoring/recent-events.ts";
import { readableName } from "../monitoring/readable-name.ts";
import type { ServerContext } from "../state/server-context.ts";
import { type SlowEntry, visibleWords } from "../state/slow-log.ts";
import type { User } from "../state/users.ts";

const MOST_SLOW_COMMANDS = 200;

interface Call {
  readonly context: ServerContext;
  readonly queries: ClusterQueries;
  readonly user: User;
}

const textOf = (bytes: string): string => Buffer.from(bytes, "latin1").toString();

export async function eventsReport({ queries }: Call): Promise<EventsReport> {
  return { events: mergeEvents(await queries.events()) };
}

export async function clientsReport({ context }: Call): Promise<ClientsReport> {
  const answers = [...(await context.clusterClients.ask({ call: "list" }))].sort(([a], [b]) => a.localeCompare(b));
  return {
    total: answers.reduce((sum, [, { total = 0 }]) => sum + total, 0),
    clients: answers.flatMap(([node, { clients = [] }]) =>
      clients.map((client) => ({ node, ...client, user: client.user && readableName(client.user) })),
    ),
  };
}

/** Without the hashes of passwords, which nobody should read over a shoulder. */
export function usersReport({ context }: Call): Promise<UsersReport> {
  const users = context.users.all.map(({ name, rules, entry }) => ({
    name: readableName(name),
    isConfigured: entry !== null,
    isOn: rules.isOn,
    needsPassword: rules.passwords !== null,
    rules: textOf(rulesText({ ...rules, passwords: [] }).replace(/^\w+ sanitize-payload /, "")),
  }));
  return Promise.resolve({ users });
}

export async function slowReport({ context, user }: Call): Promise<SlowReport> {
  const answers = [...(await context.clusterClients.ask({ call: "slow" }))];
  const shown = (node: string, entry: SlowEntry): SlowCommand => {
    const { id, atSeconds, durationUs, address, clientName } = entry;
    const words = visibleWords(entry, user).map(textOf);
    return { node, id, atMs: atSeconds * 1000, durationUs, words, address, clientName };
  };
  const commands = answers.flatMap(([node, { slow = [] }]) => slow.map((entry) => shown(node, entry)));
  const parts = answers
    .flatMap(([node, { slowGroups = [] }]) =>
      slowGroups.map((group) => ({ ...group, slowest: shown(node, group.slowest) })),
    )
    .toSorted((a, b) => b.slowest.durationUs - a.slowest.durationUs);
  const groups = new Map<string, (typeof parts)[number]>();
  for (const part of parts) {
    const first = groups.get(part.name);
    groups.set(
      part.name,
      first === undefined ? part : { ...first, count: first.count + part.count, sumUs: first.sumUs + part.sumUs },
    );
  }
  return {
    groups: [...groups.values()].map(({ sumUs, ...group }) => ({ ...group, meanUs: Math.round(sumUs / group.count) })),
    nodes: answers.map(([node]) => node).toSorted(),
    slowerThanUs: context.settings.parameters["slowlog-log-slower-than"],
    commands: commands.toSorted((a, b) => b.atMs - a.atMs).slice(0, MOST_SLOW_COMMANDS),
  };
}
