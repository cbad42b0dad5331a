/** Shows commands to the connections that sent MONITOR. */
import type { Command } from "../../redis/plans/command-table.js";
import { monitorText } from "../../redis/plans/monitor-line.js";
import type { Arguments } from "../../redis/resp/stored-arguments.js";
import type { ClientFacts } from "./client.js";
import type { ServerContext } from "./server-context.js";

type Monitored = Pick<ServerContext, "monitors" | "counters">;

/** Shows a command to the monitors, unless it is for operators or can contain a password. */
export function showMonitors(client: ClientFacts, args: Arguments, command: Command, server: Monitored): void {
  const { flags, name } = command.spec;
  if (flags.includes("admin") || name === "auth" || name === "hello") return;
  sendToMonitors(server, client.database, client.remoteAddress, monitorText(args));
}

/** A monitor that reads too slowly misses lines, which are counted. */
export function sendToMonitors({ monitors, counters }: Monitored, database: number, from: string, text: string): void {
  const line = Buffer.from(`+${(Date.now() / 1000).toFixed(6)} [${database} ${from}] ${text}\r\n`, "latin1");
  for (const one of monitors) if (!one.push(line)) counters.monitorLinesDropped++;
}
