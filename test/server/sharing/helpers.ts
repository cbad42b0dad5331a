// Short forms for the tests of several applications on one cluster.
import { expect } from "vitest";
import { until } from "../../support/processes.mjs";
import type { RespClient } from "../../support/resp-client.mjs";
import type { TestCluster } from "../../support/test-cluster.ts";

/** Sends commands that must succeed, and returns the last value. */
export async function run(client: RespClient, ...commands: readonly string[]): Promise<unknown> {
  let value: unknown;
  for (const command of commands) value = await client.must(...command.split(" "));
  return value;
}

export async function connected(
  cluster: TestCluster,
  node: number,
  ...commands: readonly string[]
): Promise<RespClient> {
  const client = cluster.connect(node);
  await run(client, ...commands);
  return client;
}

export async function refuses(client: RespClient, command: string, error: RegExp): Promise<void> {
  expect(await client.ask(...command.split(" ")), command).toEqual({ error: expect.stringMatching(error) });
}

export async function untilBlocked(observer: RespClient, count: number): Promise<void> {
  const line = `blocked_clients:${count}\\r`;
  await until(line, async () => JSON.stringify(await observer.ask("INFO", "clients")).includes(line));
}

export async function request(cluster: TestCluster, login: string, method: string, path: string, body?: object) {
  const response = await fetch(`http://127.0.0.1:${cluster.servers[0]?.http?.port}${path}`, {
    method,
    headers: { authorization: `Basic ${btoa(login)}`, "content-type": "application/json" },
    body: body === undefined ? null : JSON.stringify(body),
  });
  return { status: response.status, text: await response.text() };
}
