// Goal: the files in deploy/ fit the product: the dashboard shows metrics that exist, and a node accepts the configuration
// for Kubernetes, with the ports and paths that the manifests name. Method: the files' own text, a node's /metrics page, and
// promtool where it is installed.
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { parseAllDocuments, stringify } from "yaml";
import { loadConfig } from "../../src/config/index.js";
import { startHttpNode } from "./http/http-harness.js";
import { temporaryDirectory } from "../support/temporary-directory.js";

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

  it.runIf(hasPromtool)("are valid for Prometheus", () => {
    const { status, stderr } = spawnSync("promtool", ["check", "rules", file], { encoding: "utf8" });
    expect(status, stderr).toBe(0);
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
