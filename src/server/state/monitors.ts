/** Shows commands to the connections that sent MONITOR. */
import { clientBytes, type Key } from "../../base/key.ts";
import { packedBytesOf } from "../../buffers/kept-buffers.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import { monitorText } from "../../redis/plans/monitor-line.ts";
import { type Arguments, TextArguments } from "../../redis/resp/stored-arguments.ts";
import type { AnyClientFacts, ClientFacts } from "./client.ts";
import type { ServerContext } from "./server-context.ts";
import { keyAt } from "../../redis/plans/arguments.ts";
import type { User } from "./users.ts";

type Monitored = Pick<ServerContext, "monitors" | "counters">;

/** Shows a command to the monitors, unless it is for operators or can contain a password. */
export function showMonitors(client: ClientFacts, args: Arguments, command: Command, server: Monitored): void {
  const { flags, name } = command.spec;
  if (flags.includes("admin") || name === "auth" || name === "hello") return;
  // The arguments of a script, or a pattern of SORT, can be about any keys.
  const isPlain = command.rule.keys.length > 0 && !flags.includes("movablekeys");
  const isFor = (viewer: User): boolean =>
    viewer === client.user ||
    (isPlain && command.keyIndexes(args).every((at) => viewer.rights.mayRead(keyAt(args, at, client))));
  sendToMonitors(server, client.database, client.remoteAddress, monitorText(args), isFor);
}

/** Shows the last request of HTTP or of the library by its name and its keys. One without keys can be about any. */
export function showRequest(client: AnyClientFacts, keys: readonly Key[], server: Monitored): void {
  const isFor = (viewer: User): boolean =>
    viewer === client.user || (keys.length > 0 && keys.every((key) => viewer.rights.mayRead(key)));
  const text = monitorText(new TextArguments([client.lastCommand, ...keys.map((key) => clientBytes(key))]));
  sendToMonitors(server, client.database, client.remoteAddress, text, isFor);
}

/** A monitor that reads too slowly is closed. `isFor` decides for users who may not read everything. */
export function sendToMonitors(
  { monitors, counters }: Monitored,
  database: number,
  from: string,
  text: string,
  isFor: (viewer: User) => boolean = () => false,
): void {
  const line = packedBytesOf(`+${(Date.now() / 1000).toFixed(6)} [${database} ${from}] ${text}\r\n`, "latin1");
  for (const one of monitors) {
    const { user } = one;
    if (user !== null && (user.rights.seesAll || isFor(user)) && !one.push(line)) counters.monitorLinesDropped++;
  }
}
