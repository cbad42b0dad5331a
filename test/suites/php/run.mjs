// Runs the tests of phpredis and of Symfony's components for Redis. A test counts if it passes against Redis. Tests
// that connect to another host, port or socket are left out.
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { emptyFolder, sourceOf } from "../debian.mjs";
import { reference, runProgram, withPlogdb, withRedis } from "../servers.mjs";

const SILENT_SECONDS = 300;
const MESSENGER = "Messenger/Bridge/Redis/Tests/Transport/RedisExtIntegrationTest.php";
const SYMFONY = [
  ...["Redis", "RedisTagAware", "PredisTagAware"].map((name) => `Cache/Tests/Adapter/${name}AdapterTest.php`),
  ...["Lock", "Semaphore"].flatMap((name) =>
    ["Redis", "Predis"].map((client) => `${name}/Tests/Store/${client}StoreTest.php`),
  ),
  MESSENGER,
];

export const packages = [
  ..."redis-server php-cli php-redis php-predis phpunit php-cache-integration-tests".split(" "),
  ...["cache", "lock", "redis-messenger", "phpunit-bridge"].map((name) => `php-symfony-${name}`),
];
export const parts = ["phpredis", "symfony"];

export function prepare() {
  const components = ["Cache", "Lock", "Semaphore", "Messenger"].map((name) => `*/src/Symfony/Component/${name}`);
  return {
    phpredis: join(sourceOf("php-redis", "redis-5*/tests"), "tests"),
    symfony: sourceOf("symfony", ...components),
  };
}

function edit(file, from, to) {
  writeFileSync(file, readFileSync(file, "latin1").replaceAll(from, to), "latin1");
}

async function outputOf(command, cwd, env) {
  const { output } = await runProgram(command, { cwd, env, silentSeconds: SILENT_SECONDS });
  writeFileSync(join(cwd, "output.log"), output);
  return output;
}

async function phpredis(port, cwd) {
  for (const name of readdirSync(cwd).filter((one) => one.endsWith(".php"))) {
    edit(
      join(cwd, name),
      /function test(?=ConnectException|TlsConnect|UnixSocket|HighPorts|Session_)/g,
      "function omit",
    );
    edit(join(cwd, name), "6379", String(port));
  }
  edit(join(cwd, "TestSuite.php"), "catch (Exception ", "catch (Throwable "); // continues after a crashed test
  const output = await outputOf(["php", "TestRedis.php", "--host", "127.0.0.1", "--port", port, "--nocolors"], cwd);
  return [...output.matchAll(/^(test\w+)[\s\S]*?\[(PASSED|FAILED|SKIPPED)\]$/gm)].map(([, name, verdict]) => ({
    name,
    problem: verdict === "PASSED" ? null : verdict,
  }));
}

async function symfony(port, cwd) {
  const address = `127.0.0.1:${port}`;
  edit(join(cwd, MESSENGER), "redis://localhost/", `redis://${address}/`);
  cpSync(join(import.meta.dirname, "start.php"), join(cwd, "start.php"));
  writeFileSync(
    join(cwd, "phpunit.xml"),
    `<phpunit bootstrap="start.php" cacheResult="false" convertDeprecationsToExceptions="false">
      <testsuite name="all">${SYMFONY.map((file) => `<file>${file}</file>`).join("")}</testsuite>
    </phpunit>`,
  );
  const filter = String.raw`/::(?!test\w*Create\w*Connection|testLazyCluster|testFromDsnWithMultipleHosts)/`;
  const env = { REDIS_HOST: address, MESSENGER_REDIS_DSN: `redis://${address}/messages` };
  const output = await outputOf(["phpunit", "--teamcity", "--filter", filter], cwd, env);
  const tests = output.matchAll(/\[testStarted .*::\\Symfony\\Component\\(.+?)' flowId([\s\S]*?)\[testFinished/g);
  return [...tests].map(([, name, events]) => ({
    name,
    problem: /\[test(?:Failed|Ignored) .*?message='(.*)/.exec(events)?.[1] ?? null,
  }));
}

export async function run(part, { nodes }) {
  const runAt = (port) => {
    const folder = emptyFolder(`php-${part}`);
    cpSync(prepare()[part], folder, { recursive: true });
    return { phpredis, symfony }[part](port, folder);
  };
  const passing = await reference(part, [import.meta.filename], async () => {
    const passed = (await withRedis(runAt)).filter(({ problem }) => problem === null);
    if (passed.length === 0) throw new Error(`no test of ${part} passes against redis-server`);
    return passed;
  });
  const results = await withPlogdb(nodes, runAt);
  return passing.map(({ name }) => results.find((one) => one.name === name) ?? { name, problem: "not reached" });
}
