// One client for each entrance of a server, all with the same three requests.
import { Agent, request } from "node:http";
import { text } from "node:stream/consumers";
import { onTestFinished } from "vitest";
import { sessionsOf } from "../../../src/api/sessions/sessions.ts";
import { type ClientOptions, connect, PlogError } from "../../../src/index.ts";
import type { EntranceName } from "../../../src/server/state/client.ts";
import { PATIENT_MS } from "../../support/patience.mjs";
import { RespClient } from "../../support/resp-client.mjs";
import { TestCluster, type TestClusterOptions } from "../../support/test-cluster.ts";

/** Each request resolves with "OK", or with the code of its refusal. "CLOSED": the connection has ended. */
export interface Visitor {
  get(key: string): Promise<string>;
  set(key: string, value: string): Promise<string>;
  /** For an absent key to be written. */
  wait(key: string): Promise<string>;
}

export type Login = readonly [user: string, password: string] | null;
/** A refused login is the answer to each request. */
export type Enter = (cluster: TestCluster, login: Login) => Promise<Visitor>;

/** Its servers also take the clients of the library. */
export async function startCluster(count: number, options: TestClusterOptions = {}): Promise<TestCluster> {
  const cluster = await TestCluster.plan(count, options);
  for (const { hosted } of await Promise.all(Array.from({ length: count }, (_, node) => cluster.open(node)))) {
    const sessions = sessionsOf(hosted);
    onTestFinished(() => sessions.close());
  }
  for (let node = 0; node < count; node++) await cluster.serving(node);
  return cluster;
}

export const redisAddresses = ({ servers }: TestCluster): string[] =>
  servers.map(({ client }) => `127.0.0.1:${client.port}`);

const refused = (code: string): Visitor => {
  const answer = (): Promise<string> => Promise.resolve(code);
  return { get: answer, set: answer, wait: answer };
};

const overRedis: Enter = async (cluster, login) => {
  const client = new RespClient(cluster.servers[0]?.client.port ?? 0);
  onTestFinished(() => client.close());
  const ask = (...words: string[]): Promise<string> =>
    client.must(...words).then(
      () => "OK",
      (error: unknown) => /: (?!GET|SET|AUTH|BLPOP)([A-Z]{3,}) /.exec(String(error))?.[1] ?? "CLOSED",
    );
  const answer = login === null ? "OK" : await ask("AUTH", ...login);
  if (answer !== "OK") return refused(answer);
  return {
    get: (key) => ask("GET", key),
    set: (key, value) => ask("SET", key, value),
    wait: (key) => ask("BLPOP", key, "0"),
  };
};

const overHttp: Enter = (cluster, login) => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  const target = { agent, host: "127.0.0.1", port: cluster.servers[0]?.http?.port, auth: login?.join(":") };
  const ask = (method: string, path: string, body = "", headers = {}): Promise<string> =>
    new Promise((resolve) => {
      const sent = request({ ...target, method, path: `/v1/keys/${path}`, headers }, (response) => {
        const isServed = [200, 404].includes(response.statusCode ?? 0);
        void text(response).then((all) => resolve(isServed ? "OK" : (JSON.parse(all) as { error: string }).error));
      });
      sent.on("error", () => resolve("CLOSED")).end(body);
    });
  return Promise.resolve({
    get: (key) => ask("GET", key),
    set: (key, value) => ask("PUT", key, value),
    wait: (key) => ask("GET", `${key}?waitMs=60000`, "", { "if-none-match": '"0"' }),
  });
};

export async function libraryVisitor(options: Omit<ClientOptions, "cluster">): Promise<Visitor> {
  const codeOf = (error: unknown): string => (error instanceof PlogError ? error.code : String(error));
  const db = await connect({ cluster: "test", requestMs: PATIENT_MS, ...options }).catch(codeOf);
  if (typeof db === "string") return refused(db);
  onTestFinished(() => db.close());
  const answer = (call: Promise<unknown>): Promise<string> => call.then(() => "OK", codeOf);
  return {
    get: (key) => answer(db.get(key)),
    set: (key, value) => answer(db.set(key, value)),
    wait: (key) => answer(db.waitForChange(key, 0)),
  };
}

const credentialsOf = (login: Login): object => (login === null ? {} : { user: login[0], password: login[1] });

/** The columns of the table of guards: for each entrance, its ports. */
export const COLUMNS: Readonly<Record<EntranceName, Readonly<Record<string, Enter>>>> = {
  redis: { "a Redis client": overRedis },
  http: { "a client of HTTP": overHttp },
  library: {
    "connect at a Redis port": (cluster, login) =>
      libraryVisitor({ nodes: redisAddresses(cluster), ...credentialsOf(login) }),
    "connect at the port of the peers": (cluster, login) =>
      libraryVisitor({ nodes: cluster.peers, ...credentialsOf(login) }),
  },
};
