// @ts-check
// The clients of the matrix, and how each is started. Those of the system come from these packages of Debian:
//   python3-redis python3-celery python3-rq ruby-redis ruby-sidekiq php-cli php-predis php-redis libredis-perl
// The others come from install.sh. Jedis also needs a JDK, and redis-rs needs cargo.
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export const PROGRAMS = fileURLToPath(new URL("programs", import.meta.url));
const INSTALLED = process.env["PLOGDB_CLIENTS"] ?? join(homedir(), ".cache/plogdb-clients");
const SHARE = join(INSTALLED, "debian/usr/share");

/**
 * @typedef {object} Client
 * @property {string} name
 * @property {() => boolean} prepare false: it is not installed
 * @property {readonly string[]} command
 * @property {readonly string[]} [worker] of a queue
 * @property {boolean} [isCluster] it finds the nodes by CLUSTER SLOTS, and also scans
 * @property {boolean} [canIdle] a second worker gets no jobs, and must survive
 * @property {string} [outlasts] a fault that it cannot leave, because it never gets past a silent Sentinel
 */

/** @param {string[]} words */
function succeeds(...[command = "", ...words]) {
  return spawnSync(command, words, { cwd: PROGRAMS }).status === 0;
}

/** Throws if a compiler fails. @param {string[]} words */
function compile(...[command = "", ...words]) {
  const { status, stderr } = spawnSync(command, words, { cwd: PROGRAMS, encoding: "utf8" });
  if (status !== 0) throw new Error(stderr);
  return true;
}

/** @type {(folder: string, library: string) => string} */
function versionIn(folder, library) {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return names.find((name) => name.startsWith(`${library}-`))?.slice(library.length + 1) ?? "";
}

/** @type {(name: string, library?: string) => Client} */
function node(name, library = name) {
  const start = ["env", `NODE_PATH=${INSTALLED}/npm/node_modules`, process.execPath];
  const prepare = () => succeeds(...start, "-e", `require.resolve("${library}")`);
  return { name, prepare, command: [...start, "count.mjs", library] };
}

/** @type {(name: string, library: string) => Client[]} */
function python(name, library) {
  return ["/usr/bin/python3", join(INSTALLED, "conda/bin/python")].map((program) => ({
    name,
    prepare: () => succeeds(program, "-c", `import redis, ${library}`),
    command: [program, "-B", "count.py", library, "producer"],
    canIdle: library === "celery",
    ...(library === "redis" ? {} : { worker: [program, "-B", "count.py", library, "worker"] }),
  }));
}

/** @type {(name: string, library?: string) => Client} */
function ruby(name, library = name) {
  const gems = join(SHARE, "rubygems-integration/all/gems");
  const start = ["ruby", `-I${gems}/redis-client-${versionIn(gems, "redis-client")}/lib`];
  return {
    name,
    prepare: () => succeeds(...start, `-r${library}`, "-e", ""),
    command: [...start, "count.rb", library, "producer"],
    ...(library === "sidekiq" ? { worker: [...start, "count.rb", library, "worker"] } : {}),
  };
}

/** @type {(share: string) => Client} */
function predis(share) {
  const prepare = () => succeeds("php", "-v") && existsSync(`${share}/php/Predis`);
  return { name: "Predis", prepare, command: ["php", "-d", `include_path=${share}/php`, "count.php", "predis"] };
}

/** @returns {Client} */
function goRedis() {
  const [go, program] = [join(INSTALLED, "conda/bin/go"), join(INSTALLED, "count-go")];
  const settings = ["GO111MODULE=off", "CGO_ENABLED=0", `GOPATH=${SHARE}/gocode`];
  // Go finds versions of modules in Debian's tree only for a module inside that tree.
  const module = join(SHARE, "gocode/src/count");
  const prepare = () => {
    if (!existsSync(go)) return false;
    cpSync(join(PROGRAMS, "count.go"), join(module, "count.go"));
    writeFileSync(join(module, "go.mod"), "module count\n");
    return compile("env", ...settings, go, "build", "-o", program, "count");
  };
  return { name: "go-redis", prepare, command: [program, "sentinel"] };
}

/** @returns {Client} */
function jedis() {
  const path = `${INSTALLED}/jars:${INSTALLED}/jars/*`;
  const isThere = () => versionIn(`${INSTALLED}/jars`, "jedis") !== "" && succeeds("javac", "-version");
  const prepare = () => isThere() && compile("javac", "-cp", path, "-d", `${INSTALLED}/jars`, "Count.java");
  return { name: "Jedis", prepare, command: ["java", "-XX:TieredStopAtLevel=1", "-cp", path, "Count"] };
}

/** @returns {Client} */
function redisRs() {
  const [crates, manifest] = [join(SHARE, "cargo/registry"), join(INSTALLED, "Cargo.toml")];
  const version = versionIn(crates, "redis");
  const prepare = () => {
    if (version === "" || !succeeds("cargo", "--version")) return false;
    const lines = [
      'package = { name = "count", version = "0.0.0", edition = "2021" }',
      `bin = [{ name = "count", path = "${PROGRAMS}/count.rs" }]`,
      'dependencies.redis = { version = "*", default-features = false, features = ["sentinel"] }',
    ];
    writeFileSync(manifest, lines.join("\n"));
    const sources = ['--config=source.crates-io.replace-with="debian"', `--config=source.debian.directory="${crates}"`];
    return compile("cargo", "build", "--offline", "--manifest-path", manifest, ...sources);
  };
  return { name: "redis-rs", prepare, command: [join(INSTALLED, "target/debug/count"), version], outlasts: "freeze" };
}

/** @type {(client: Client, from: string, ...words: string[]) => Client} `words` replace its command from the word `from` on */
function asCluster({ name, prepare, command }, from, ...words) {
  return {
    name: `${name}/cluster`,
    prepare,
    isCluster: true,
    command: [...command.slice(0, command.indexOf(from)), ...words],
  };
}

/** @type {readonly Client[]} */
export const CLIENTS = [
  ...[node("ioredis"), node("iovalkey"), node("node-redis", "redis")],
  ...[...python("redis-py", "redis"), ...python("Celery", "celery"), ...python("RQ", "rq")],
  ...[ruby("redis-rb", "redis"), ruby("redis-client"), ruby("Sidekiq", "sidekiq")],
  ...[goRedis(), jedis(), predis("/usr/share"), predis(SHARE), redisRs()],
  { name: "phpredis", prepare: () => succeeds("php", "--ri", "redis"), command: ["php", "count.php", "phpredis"] },
  {
    name: "Redis.pm",
    prepare: () => succeeds("perl", "-MRedis", "-e", ""),
    command: ["perl", "count.pl"],
    outlasts: "freeze",
  },
  asCluster(node("ioredis"), "count.mjs", "cluster.mjs", "ioredis"),
  asCluster(node("node-redis", "redis"), "count.mjs", "cluster.mjs", "redis"),
  ...python("redis-py", "redis").map((one) => asCluster(one, "count.py", "cluster.py")),
  asCluster(goRedis(), "sentinel", "cluster"),
];
