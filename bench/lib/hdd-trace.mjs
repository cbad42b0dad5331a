// Records the I/O of a store with strace, and converts it to the lines that native/bench/hdd_replay.cc reads. Flushes
// are delayed as on a mechanical disk, so that group commit forms batches of the same size.
import { execFile } from "node:child_process";
import { mkdtempDisposableSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { SYSTEMS } from "./systems/index.mjs";

const PEER = fileURLToPath(new URL("./hdd-peer.mjs", import.meta.url));
const CALLS =
  "openat,lseek,pwrite64,write,writev,pwritev,pwritev2,fsync,fdatasync,msync,sync_file_range,ftruncate,fallocate";
const FLUSH_US = 8000;

async function run(command, args, env) {
  const { stdout } = await promisify(execFile)(command, args, { env: { ...process.env, ...env } });
  return stdout;
}

export function preparePeer(job) {
  const { env } = SYSTEMS[job.system];
  return run(process.execPath, [PEER, JSON.stringify({ ...job, phase: "prepare" })], env);
}

/** Writes the lines to `file`. Returns the results of the store's process, and the number of unknown system calls. */
export async function recordPeer(job, file) {
  const sizes = new Map(readdirSync(job.dir).map((name) => [join(job.dir, name), statSync(join(job.dir, name)).size]));
  using logs = mkdtempDisposableSync(join(job.dir, "..", "strace-"));
  const { env } = SYSTEMS[job.system];
  const flags = ["-ff", "-ttt", "-y", "-s", "0", "--seccomp-bpf", "-o", join(logs.path, "log"), "-e", `trace=${CALLS}`];
  const slow = ["-e", `inject=fsync,fdatasync:delay_exit=${FLUSH_US}`];
  const driver = [process.execPath, PEER, JSON.stringify({ ...job, phase: "record" })];
  const result = JSON.parse(await run("strace", ["-f", ...flags, ...slow, ...driver], env));
  const texts = readdirSync(logs.path).map((name) => readFileSync(join(logs.path, name), "latin1"));
  const { lines, unknown } = translate(callsOf(texts), job.dir, sizes, result.puts);
  writeFileSync(file, `${lines.join("\n")}\n`);
  return { ...result, unknown };
}

/** The system calls of all threads as text, in the order of their start. */
export function callsOf(texts) {
  const calls = [];
  for (const line of texts.flatMap((text) => text.split("\n"))) {
    const match = /^(\d+\.\d+) (\w+)\((.*)\)\s+= (-?\d+)(?:<([^>]*)>)?/.exec(line);
    if (match === null) continue;
    const [, at, call, args, result, path] = match;
    calls.push({ at: Number(at), call, args, result: Number(result), path });
  }
  return calls.sort((a, b) => a.at - b.at);
}

/**
 * Returns the lines for the replay, and the number of unknown calls that may have written data. `sizes` lists the files
 * that already existed.
 */
export function translate(calls, dir, sizes, puts) {
  const state = { dir, sizes, ids: new Map(), open: new Map(), lines: [], unknown: 0 };
  for (const call of calls) {
    if (call.call === "openat") opened(state, call, puts);
    else if (call.result >= 0) transferred(state, call);
  }
  return state;
}

function opened(state, { args, result, path }, puts) {
  if (args.includes("bench-begins")) state.lines.push("b 0");
  if (args.includes("bench-ends")) state.lines.push(`e ${puts}`);
  if (result < 0) return;
  state.open.delete(result);
  if (path === undefined || !path.startsWith(state.dir)) return;
  const id = idOf(state, path);
  if (args.includes("O_TRUNC")) {
    state.sizes.set(path, 0);
    state.lines.push(`t ${id} 0`);
  }
  state.open.set(result, {
    path,
    position: args.includes("O_APPEND") ? (state.sizes.get(path) ?? 0) : 0,
    durable: /O_D?SYNC/.test(args),
  });
}

function idOf(state, path) {
  let id = state.ids.get(path);
  if (id === undefined) {
    id = state.ids.size + 1;
    state.ids.set(path, id);
    const size = state.sizes.get(path);
    if (size !== undefined) state.lines.push(`i ${id} ${size}`);
  }
  return id;
}

function transferred(state, { call, args, result }) {
  const fd = Number(/^(\d+)</.exec(args)?.[1] ?? -1);
  const file = state.open.get(fd);
  if (call === "msync") state.unknown++;
  if (file === undefined) return;
  const id = idOf(state, file.path);
  const numbers = args.split(", ");
  switch (call) {
    case "lseek":
      file.position = result;
      return;
    case "fsync":
    case "fdatasync":
      state.lines.push(`s ${id}`);
      return;
    case "ftruncate":
      state.sizes.set(file.path, Number(numbers[1]));
      state.lines.push(`t ${id} ${numbers[1]}`);
      return;
    case "sync_file_range":
      state.lines.push(`r ${id} ${numbers[1]} ${numbers[2]}`);
      return;
    case "fallocate":
      return; // reserves space and writes no data
    case "write":
    case "writev":
      written(state, file, id, file.position, result);
      file.position += result;
      return;
    case "pwrite64":
    case "pwritev":
      written(state, file, id, Number(numbers.at(-1)), result);
      return;
    case "pwritev2":
      written(state, file, id, Number(numbers.at(-2)), result);
      return;
    default:
      state.unknown++;
  }
}

function written(state, file, id, offset, bytes) {
  if (bytes === 0) return;
  state.sizes.set(file.path, Math.max(state.sizes.get(file.path) ?? 0, offset + bytes));
  state.lines.push(`${file.durable ? "d" : "w"} ${id} ${offset} ${bytes}`);
}
