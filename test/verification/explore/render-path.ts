/**
 * The path to a violation as text: actions, messages, durable records and answers. The search stores only the actions,
 * so they are applied again here, with cached steps.
 */
import { renderMessage, renderOperation, renderRead, renderRecord, renderWrite } from "../model/render.ts";
import { coreOperation, type TransitionCache, ACTIONS, type Item, type Transition } from "./transition-cache.ts";
import { readActionCode } from "./search.ts";

export function renderPath(cache: TransitionCache, path: readonly number[]): string[] {
  const states = [...cache.first];
  const lines: string[] = [];
  for (const [at, code] of path.entries()) {
    const { replica, action, about } = readActionCode(code);
    const transition = cache.transition(states[replica] ?? 0, action, about);
    lines.push(`${String(at + 1).padStart(2)}. ${renderAction(cache, replica, action, about)}`);
    lines.push(...renderOutcome(cache, transition).map((line) => `      ${line}`));
    states[replica] = transition.next;
  }
  return lines;
}

function renderAction(cache: TransitionCache, replica: number, action: number, about: number): string {
  const who = `replica ${replica}`;
  switch (ACTIONS[action]) {
    case "deliver":
      return `${renderItem(cache.item(about))} arrives`;
    case "flush":
      return `${who} flushes`;
    case "crash":
      return `${who} crashes, loses its unflushed records and restarts`;
    case "tear":
      return `${who} crashes during a flush, keeps only the last record of the batch and restarts`;
    case "lose-disk":
      return `${who} loses its disk and restarts`;
    case "wake":
      return `time passes at ${who}`;
    case "doubt":
      return `${who} suspects ${about}`;
    default: {
      const operation = cache.operations[about];
      const core = operation === undefined ? null : coreOperation(operation, about);
      return `client ${about} at ${replica}: ${renderOperation(core)}`;
    }
  }
}

function renderItem(item: Item): string {
  if (item.kind === "vote") return `a vote of replica ${item.replica}`;
  const what = item.message === null ? `hello, incarnation ${item.incarnation}` : renderMessage(item.message);
  return `${item.from} -> ${item.to}: ${what}`;
}

function renderOutcome(cache: TransitionCache, transition: Transition): string[] {
  const lines: string[] = [];
  for (const write of transition.durable) lines.push(`durable: ${renderRecord(write)}`);
  for (const number of transition.items) {
    const item = cache.item(number);
    if (item.kind === "message") lines.push(`sends ${renderItem(item)}`);
  }
  for (const { operation, outcome } of transition.replies) {
    const answer = "found" in outcome || outcome.status === "refused" ? renderRead(outcome) : renderWrite(outcome);
    lines.push(`client ${operation} gets ${answer}`);
  }
  if (transition.problem !== null) lines.push(transition.problem);
  return lines;
}
