// What callers and their tracers get: Buffers, and a span for each call, run and watched state.
import { AsyncLocalStorage } from "node:async_hooks";
import { tracingChannel } from "node:diagnostics_channel";
import { expect, onTestFinished } from "vitest";
import type { CallTrace } from "../../../src/index.ts";
import { onNodeAndClient } from "./node-and-client.ts";

onNodeAndClient("keys and values are Buffers with memory of their own", async ({ db }) => {
  await Promise.all([db.hash("h").set("v", "v"), db.list("l").push("v"), db.set("v", "v")]);
  const [entry] = await db.range({ prefix: "v" }).toArray();
  const watch = db.watch("v");
  const all = [
    await db.get("v"),
    ...(await db.getMany(["v", "v"])),
    await db.transaction((tx) => tx.get("v")),
    ...[entry?.key, entry?.value, (await watch.next()).value?.value],
    ...(await db.hash("h").entries()).flat(),
    await db.list("l").pop(),
  ];
  watch.close();
  for (const bytes of all) expect([String(bytes), bytes?.buffer.byteLength]).toEqual(["v", 1]);
});

onNodeAndClient("the spans of a transaction have its runs, and these their calls", async ({ db, other }) => {
  const channel = tracingChannel<CallTrace, string>("plogdb");
  const path = new AsyncLocalStorage<string>();
  const spans: string[] = [];
  const failed: string[] = [];
  channel.start.bindStore(path, ({ operation, key, run }) => {
    const span = `${path.getStore() ?? ""}/${[operation, key, run].filter((part) => part !== undefined).join(" ")}`;
    spans.push(span);
    return span;
  });
  const onError = (trace: unknown): void => void failed.push((trace as CallTrace).operation);
  channel.error.subscribe(onError);
  onTestFinished(() => {
    channel.start.unbindStore(path);
    channel.error.unsubscribe(onError);
  });
  let runs = 0;
  await db.transaction(async (tx) => {
    await db.view({ prefix: "w", encoding: "text" }).in(tx).get("arm");
    if (++runs === 1) await other.set("warm", "changed");
    else await tx.hash("warm").size().catch(String);
    await tx.set("result", "v");
  });
  for (const watch of [db.watch("warm"), db.watch({ prefix: "wa", initial: true })]) {
    await watch.next();
    watch.close();
  }
  expect(spans.map((span) => span.replace("/transaction/transaction.", ""))).toEqual([
    "/transaction",
    ...["run 1", "run 1/getWithVersion warm 1", "run 1/set warm", "run 1/set result 1"],
    ...["run 2", "run 2/getWithVersion warm 2", "run 2/hash.size warm 2", "run 2/set result 2"],
    ...["/watch warm", "/watch wa"],
  ]);
  expect(failed).toEqual(["hash.size"]);
});
