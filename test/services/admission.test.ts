// Goal: an overloaded node gets only as much work as it can complete in time, and waiting clients take turns. Client
// input leaves time in the event loop for other work. Method: arrivals and answers on virtual time, and iterations of
// the real loop.
import { describe, expect, it } from "vitest";
import { SystemClock } from "../../src/node/system-clock.ts";
import { Admission, type Waiter } from "../../src/services/common/admission.ts";
import { Backlog } from "../../src/server/connection/backlog.ts";
import { InputShare } from "../../src/server/state/input-share.ts";
import { ProcessSwitch } from "../../src/sim/process-switch.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";

const MOST = 16_384;
const REQUEST_MS = 3000;
const STEP_US = 1000;

interface Run {
  /** Waiting times of the operations answered in the second half, in ms. */
  readonly longestMs: number;
  readonly perSecond: number;
  /** Arrivals beyond the bound. */
  readonly beyond: number;
  readonly bound: number;
}

/** Simulates arrivals and answers, per millisecond. `answer` gets the number of pending operations. */
function run(
  admission: Admission,
  seconds: number,
  arrive: number,
  answer: (inFlight: number, ms: number) => number,
): Run {
  const queue: number[] = [];
  let [longestMs, answered, beyond] = [0, 0, 0];
  for (let ms = 0; ms < seconds * 1000; ms++) {
    admission.adapt((ms + 1) * STEP_US);
    for (let i = 0; i < arrive; i++) {
      if (admission.inFlight >= admission.bound) beyond++;
      else {
        admission.begin();
        queue.push(ms);
      }
    }
    for (const since of queue.splice(0, answer(queue.length, ms))) {
      admission.end();
      if (ms < seconds * 500) continue;
      answered++;
      longestMs = Math.max(longestMs, ms - since);
    }
  }
  return { longestMs, perSecond: answered / (seconds / 2), beyond, bound: admission.bound };
}

function admissionOf(most: number, maxBytes = 1000, nowUs = () => 0): Admission {
  return new Admission({
    most,
    requestMs: REQUEST_MS,
    maxBytes,
    clock: Object.assign(new SystemClock(), { microseconds: nowUs }),
  });
}

describe("the bound of operations at the node", () => {
  it("is what the node can complete in time, under four times the load", () => {
    const { longestMs, perSecond, beyond } = run(admissionOf(MOST), 10, 20, () => 5);
    expect(perSecond).toBe(5000);
    expect(longestMs).toBeLessThan(REQUEST_MS / 20);
    expect(beyond).toBeGreaterThan(140_000);
  });

  it("rises while more operations at once raise the throughput", () => {
    const everyTwentyMs = (inFlight: number, ms: number): number => (ms % 20 === 0 ? inFlight : 0);
    const { perSecond, bound } = run(admissionOf(MOST), 10, 400, everyTwentyMs);
    expect(bound).toBeGreaterThan(4000);
    expect(perSecond).toBeGreaterThan(200_000);
  });

  it("stays under low load, however slow the answers are", () => {
    const { beyond, bound } = run(admissionOf(MOST), 10, 1, (inFlight) => (inFlight > 100 ? 1 : 0));
    expect(beyond).toBe(0);
    expect(bound).toBe(256);
  });

  it("falls for a node that answers nothing, and is restored soon after", () => {
    const admission = admissionOf(MOST);
    const bounds: number[] = [];
    const { bound } = run(admission, 6, 10, (inFlight, ms) => {
      if (ms === 2000) bounds.push(admission.bound);
      return ms < 2000 ? 0 : inFlight;
    });
    expect(bounds[0]).toBeLessThan(100);
    expect(bound).toBeGreaterThanOrEqual(256);
  });

  it("never exceeds the configured one", () => {
    expect(admissionOf(10).bound).toBe(10);
    expect(run(admissionOf(50), 2, 400, (inFlight) => inFlight).bound).toBe(50);
  });
});

describe("clients beyond the bound", () => {
  /** A client with `count` commands of `bytes` each; `log` gets its name for each that begins. */
  function client(admission: Admission, name: string, count: number, log: string[], bytes = 0): Waiter {
    let left = count;
    const waiter = {
      onAdmitted: (): void => {
        for (; left > 0 && admission.admits(waiter, bytes); left--) {
          admission.begin();
          admission.addBytes(bytes);
          log.push(name);
        }
      },
      expire: () => void log.push(`${name} expired`),
    };
    return waiter;
  }
  const turns = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

  it("take turns: one with a single command does not wait for the long pipelines of others", async () => {
    const admission = admissionOf(1);
    const log: string[] = [];
    for (const [name, count] of [
      ["a", 100],
      ["b", 100],
      ["c", 1],
    ] as const)
      client(admission, name, count, log).onAdmitted();
    while (!log.includes("c")) {
      admission.end();
      await turns();
    }
    expect(log.length).toBeLessThanOrEqual(10);
    while (log.length < 201) {
      admission.end();
      await turns();
    }
    expect(admission.waiting).toBe(0);
    expect(log.filter((name) => name === "a")).toHaveLength(100);
  });

  it("get more room at a new node with each outcome, and some beside one large call", async () => {
    const start = () => new Admission({ most: MOST, first: 32, requestMs: 600_000, clock: new SystemClock() });
    const [admission, other] = [start(), start()];
    client(admission, "a", 66, []).onAdmitted();
    expect(admission.inFlight).toBe(32);
    admission.end(32);
    while (admission.waiting > 0) await turns();
    expect(admission.inFlight).toBe(34);
    other.begin(128);
    expect(other.admits(client(other, "b", 1, []))).toBe(true);
  });

  it("wait in order, so a large value is not overtaken forever by small ones", async () => {
    const admission = admissionOf(100, 1000);
    const log: string[] = [];
    client(admission, "a", 1, log, 600).onAdmitted();
    client(admission, "large", 1, log, 5000).onAdmitted();
    client(admission, "small", 1, log, 10).onAdmitted();
    await turns();
    expect(log).toEqual(["a"]);
    admission.end();
    admission.removeBytes(600);
    await turns();
    expect(log).toEqual(["a", "large"]);
    admission.removeBytes(5000);
    await turns();
    expect(log).toEqual(["a", "large", "small"]);
  });

  it("are refused when a node completes nothing for the time of a request", async () => {
    let nowUs = 0;
    const admission = admissionOf(1, 1000, () => nowUs);
    const log: string[] = [];
    client(admission, "a", 1, log).onAdmitted();
    client(admission, "b", 1, log).onAdmitted();
    expect(admission.report()).toEqual({ state: "normal", reason: "queue" });
    nowUs = REQUEST_MS * 1000;
    await expect.poll(() => log).toEqual(["a", "b expired"]);
    expect(admission.report()).toEqual({ state: "shedding", reason: "stall" });
    nowUs *= 2;
    expect(admission.report()).toEqual({ state: "normal", reason: "none" });
    expect(admission.waiting).toBe(0);
  });

  it("are refused only if they flood the node", () => {
    const [soonUs, laterUs] = [1000, REQUEST_MS * 1000];
    const isStale = (inputAtUs: number): boolean => new Backlog(REQUEST_MS).isStale(laterUs, 1, inputAtUs);
    expect(isStale(laterUs)).toBe(true);
    expect(isStale(soonUs), "waits for its replies").toBe(false);
  });

  it("are refused for input that is old, and not for input that merely never ends", () => {
    const isStale = (begunBytes: number): boolean => {
      const backlog = new Backlog(REQUEST_MS);
      let waitingBytes = 500;
      for (let ms = 1; ms < 3 * REQUEST_MS; ms++) {
        backlog.onInput(ms * 1000, 100);
        backlog.onBegun((waitingBytes += 100 - begunBytes));
        if (backlog.isStale(ms * 1000, ms * 1000, ms * 1000)) return true;
      }
      return false;
    };
    expect([isStale(100), isStale(50)]).toEqual([false, true]);
  });

  it("are refused after many have flooded for a minute, and until none has for a minute", () => {
    let seconds = 0;
    const admission = admissionOf(MOST, 1000, () => seconds * 1e6);
    const sheds = (at: number, clients = 100, backlogs = 100): boolean => {
      seconds = at;
      admission.flow.backlogs = backlogs;
      return Array.from({ length: clients }, (_, id) => admission.flow.shedsFlood(id, at * 1e6)).includes(true);
    };
    for (let at = 0; at < 100; at++) expect(sheds(at, 10), "few clients").toBe(false);
    for (let at = 100; at < 200; at++) expect(sheds(at, 100, 10), "they do not wait for the node").toBe(false);
    for (let at = 200; at < 260; at++) expect(sheds(at)).toBe(false);
    expect(admission.report().state).toBe("normal");
    expect([260, 270, 320].map((at) => sheds(at))).toEqual([true, true, true]);
    expect(admission.report()).toEqual({ state: "shedding", reason: "overload" });
    expect(sheds(381)).toBe(false);
    expect(admission.report().state).toBe("normal");
  });

  /** The node serves 100 operations a second. Returns the seconds in which it has refused clients. */
  function refusalsIn(seconds: number, arrivalsAt: (step: number) => number): number[] {
    const time = new VirtualTime();
    const clock = new VirtualClock(time, new ProcessSwitch(), { wallOffsetMs: 0 });
    const admission = new Admission({ most: 1, requestMs: REQUEST_MS, clock, soon: (run) => clock.defer(run) });
    const refusals = new Set<number>();
    for (let step = 0; step < seconds * 100; step++) {
      for (let left = arrivalsAt(step); left > 0; left--) {
        const waiter = {
          onAdmitted: () => admission.begin(),
          expire: () => refusals.add(Math.floor(time.nowUs / 1e6)),
        };
        if (admission.admits(waiter)) admission.begin();
      }
      if (admission.inFlight > 0) {
        admission.end();
        admission.onServed();
      }
      time.runUntil(time.nowUs + 10_000);
    }
    expect(admission.waiting).toBeLessThan(1000);
    return [...refusals];
  }

  it("are not refused in a burst, however long it takes", () => {
    expect(refusalsIn(100, (step) => (step === 0 ? 9000 : 0))).toEqual([]);
  });

  it("are refused after a minute of overload, but not in a later burst", () => {
    const arrivalsAt = (step: number): number => (step < 6200 ? 2 : step === 8000 ? 1500 : 0);
    expect(refusalsIn(100, arrivalsAt)).toEqual([60, 61, 62, 63, 64]);
  });
});

describe("input of clients", () => {
  it("gets a few milliseconds per iteration of the event loop, in the order of arrival", async () => {
    let nowUs = 1;
    const share = new InputShare({ microseconds: () => nowUs, defer: setImmediate });
    const log: string[] = [];
    const connection = (name: string) => ({
      release: (): void => {
        log.push(name);
        nowUs += 3000;
      },
    });
    for (const name of ["a", "b", "c", "d", "e", "f", "g"]) {
      const one = connection(name);
      if (share.take(one, nowUs)) one.release();
    }
    expect(log, "3 ms each, 4 ms a round").toEqual(["a", "b"]);
    const rounds: string[] = [];
    while (log.length < 7) {
      const before = log.length;
      await new Promise((resolve) => setImmediate(resolve));
      rounds.push(log.slice(before).join(""));
    }
    expect(rounds.filter((round) => round !== "")).toEqual(["cd", "ef", "g"]);
    await new Promise((resolve) => setImmediate(resolve));
    expect(share.take(connection("h"), nowUs), "a new round").toBe(true);
  });
});

it("lets a round pass a client that waits for the memory which the round holds (C52)", async () => {
  const admission = admissionOf(MOST);
  const admitted: string[] = [];
  const waiter = (name: string): Waiter => ({ onAdmitted: () => admitted.push(name), expire: () => undefined });
  admission.addBytes(900);
  admission.admits(waiter("large"), 500);
  admission.admits(waiter("small"), 1);
  admission.admits(waiter("round"), null);
  await expect.poll(() => admitted).toEqual(["round"]);
  expect(admission.hasMemory(1), "a backlog takes no memory that the queue waits for").toBe(false);
  admission.removeBytes(900);
  await expect.poll(() => admitted).toEqual(["round", "large", "small"]);
});
