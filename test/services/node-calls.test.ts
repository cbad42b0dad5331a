// Goal: a request to other servers ends once, with the answers of those that answer in time. Method: two nodes whose
// relays call each other, and virtual time.
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { RelayMessage } from "../../src/codec/control.ts";
import { Relay } from "../../src/mesh/relay.ts";
import { type Answering, type Answers, NodeCalls } from "../../src/services/common/node-calls.ts";
import { CLOCK } from "./faked-clock.ts";

const IDS = ["n1", "n2"];
const REQUEST = Buffer.from("question");

function pair(): { readonly asking: NodeCalls; readonly answering: NodeCalls } {
  const relays = IDS.map((id) => new Relay(IDS, id, [IDS]));
  for (const relay of relays) {
    relay.add({
      nodeIds: IDS,
      sendRelay: (peer: number, message: RelayMessage) => {
        relays[peer]?.receive(message);
        return true;
      },
    });
  }
  const [asking, answering] = relays.map((relay) => new NodeCalls(relay, CLOCK, Math.random));
  if (asking === undefined || answering === undefined) throw new Error("there are two nodes");
  return { asking, answering };
}

const texts = (answers: Answers): string[] =>
  [...answers].map(([id, bytes]) => `${id}: ${Buffer.from(bytes).toString()}`);

describe("a request to another server", () => {
  beforeEach(() => {
    vi.useFakeTimers();
  });
  afterEach(() => {
    vi.useRealTimers();
  });

  it("returns its answer", () => {
    const { asking, answering } = pair();
    answering.handle("publish", (request, { answer }) => answer(Buffer.from(`re: ${Buffer.from(request).toString()}`)));
    const ended: string[][] = [];
    asking.ask("publish", ["n2"], REQUEST, 1000, (answers) => ended.push(texts(answers)));
    expect(ended).toEqual([["n2: re: question"]]);
  });

  it("is declined at once by a node without subscribers", () => {
    const ended: string[][] = [];
    pair().asking.ask("publish", ["n2"], REQUEST, 1000, (answers) => ended.push(texts(answers)));
    expect(ended).toEqual([["n2: "]]);
  });

  it("lasts as long as progress is reported, and ends without an answer after a silence", () => {
    const { asking, answering } = pair();
    const reached: Answering[] = [];
    answering.handle("flush", (_request, one) => reached.push(one));
    const ended: string[][] = [];
    asking.ask("flush", ["n2"], REQUEST, 1000, (answers) => ended.push(texts(answers)));
    for (let i = 0; i < 5; i++) {
      vi.advanceTimersByTime(800);
      reached[0]?.progress();
    }
    expect(ended).toEqual([]);
    vi.advanceTimersByTime(1200);
    expect(ended).toEqual([[]]);
    reached[0]?.answer(REQUEST); // too late
    expect(ended).toEqual([[]]);
    expect(vi.getTimerCount()).toBe(0);
  });

  it("ends when its node closes", () => {
    const { asking, answering } = pair();
    answering.handle("flush", () => undefined);
    const ended: string[][] = [];
    asking.ask("flush", ["n2"], REQUEST, 1000, (answers) => ended.push(texts(answers)));
    asking.close();
    expect(ended).toEqual([[]]);
  });
});
