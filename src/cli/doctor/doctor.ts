/**
 * `plogdb doctor`: which properties of this machine will cause trouble, and what to change. Without a configuration it
 * judges the machine and a directory with the defaults.
 */
import { ConfigError, loadConfig, type ServerConfig } from "../../config/index.ts";
import { checkConfig } from "../../server/index.ts";
import { OpenError } from "../../services/common/open-error.ts";
import { accessOf, type AdminOptions } from "../../tools/common/access.ts";
import { EXIT, type ExitCode } from "../../tools/common/exit.ts";
import { type Output, table } from "../../tools/common/output.ts";
import { checkDisk } from "./disk.ts";
import { type Finding, note, ok, problem } from "./finding.ts";
import { checkCertificates, checkRunningNode } from "./health.ts";
import { checkMachine } from "./machine.ts";
import { workerConfigs } from "../../config/workers.ts";
import { defaultCache } from "../../config/cache-size.ts";
import { judgeSizes, type Sizes } from "./sizes.ts";

export interface DoctorOptions extends Omit<AdminOptions, "config"> {
  readonly config?: string;
  readonly dir: string;
}

/** The part of a configuration that the checks need. */
interface Judged extends Sizes {
  readonly storage: Pick<ServerConfig["storage"], "durability"> & Sizes["storage"];
  readonly limits: Pick<ServerConfig["limits"], "maxClients">;
}

const MIB = 2 ** 20;
const DEFAULTS: Omit<Judged, "data"> = {
  storage: { sizeBytes: 4096 * MIB, durability: "flush", ...defaultCache({ kind: "server", nodes: 1, workers: 1 }) },
  nodes: [],
  limits: { maxClients: 10_000 },
};

/** Exit code 1 if there is a problem. */
export async function doctor({ config, dir, ...login }: DoctorOptions, output: Output): Promise<ExitCode> {
  const findings: Finding[] = [];
  let judged: Judged = { data: [dir], ...DEFAULTS };
  if (config !== undefined) {
    try {
      const loaded = loadConfig(config, process.env, {});
      judged = loaded;
      checkConfig(loaded);
      findings.push(ok("configuration", `${config} is valid`), ...checkClientPorts(loaded));
      findings.push(...checkCertificates(loaded));
      const access = accessOf({ ...login, config });
      for (const node of workerConfigs(loaded)) findings.push(...(await checkRunningNode(node, access)));
    } catch (error) {
      if (!(error instanceof ConfigError || error instanceof OpenError)) throw error;
      const action = error instanceof ConfigError ? "correct the file; the checks below use the defaults" : "";
      findings.push(problem("configuration", error.message, action));
    }
  }
  const { data, storage, limits } = judged;
  findings.push(...judgeSizes(judged), ...checkMachine(limits.maxClients));
  for (const path of data) {
    findings.push(...(await checkDisk(path, storage.sizeBytes / data.length, storage.durability)));
  }
  report(findings, output);
  return findings.some(({ level }) => level === "problem") ? EXIT.failed : EXIT.ok;
}

/** Returns a note if the cluster has several masters and some nodes have no separate port for cluster clients. */
export function checkClientPorts({
  nodes,
  placement,
  masters,
}: Pick<ServerConfig, "nodes" | "placement" | "masters">): readonly Finding[] {
  const without = nodes.filter(({ clusterClientPort }) => clusterClientPort === undefined).map(({ id }) => id);
  if ((placement.groups.length === 1 && masters !== "all") || without.length === 0) return [];
  const text = `SCAN, KEYS and DBSIZE of ${without.join(", ")} show a cluster client each key at every master`;
  return [note("client ports", text, "add clusterClientPort to every node, if cluster clients list keys")];
}

function report(findings: readonly Finding[], output: Output): void {
  for (const finding of findings) output.event("finding", { ...finding });
  const rows = findings.map(({ about, level, text, action }) => [
    level,
    about,
    action === "" ? text : `${text}. ${action.charAt(0).toUpperCase()}${action.slice(1)}`,
  ]);
  for (const line of table(rows)) output.line(line);
  const count = findings.filter(({ level }) => level === "problem").length;
  output.line("");
  output.line(count === 0 ? "no problems" : `${count} ${count === 1 ? "problem" : "problems"}`);
}
