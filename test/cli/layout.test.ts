// Goal: the directory of a local cluster follows its plan, and a later start keeps everything that exists. Method:
// temporary directories, no processes.
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { lockDirectory } from "../../src/cli/local/directory-lock.ts";
import { CommandError, EXIT, exitCodeOf } from "../../src/tools/common/exit.ts";
import { planCluster, writeConfigs } from "../../src/cli/local/layout.ts";
import { checkPorts } from "../../src/cli/local/ports.ts";
import { OpenError } from "../../src/services/common/open-error.ts";
import { ConfigError, loadConfig } from "../../src/config/index.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

let directory = "";
beforeEach(() => {
  directory = temporaryDirectory();
});

/** The exit code and message of a refusal. */
function refusal(act: () => unknown): { readonly exitCode: number; readonly message: string } {
  try {
    act();
  } catch (error) {
    if (error instanceof Error) return { exitCode: exitCodeOf(error), message: error.message };
  }
  throw new Error("nothing was refused");
}

describe("the plan", () => {
  it("puts clients at P+1, peers at P+101, http at P+201 and so on", () => {
    const { nodes } = planCluster(directory, 3, 7000);
    expect(nodes.map((node) => [node.id, node.clientPort, node.peerPort, node.httpPort])).toEqual([
      ["n1", 7001, 7101, 7201],
      ["n2", 7002, 7102, 7202],
      ["n3", 7003, 7103, 7203],
    ]);
  });

  it("gives nodes of several groups a second port, for cluster clients at P+51", () => {
    const portsOf = (count: number): unknown[] =>
      planCluster(directory, count, 7000).nodes.map(({ clusterClientPort }) => clusterClientPort);
    expect(portsOf(3)).toEqual([null, null, null]);
    expect(portsOf(6)).toEqual([7051, 7052, 7053, 7054, 7055, 7056]);
  });

  it.each([0, 2, 4, 17, -1, 1.5])("refuses %d nodes as a usage error", (count) => {
    expect(refusal(() => planCluster(directory, count, 7000))).toMatchObject({ exitCode: EXIT.usage });
  });

  it("refuses ports that do not exist", () => {
    expect(refusal(() => planCluster(directory, 3, 65_400)).message).toMatch(/use a number from 0 to 65332/);
  });
});

describe("the configuration files", () => {
  it("are complete, consistent, and readable only for their owner", () => {
    const plan = planCluster(directory, 3, 7000);
    writeConfigs(plan, "64MiB");
    const configs = plan.nodes.map((node) => loadConfig(node.configFile, {}, {}));
    expect(configs.map((config) => [config.nodeId, config.replica])).toEqual([
      ["n1", 0],
      ["n2", 1],
      ["n3", 2],
    ]);
    for (const config of configs) {
      expect(config.nodes).toEqual(configs[0]?.nodes);
      expect(config.storage).toMatchObject({ sizeBytes: 64 * 2 ** 20, durability: "flush" });
      expect(config.data).toEqual([join(directory, config.nodeId, "store")]);
    }
    expect(statSync(plan.nodes[0]?.configFile ?? "").mode & 0o777).toBe(0o600);
  });

  it("keep or lack the port for cluster clients, as the cluster was made", () => {
    const portsIn = (file: string): unknown[] =>
      loadConfig(file, {}, {}).nodes.map(({ clusterClientPort }) => clusterClientPort);
    const plan = planCluster(directory, 6, 7000);
    writeConfigs(plan, "64MiB");
    writeConfigs(planCluster(directory, 6, 8000), undefined);
    const [first = "", ...others] = plan.nodes.map(({ configFile }) => configFile);
    expect(portsIn(first)).toEqual([8051, 8052, 8053, 8054, 8055, 8056]);
    for (const file of [first, ...others]) {
      writeFileSync(file, readFileSync(file, "utf8").replaceAll(/clusterClientPort: \d+, /g, ""));
    }
    writeConfigs(planCluster(directory, 6, 7000), undefined);
    for (const file of [first, ...others]) expect(portsIn(file)).toEqual(new Array(6).fill(undefined));
  });

  it("keep a port for cluster clients that a user gave to a cluster of one group", () => {
    const [node] = planCluster(directory, 1, 7000).nodes;
    const file = node?.configFile ?? "";
    writeConfigs(planCluster(directory, 1, 7000), "64MiB");
    writeFileSync(file, readFileSync(file, "utf8").replace("zone: a", "clusterClientPort: 7051, zone: a"));
    writeConfigs(planCluster(directory, 1, 8000), undefined);
    expect(loadConfig(file, {}, {}).nodes[0]?.clusterClientPort).toBe(8051);
  });

  it("keep manual changes; the next start changes only addresses", () => {
    writeConfigs(planCluster(directory, 1, 7000), "64MiB");
    const file = join(directory, "n1", "plogdb.yaml");
    const edited = `${readFileSync(file, "utf8").replace("durability: flush", "durability: none")}timeouts: { requestMs: 700 } # mine\n`;
    writeFileSync(file, edited);
    writeConfigs(planCluster(directory, 1, 7000), undefined);
    expect(loadConfig(file, {}, {}).timeouts.requestMs).toBe(700);
    writeConfigs(planCluster(directory, 1, 8000), undefined);
    const config = loadConfig(file, {}, {});
    expect(config).toMatchObject({
      listen: { port: 8001 },
      timeouts: { requestMs: 700 },
      storage: { durability: "none" },
    });
    expect(config.nodes[0]).toMatchObject({ peer: { port: 8101 }, client: { port: 8001 } });
    expect(readFileSync(file, "utf8")).toContain("# mine");
  });

  it("are not reused for another number of nodes", () => {
    writeConfigs(planCluster(directory, 3, 7000), "64MiB");
    const error = refusal(() => writeConfigs(planCluster(directory, 5, 7000), undefined));
    expect(error).toMatchObject({ exitCode: EXIT.data });
    expect(error.message).toMatch(/holds a cluster of the nodes n1, n2, n3; .* --nodes 3/);
  });

  it("take a larger size, and refuse a smaller one", () => {
    writeConfigs(planCluster(directory, 1, 7000), "64MiB");
    const file = join(directory, "n1", "plogdb.yaml");
    writeConfigs(planCluster(directory, 1, 7000), "128MiB");
    expect(loadConfig(file, {}, {}).storage.sizeBytes).toBe(128 * 2 ** 20);
    const error = refusal(() => writeConfigs(planCluster(directory, 1, 7000), "64MiB"));
    expect(error).toMatchObject({ exitCode: EXIT.usage });
    expect(error.message).toMatch(/128MiB, which can only grow/);
    expect(loadConfig(file, {}, {}).storage.sizeBytes).toBe(128 * 2 ** 20);
  });

  it("are refused with file and line if they are invalid", () => {
    writeConfigs(planCluster(directory, 1, 7000), "64MiB");
    const file = join(directory, "n1", "plogdb.yaml");
    writeFileSync(file, readFileSync(file, "utf8").replace("node: n1", "node: [n1"));
    expect(() => writeConfigs(planCluster(directory, 1, 7000), undefined)).toThrow(ConfigError);
  });

  it("are not written for an invalid size, or without enough free space", () => {
    expect(refusal(() => writeConfigs(planCluster(directory, 1, 7000), "big"))).toMatchObject({ exitCode: EXIT.usage });
    expect(refusal(() => writeConfigs(planCluster(directory, 1, 7000), "1MiB")).message).toMatch(/use at least 16MiB/);
    const error = refusal(() => writeConfigs(planCluster(directory, 3, 7000), "2000TiB"));
    expect(error).toMatchObject({ exitCode: EXIT.io });
    expect(error.message).toMatch(/free; 3 volumes of .* need .*: use a smaller --size/);
  });
});

describe("ports", () => {
  it("in use are named, with their purpose and a remedy", async () => {
    const server = createServer();
    const port = await new Promise<number>((resolve) => {
      server.listen(0, "127.0.0.1", () => {
        const address = server.address();
        resolve(typeof address === "object" && address !== null ? address.port : 0);
      });
    });
    const check = checkPorts(planCluster(directory, 1, port - 101));
    await expect(check).rejects.toThrow(new RegExp(`port ${port} \\(peers of n1\\) is in use[^]*--base-port`));
    await expect(check).rejects.toMatchObject({ exitCode: EXIT.usage });
    server.close();
  });
});

describe("a directory", () => {
  it("is released, and a file of a process that has ended does not lock it", () => {
    lockDirectory(directory)();
    writeFileSync(join(directory, "cluster.pid"), "999999999\n");
    lockDirectory(directory)();
    writeFileSync(join(directory, "cluster.pid"), `${process.ppid}\n`); // alive, but not a cluster
    lockDirectory(directory)();
  });

  it("belongs to the process that wrote it, not to a later one with the same id", () => {
    const stat = readFileSync(`/proc/${process.ppid}/stat`, "utf8");
    const start = stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19] ?? "";
    const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
    const file = join(directory, "cluster.pid");
    writeFileSync(file, `${process.ppid} ${boot}:${start}\n`);
    expect(() => lockDirectory(directory)).toThrow(`process ${process.ppid}`);
    writeFileSync(file, `${process.ppid} ${boot}:${Number(start) - 1}\n`);
    lockDirectory(directory)();
  });
});

describe("exit codes", () => {
  it("follow from the kind of error", () => {
    const system = (code: string): Error => Object.assign(new Error(code), { code, syscall: "open" });
    expect(exitCodeOf(new CommandError(EXIT.data, ""))).toBe(3);
    expect(exitCodeOf(new ConfigError([]))).toBe(2);
    expect(exitCodeOf(system("EADDRINUSE"))).toBe(2);
    expect(exitCodeOf(system("EACCES"))).toBe(4);
    expect(exitCodeOf(new OpenError("DAMAGED", ""))).toBe(3);
    expect(exitCodeOf(new OpenError("LOCKED", ""))).toBe(3);
    expect(exitCodeOf(new OpenError("IO", ""))).toBe(4);
    expect(exitCodeOf(new Error("anything else"))).toBe(1);
    expect(exitCodeOf("text")).toBe(1);
  });
});
