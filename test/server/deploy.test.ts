// Goal: the files in deploy/ fit the product: the dashboard shows metrics that exist, and a node accepts the configuration
// for Kubernetes, with the ports and paths that the manifests name. Method: the files' own text, a node's /metrics page, and
// promtool where it is installed.
import { spawnSync } from "node:child_process";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { parse, parseAllDocuments, stringify } from "yaml";
import { loadConfig } from "../../src/config/index.ts";
import { startHttpNode } from "./http/http-harness.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { parseConfig } from "../../src/config/config.ts";
import { checkHost } from "../../src/server/http/access.ts";

const DEPLOY = fileURLToPath(new URL("../../deploy/", import.meta.url));
const hasPromtool = spawnSync("promtool", ["--version"]).status === 0;

interface Dashboard {
  readonly panels: readonly { readonly title: string; readonly targets?: readonly { readonly expr: string }[] }[];
}

describe("the dashboard", () => {
  const { panels } = JSON.parse(readFileSync(`${DEPLOY}grafana.json`, "utf8")) as Dashboard;
  const expressions = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));

  it("shows only metrics that a node reports", async () => {
    const { port } = await startHttpNode();
    const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    const names = [...new Set(expressions.flatMap((text) => text.match(/\b(?:plogdb|process)_\w+/g) ?? []))];
    expect(names.length).toBeGreaterThan(15);
    expect(names).toEqual(expect.arrayContaining(["plogdb_problem", "plogdb_ready", "plogdb_node_intents"]));
    const isReported = (name: string): boolean =>
      page.includes(`# TYPE ${name} `) || page.includes(`# TYPE ${name.replace(/_(?:bucket|count)$/, "")} histogram`);
    expect(names.filter((name) => !isReported(name))).toEqual([]);
  });

  it.runIf(hasPromtool)("has expressions that Prometheus understands", () => {
    const rules = expressions.map((expr, at) => {
      return {
        record: `r${at}`,
        expr: expr.replaceAll("$__rate_interval", "1m").replaceAll("$instance", ".*"),
      };
    });
    const dir = temporaryDirectory();
    writeFileSync(join(dir, "rules.yaml"), stringify({ groups: [{ name: "dashboard", rules }] }));
    const { status, stderr } = spawnSync("promtool", ["check", "rules", join(dir, "rules.yaml")], { encoding: "utf8" });
    expect(status, stderr).toBe(0);
  });
});

describe("the alerts", () => {
  const file = `${DEPLOY}alerts.yaml`;

  it("use only metrics that a node reports", async () => {
    const { port } = await startHttpNode();
    const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    const names = readFileSync(file, "utf8").match(/\bplogdb_\w+/g) ?? [];
    expect(names.length).toBeGreaterThan(5);
    expect(names.filter((name) => !page.includes(`# TYPE ${name} `))).toEqual([]);
  });

  const LIVES = { runs: ["1x40", "1x40"], dies: ["1x4 0x35", "1x4 stale"], vanishes: ["1x4 stale", "1x4 stale"] };
  const cluster = (job: string, name: string, ...lives: (keyof typeof LIVES)[]) =>
    lives.flatMap((life, at) => {
      const [labels, [up, values]] = [`job="${job}",instance="${name}-${at}"`, LIVES[life]];
      const own = [`plogdb_build_info{${labels}}`, `plogdb_cluster_info{${labels},name="${name}"}`];
      return [{ series: `up{${labels}}`, values: up }, ...own.map((series) => ({ series, values }))];
    });
  const healthy = cluster("pods", "a", "runs", "runs", "runs", "runs", "runs");
  const problem = (labels: string) => [...healthy, { series: `plogdb_problem{${labels}}`, values: "1x40" }];

  const backups = (...hours: number[]) => [
    ...healthy,
    ...hours.map((age, at) => ({
      series: `plogdb_backup_age_seconds{job="pods",instance="a-${at}"}`,
      values: `${age * 3600}x40`,
    })),
  ];

  it.runIf(hasPromtool).each([
    ["one node has missed a backup", backups(2, 2, 50), []],
    ["backups have stopped", backups(27, 27, 50), ["BackupMissing"]],
    ["another program dies", [...healthy, { series: 'up{job="pods",instance="x"}', values: "0x40" }], []],
    ["a pod gets a new address", cluster("pods", "a", "runs", "runs", "runs", "vanishes"), []],
    ["one node dies", cluster("pods", "a", "runs", "runs", "dies"), ["NodeDown"]],
    ["two nodes die", cluster("pods", "a", "runs", "dies", "dies"), ["NodeDown", "NoMajority"]],
    ["all pods vanish", cluster("plogdb", "a", "vanishes", "vanishes", "vanishes"), ["NoNodes", "ClusterGone"]],
    [
      "one of two clusters dies",
      [...healthy, ...cluster("pods", "b", "dies", "dies", "vanishes")],
      ["NodeDown", "ClusterGone"],
    ],
    ["a node lacks a majority", problem('kind="no-majority",severity="critical"'), ["CriticalProblem"]],
    ["a node is full", problem('kind="full",severity="critical"'), ["Full"]],
    ["a node has a warning", problem('kind="clock",severity="warning"'), ["Problem"]],
  ])("are the right ones when %s", (_, series, alerts) => {
    const samples = alerts.map((name) => ({ labels: `{alertname="Plogdb${name}"}`, value: 1 }));
    const check = {
      expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
      eval_time: "20m",
      exp_samples: samples,
    };
    const tests = [{ interval: "1m", input_series: series, promql_expr_test: [check] }];
    const path = join(temporaryDirectory(), "test.yaml");
    writeFileSync(path, JSON.stringify({ rule_files: [file], tests }));
    const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", path], { encoding: "utf8" });
    expect(status, stdout + stderr).toBe(0);
  });
});

interface Port {
  readonly name: string;
  readonly containerPort: number;
}

interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data: Readonly<Record<string, string>>;
  readonly spec: {
    readonly replicas: number;
    readonly serviceName: string;
    readonly template: { readonly spec: { readonly containers: readonly { readonly ports: readonly Port[] }[] } };
  };
}

describe("the manifests for Kubernetes", () => {
  const manifests = parseAllDocuments(readFileSync(`${DEPLOY}kubernetes.yaml`, "utf8")).map((one) => {
    expect(one.errors).toEqual([]);
    return one.toJS() as Manifest;
  });
  const of = (kind: string): Manifest => {
    const found = manifests.find((one) => one.kind === kind);
    if (found === undefined) throw new Error(`there is no ${kind}`);
    return found;
  };

  it("keep the pods on different machines, and give them a place for temporary files", () => {
    const apart = {
      topologyKey: "kubernetes.io/hostname",
      labelSelector: { matchLabels: { "app.kubernetes.io/name": "plogdb" } },
    };
    expect(of("StatefulSet").spec.template.spec).toMatchObject({
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } },
      containers: [{ volumeMounts: expect.arrayContaining([{ name: "temporary", mountPath: "/tmp" }]) as unknown }],
      volumes: expect.arrayContaining([{ name: "temporary", emptyDir: {} }]) as unknown,
    });
  });

  it("wait for a node by its readiness, kill one that hangs, and let clients reach the Sentinels", () => {
    const [container] = of("StatefulSet").spec.template.spec.containers;
    expect(container).not.toHaveProperty("lifecycle");
    expect(container).toMatchObject({
      readinessProbe: { httpGet: { path: "/readyz?settled" } },
      livenessProbe: { terminationGracePeriodSeconds: 1 },
    });
    expect(JSON.stringify(of("NetworkPolicy"))).toContain('{"port":"sentinel"}');
  });

  it.each(["\n", "\r"])("let HTTP clients use the names of pods, and no others (line end %j)", (end) => {
    const text = (of("ConfigMap").data["plogdb.yaml"] ?? "").replaceAll("\n", end);
    const config = parseConfig(text, "plogdb.yaml", {}, {});
    const ask = (domain: string) => () => checkHost({ config }, { host: `plogdb-0.plogdb-nodes${domain}:7201` });
    for (const domain of ["", ".plogdb.svc", ".plogdb.svc.cluster.local."]) expect(ask(domain)).not.toThrow();
    expect(ask(".plogdb.svc.example")).toThrow("without TLS");
  });

  it("configure each pod as a node, with its own address and ports", () => {
    const dir = temporaryDirectory();
    const file = join(dir, "plogdb.yaml");
    writeFileSync(file, of("ConfigMap").data["plogdb.yaml"] ?? "");
    const { metadata, spec } = of("StatefulSet");
    const ports = Object.fromEntries(
      (spec.template.spec.containers[0]?.ports ?? []).map(({ name, containerPort }) => [name, containerPort]),
    );
    for (let pod = 0; pod < spec.replicas; pod++) {
      const name = `${metadata.name}-${pod}`;
      const config = loadConfig(file, { PLOGDB_NODE: name }, {});
      expect(config.sentinelPort).toBe(ports.sentinel);
      expect(config.probes?.port).toBe(ports.probes);
      expect(config.nodes).toHaveLength(spec.replicas);
      expect(config.nodes.find(({ id }) => id === config.nodeId)).toMatchObject({
        id: name,
        peer: { host: `${name}.${spec.serviceName}`, port: ports.peer },
        client: { host: `${name}.${spec.serviceName}.plogdb.svc`, port: ports.redis },
      });
      expect([config.listen.port, config.peer.port, config.http?.port]).toEqual([ports.redis, ports.peer, ports.http]);
    }
  });
});

it("the image's check of the engine runs as it is written", () => {
  const [, program = ""] = /node -e '(.*)'/.exec(readFileSync(`${DEPLOY}Containerfile`, "utf8")) ?? [];
  const dir = temporaryDirectory();
  expect(spawnSync(process.execPath, ["-e", program.replace("/tmp/check", dir)], { cwd: DEPLOY }).status).toBe(0);
  expect(readdirSync(dir)).toEqual(["volume.plog"]);
});

it("the nodes of the Compose file are published where they tell clients to find them, and only on the loopback", () => {
  const { services } = parse(readFileSync(`${DEPLOY}compose.yaml`, "utf8")) as {
    services: Record<
      string,
      { environment: Record<string, string>; command: string[]; ports: string[]; volumes: string[] }
    >;
  };
  expect(Object.keys(services)).toEqual(["n1", "n2", "n3"]);
  const image = temporaryDirectory();
  copyFileSync(`${DEPLOY}compose-node.yaml`, join(image, "compose-node.yaml"));
  const [, writeFiles = ""] =
    /^RUN (.*compose-node.*)$/m.exec(readFileSync(`${DEPLOY}compose.Containerfile`, "utf8")) ?? [];
  expect(spawnSync("sh", ["-c", writeFiles], { cwd: image }).status).toBe(0);
  for (const [name, { environment, command, ports, volumes }] of Object.entries(services)) {
    const file = join(image, command.at(-1) ?? "");
    const { nodeId, nodes, listen, peer, data, sentinelPort } = loadConfig(file, environment, {});
    const own = nodes.find(({ id }) => id === nodeId);
    expect(own?.peer).toEqual({ host: name, port: peer.port });
    expect(ports).toContain(`${own?.client.host}:${own?.client.port}:${listen.port}`);
    expect(ports).toContain(`${own?.client.host}:${sentinelPort}:${sentinelPort}`);
    expect(ports.filter((port) => !port.startsWith("127.0.0.1:"))).toEqual([]);
    expect(volumes).toEqual([`${name}:${data.join()}`]);
  }
});
