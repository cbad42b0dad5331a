// @ts-check
// Real redis-server processes for tests and benchmarks (Debian: redis-server).
import { spawnSync } from "node:child_process";
import { ServerProcess, until } from "./processes.mjs";
import { RespClient } from "./resp-client.mjs";

export const hasRedis = spawnSync("redis-server", ["--version"]).status === 0;

export class RedisServer {
  port;
  process;
  client;

  /**
   * @param {number} port
   * @param {ServerProcess} process
   * @param {RespClient} client
   */
  constructor(port, process, client) {
    this.port = port;
    this.process = process;
    this.client = client;
  }

  /**
   * Starts a server that writes no files. `words` are further options.
   * @param {number} port
   * @param {string} dir
   * @param {readonly string[]} words
   */
  static async start(port, dir, words = [], program = "redis-server", enter = /** @type {string[]} */ ([])) {
    const options = ["--port", String(port), "--save", "", "--dir", dir, "--repl-diskless-sync-delay", "0", ...words];
    const [command = program, ...all] = [...enter, program, ...options];
    const process = new ServerProcess(command, all, dir);
    /** @type {RespClient | null} */
    let client = null;
    await until("redis-server serves", async () => {
      if (!process.running) throw new Error(`redis-server ended: ${process.stdout}${process.stderr}`);
      client ??= await RespClient.connect(port);
      return client !== null;
    });
    return new RedisServer(port, process, client ?? new RespClient(port));
  }

  get address() {
    return `redis://127.0.0.1:${this.port}`;
  }

  async close() {
    this.client.close();
    await this.process.end("SIGKILL");
  }
}
