// Goal: a run of the tests always ends, and names the test that hung.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { ServerProcess, until } from "./processes.mjs";
import { TestCluster } from "./test-cluster.ts";

function runs(pid: string): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "latin1"));
  } catch {
    return false;
  }
}

it("a process that spins on promises is named and killed, together with its children", async () => {
  const program = `
    const { startWatchdog } = await import("./watchdog.mjs");
    const { spawn } = await import("node:child_process");
    console.log(spawn("sleep", ["600"]).pid);
    startWatchdog()("a test", 500);
    for (;;) await null;`;
  const spinning = new ServerProcess(process.execPath, ["--input-type=module", "-e", program], import.meta.dirname);
  expect(await spinning.exited).toBeNull();
  expect(spinning.stderr).toContain("FAIL a test: hangs");
  await until("its child has ended", () => !runs(spinning.stdout.trim()));
});

it("a killed script leaves neither its servers nor their groups behind", async () => {
  const program = `
    const { ServerProcess } = await import("./processes.mjs");
    const { endWithUs } = await import("./reaper.mjs");
    const { spawn } = await import("node:child_process");
    const group = endWithUs(spawn("sh", ["-c", "sleep 600 & echo $!; wait"], { detached: true }), "group");
    group.stdout.on("data", (pid) => console.log(\`\${new ServerProcess("sleep", ["600"], ".").pid} \${pid}\`));`;
  const script = new ServerProcess(process.execPath, ["--input-type=module", "-e", program], import.meta.dirname);
  await until("it has started both", () => script.stdout.endsWith("\n"));
  const pids = script.stdout.trim().split(" ");
  expect(pids.map(runs)).toEqual([true, true]);
  await script.end("SIGKILL");
  await until("both have ended", () => !pids.some(runs));
});

it("loops that repeat a command end when their node has stopped", async () => {
  const cluster = await TestCluster.start(1);
  const client = cluster.connect(0);
  await cluster.stop(0);
  await expect(cluster.fill(0, [["key", "value"]])).rejects.toThrow("n1 does not run");
  const repeat = async (): Promise<void> => {
    while ((await client.ask("GET", "key")) !== null);
  };
  await expect(repeat()).rejects.toThrow("the connection has ended");
});
