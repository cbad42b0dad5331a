// A client behind a balancer, and after a freeze. It runs on virtual time, against scripted nodes.
import { expect, it } from "vitest";
import { ClientBackend } from "../../../src/api/client/client-backend.ts";
import { CLIENT_PROTOCOL, encodeReply, type NodeState, REQUEST_HEAD } from "../../../src/api/client/protocol.ts";
import { Decoder } from "../../../src/api/calls/values.ts";
import type { Clock } from "../../../src/base/clock.ts";
import { userKey } from "../../../src/base/key.ts";
import { DEFAULT_CALL_LIMITS } from "../../../src/executor/limits.ts";
import { encodePieces, FRAME_CLIENT, FRAME_DATA, FrameParser } from "../../../src/net/framing.ts";
import type { Wire, WireSink } from "../../../src/net/sockets.ts";

const BALANCER = { host: "balancer", port: 1 };
const IDS = ["n1", "n2", "n3"];
const KEY = userKey("key");

class World {
  us = 0;
  wallMs = 0;
  /** The node to which the balancer sends new connections. */
  behind = "n1";
  readonly cutOff = new Set<string>();
  /** The node and the name of each call that has arrived. */
  readonly calls: string[] = [];
  readonly #timers = new Set<{ readonly us: number; readonly run: () => void }>();
  readonly #closers = new Set<() => void>();

  readonly clock: Clock = {
    tick: () => Math.floor(this.us / 1000) + 1,
    microseconds: () => this.us,
    wallMs: () => this.wallMs,
    after: (ms, run) => {
      const timer = { us: this.us + ms * 1000, run };
      this.#timers.add(timer);
      return { cancel: () => void this.#timers.delete(timer) };
    },
    defer: (run) => void this.clock.after(0, run),
  };

  /** Lets time pass until the promise has settled. */
  async settle<T>(promise: Promise<T>): Promise<T> {
    const state = { isSettled: false };
    promise.catch(() => undefined).finally(() => (state.isSettled = true));
    for (await new Promise(setImmediate); !state.isSettled; await new Promise(setImmediate)) {
      const next = [...this.#timers].reduce((a, b) => (b.us < a.us ? b : a));
      this.#timers.delete(next);
      this.wallMs += Math.max(0, next.us - this.us) / 1000;
      this.us = Math.max(this.us, next.us);
      next.run();
    }
    return promise;
  }

  sleep(ms: number): Promise<void> {
    return this.settle(new Promise((resolve) => this.clock.after(ms, resolve)));
  }

  /** The client learns of it only in its next turn. */
  closeAll(): void {
    for (const close of this.#closers) close();
  }

  connect(): Promise<ClientBackend> {
    const machine = { clock: this.clock, random: () => 0.5, dial: ({ host }: { host: string }) => this.#dial(host) };
    const hello = { protocol: CLIENT_PROTOCOL, cluster: "test" };
    return this.settle(new ClientBackend(machine, { hello, seeds: [BALANCER], requestMs: 3000 }).connect());
  }

  #dial(host: string): Wire {
    const node = this.behind;
    let sink: WireSink | undefined;
    let isOpen = true;
    const close = (): void => {
      isOpen = false;
      this.clock.after(1, () => sink?.onClosed());
    };
    const send = (kind: number, bytes: Uint8Array): void =>
      void this.clock.after(1, () => sink?.onBytes(Buffer.concat(encodePieces(kind, [bytes]))));
    const onFrame = (kind: number, payload: Uint8Array): boolean => {
      send(kind, kind === FRAME_CLIENT ? payload.slice() : this.#answer(node, Buffer.from(payload)));
      return kind === FRAME_CLIENT || kind === FRAME_DATA;
    };
    const parser = new FrameParser({ onFrame }, 1 << 20);
    this.#closers.add(close);
    if (host === BALANCER.host) this.clock.after(1, () => sink?.onConnected());
    else close();
    return {
      waitingBytes: 0,
      attach: (given) => (sink = given),
      write: (bytes, length) => {
        if (isOpen) parser.push(bytes.subarray(0, length));
      },
      end: close,
      destroy: close,
      judge: () => null,
    };
  }

  #answer(node: string, request: Buffer): Buffer {
    const [name] = new Decoder(request, REQUEST_HEAD, "request").decode() as [string];
    const [id, isReady] = [request.readUInt32LE(0), !this.cutOff.has(node)];
    const nodes = IDS.map((one) => ({ id: one, address: { host: one, port: 1 }, isDrained: false }));
    const routes = name === "hello" ? { version: 1, nodes, ranges: [{ first: 0, last: 16_383, nodes: IDS }] } : null;
    const state: NodeState = {
      node,
      isReady,
      wallMs: 0,
      maxValueBytes: 100,
      routes,
      lineage: "one",
      callLimits: DEFAULT_CALL_LIMITS,
    };
    if (name === "hello" || name === "ping") return encodeReply(id, [false, state]);
    this.calls.push(`${node} ${name}`);
    return encodeReply(
      id,
      isReady ? [false, true] : [true, { kind: "PlogError", code: "NOQUORUM", message: "cut off" }],
    );
  }
}

it("dials a balancer again when its node has no majority", async () => {
  const world = new World();
  const db = await world.connect();
  await world.settle(db.ask("delete", KEY));
  world.cutOff.add("n1");
  await world.sleep(3000); // the balancer has not noticed it yet
  world.behind = "n2";
  await world.sleep(3000);
  await world.settle(db.ask("delete", KEY));
  expect(world.calls).toEqual(["n1 delete", "n2 delete"]);
});

it.each([
  ["a frozen process", 65_000_000],
  ["a machine that has slept, with its steady clock", 0],
])("applies the first write of %s once, although the node has closed the connection", async (_name, steadyUs) => {
  const world = new World();
  const db = await world.connect();
  world.us += steadyUs;
  world.wallMs += 65_000;
  world.closeAll();
  expect(await world.settle(Promise.all([db.ask("delete", KEY), db.ask("expire", KEY, 5)]))).toEqual([true, true]);
  expect(world.calls).toEqual(["n1 delete", "n1 expire"]);
});

it("keeps a connection that has outlasted a freeze", async () => {
  const world = new World();
  const db = await world.connect();
  world.behind = "n2";
  world.wallMs += 65_000;
  await world.settle(db.ask("delete", KEY));
  expect(world.calls).toEqual(["n1 delete"]);
});
