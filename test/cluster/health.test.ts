// Goal: operators learn of certificates that end, of a log that cannot be written and of full stores, and no refused write
// is reported as unknown. Method: real processes and the command line.
import { existsSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { askNode } from "../../src/tools/common/node-client.ts";
import { canMakeCertificates, Certificates } from "../support/certificates.mjs";
import { Cluster, type ClusterNode, runCommand, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { RespFailure } from "../support/resp.mjs";

const storage = "{ size: 64MiB }";

function logs(node: ClusterNode, text: string) {
  return until(`the log has "${text}"`, () => node.describe().includes(text));
}

it.runIf(canMakeCertificates)(
  "warns of a certificate's end, and refuses one that peers would refuse",
  { tags: "slow" },
  () =>
    withCluster({ nodes: 1, tls: true, storage }, async (cluster) => {
      const node = cluster.node(0);
      const made = new Certificates(cluster.dir);
      const run = (...words: string[]) => runCommand([...words, "--config", node.plan.configFile], cluster.dir);
      const renew = async (by: string, days: number, id: string, line: string) => {
        made.certificate("n1", by, { days, subject: `/O=test/CN=${id}` });
        process.kill(Number((await node.info()).get("process_id")), "SIGHUP");
        await logs(node, line);
      };
      await renew("ca", 2, "n1", '"problem":"certificate-expires"');
      expect((await run("cluster", "status")).stdout).toMatch(/peerTls.cert of n1 expires on .*\n.*Renew/);
      made.authority("other");
      await renew("other", 30, "n1", "not applied: peerTls.cert: no authority");
      await renew("ca", 30, "n2", "is not O=test, CN=n1");
      await renew("ca", 0, "n1", "not applied: tls.cert: the certificate expired");
      expect((await run("server", "--check")).exitCode).toBe(2);
      expect((await run("doctor")).stdout).toMatch(/^problem .*expired on/m);
      await node.kill();
      node.spawn();
      await logs(node, '"problem":"certificate-invalid"');
      expect((await fetch(`http://127.0.0.1:${node.plan.httpPort}/readyz`)).status).toBe(503);
    }),
);

it.runIf(existsSync("/dev/full"))("serves although its log cannot be written, and reports that", async () => {
  const enter = ["sh", "-c", 'exec "$@" >/dev/full 2>&1', "sh"];
  const cluster = await Cluster.start({ nodes: 1, storage, hosts: [{ address: "127.0.0.1", enter }] });
  onTestFinished(() => cluster.destroy());
  expect(await cluster.node(0).report(["REPLICA", "STATUS"])).toMatchObject({ problems: [{ kind: "log" }] });
});

it("refuses writes as DISKFULL while the stores fill up, and says what to do", { tags: "slow" }, () =>
  withCluster({ storage }, async (cluster) => {
    const value = "v".repeat(20_000);
    const codes = new Set<unknown>();
    const fill = async (writer: number) => {
      const client = await cluster.node(writer % 3).connect();
      for (let i = 0, refused = 0; refused < 10; i++) {
        const reply = await client.call(["SET", `${writer}:${i}`, value], 60_000);
        const outcome = reply.status === "reply" ? reply.value : reply.status;
        if (outcome === "OK") continue;
        codes.add(outcome instanceof RespFailure ? outcome.prefix : outcome);
        refused++;
      }
      client.close();
    };
    await Promise.all(Array.from({ length: 12 }, (_, writer) => fill(writer)));
    expect([...codes]).toEqual(["DISKFULL"]);
    const status = await runCommand(["cluster", "status", "--config", cluster.node(0).plan.configFile], cluster.dir);
    expect(status.stdout).toMatch(/is full and refuses writes.\n(\w+: .*\n)* +Delete keys/);
    expect(status.exitCode).toBe(1);
  }),
);

it("gives up a long command when its node hangs", { tags: "slow" }, () =>
  withCluster({ nodes: 1, storage }, async (cluster) => {
    const node = cluster.node(0);
    process.kill(Number((await node.info()).get("process_id")), "SIGSTOP");
    const address = { host: "127.0.0.1", port: node.plan.clientPort };
    expect(await askNode(address, ["REPLICA", "VERIFY"], 3_600_000)).toMatchObject({ kind: "silent" });
  }),
);
