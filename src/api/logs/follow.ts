/** `logs.follow`: a state machine whose `apply` waits until a loop has taken the entry. */
import type { LogPosition } from "../../executor/logs/log-calls.ts";
import { abortedBy } from "../calls/signals.ts";
import { wholeOf } from "../calls/logs/arguments.ts";
import type { LogHost } from "./host.ts";
import { startMachine } from "./state-machine.ts";
import type { FollowOptions, LogEvent, StateMachineOptions } from "../calls/logs/types.ts";

/** A single log is cheap to check, so a lost hint delays it less. */
const RECHECK_MS = 1000;

type Offer = { readonly event: LogEvent; readonly onTaken: () => void } | { readonly error: unknown };

/** Nothing runs before the loop asks for its first event. */
export async function* follow(
  host: LogHost,
  prefix: string,
  logs: "one" | "all",
  { from = 1, signal }: FollowOptions,
): AsyncGenerator<LogEvent, undefined> {
  const positions = new Map<string, LogPosition>();
  /** At most one for each step of the follower. */
  const offers: Offer[] = [];
  let wake = (): void => undefined;
  const offer = (one: Offer): void => {
    offers.push(one);
    wake();
  };
  const offering =
    (kind: LogEvent["kind"]): StateMachineOptions["apply"] =>
    (entity, index, value, logId) => {
      positions.set(entity, { index, logId });
      return new Promise<void>((onTaken) => offer({ event: { kind, entity, index, value }, onTaken }));
    };
  const options: StateMachineOptions = {
    prefix,
    appliedIndex: async (entity) =>
      positions.get(entity) ?? {
        index: wholeOf("from", typeof from === "function" ? await from(entity) : from, 1) - 1,
        logId: 0,
      },
    apply: offering("entry"),
    restore: offering("snapshot"),
    onError: (error) => {
      void machine.close();
      offer({ error });
    },
    rescanMs: logs === "one" ? RECHECK_MS : undefined,
  };
  const machine = startMachine(host, options, logs);
  const ended = abortedBy(host.closed, signal);
  ended.signal.addEventListener("abort", () => {
    void machine.close();
    wake();
  });
  try {
    while (!ended.signal.aborted) {
      const next = offers.shift();
      if (next === undefined) await new Promise<void>((resolve) => (wake = resolve));
      else if ("error" in next) throw next.error;
      else {
        yield next.event;
        next.onTaken();
      }
    }
  } finally {
    ended.abort();
    void machine.close(); // a signal that was aborted from the start calls no listener
  }
}
